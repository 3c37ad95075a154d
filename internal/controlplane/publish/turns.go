package publish

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// Timing of the turn to publish. No clocks are compared: a waiter measures how long it has waited.
const (
	turnPoll = 15 * time.Millisecond
	turnBeat = 400 * time.Millisecond
	// turnPatience is how long the turn must stay unchanged before its holder counts as dead.
	turnPatience = 2 * time.Second
	// urgentPatience is how long an urgent rollback waits for a holder that is alive.
	urgentPatience = 500 * time.Millisecond
)

// turns lets one publisher at a time, across all control planes, build the next version.
type turns struct{ store TurnStore }

// urgentHolder starts the ID of a holder that is making an urgent rollback. Others wait for it as
// long as it is alive, or two slow ones would take the turn from each other forever.
const urgentHolder = "urgent/"

func newHolder(urgent bool) string {
	if urgent {
		return urgentHolder + model.NewID()
	}
	return model.NewID()
}

// turnWatch tracks how long one waiter has been kept from the turn.
type turnWatch struct {
	seen        change.Turn
	seenAt      time.Time
	urgentSince time.Time // when the current holder first kept an urgent rollback waiting
}

// mayTake reports whether the waiter id may take the turn, which is now t.
func (w *turnWatch) mayTake(id string, t change.Turn, urgent bool) bool {
	now := time.Now()
	if !urgent || t.Holder != w.seen.Holder || strings.HasPrefix(t.Holder, urgentHolder) || w.urgentSince.IsZero() {
		w.urgentSince = now
	}
	if t != w.seen || w.seenAt.IsZero() {
		w.seen, w.seenAt = t, now
	}
	return t.Holder == "" && (t.Wanted == "" || t.Wanted == id || urgent) ||
		now.Sub(w.seenAt) >= turnPatience || now.Sub(w.urgentSince) >= urgentPatience
}

// turn is a held turn. The caller must call end.
type turn struct {
	lost atomic.Bool
	end  func()
}

// take takes the turn if it is still as seen. It returns nil otherwise.
func (s turns) take(ctx context.Context, id string, seen change.Turn) (*turn, error) {
	if taken, err := s.store.TakeTurn(ctx, id, seen); !taken {
		return nil, err
	}
	t := new(turn)
	beating, stop := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() {
		for wait.Sleep(beating, turnBeat) {
			if held, err := s.store.KeepTurn(beating, id); !held && err == nil {
				t.lost.Store(true)
				return
			}
		}
	})
	t.end = func() {
		stop()
		done.Wait()
		s.leave(ctx, id)
	}
	return t, nil
}

func (s turns) leave(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), turnPatience)
	defer cancel()
	_ = s.store.EndTurn(ctx, id) // otherwise the next waiter takes it after turnPatience
}

// await waits for the turn, ahead of the queue. It is for publications of the whole platform.
func (s turns) await(ctx context.Context, urgent bool) (*turn, error) {
	id := newHolder(urgent)
	var w turnWatch
	for {
		sum, err := s.store.Summary(ctx)
		var t *turn
		switch {
		case err != nil:
		case w.mayTake(id, sum.Turn, urgent):
			t, err = s.take(ctx, id, sum.Turn)
		case sum.Turn.Wanted == "":
			err = s.store.WantTurn(ctx, id)
		}
		if t != nil || err != nil {
			return t, err
		}
		if !wait.Sleep(ctx, turnPoll) {
			s.leave(ctx, id)
			return nil, ctx.Err()
		}
	}
}

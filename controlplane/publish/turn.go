package publish

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// This file lets one publisher at a time, across all control planes, build the next version.

// Timing of the turn to publish. No clocks are compared: a waiter measures how long it has waited.
const (
	// Poll is how often a waiter looks at the turn.
	Poll     = 15 * time.Millisecond
	turnBeat = 400 * time.Millisecond
	// turnPatience is how long the turn must stay unchanged before its holder counts as dead.
	turnPatience = 2 * time.Second
	// urgentPatience is how long an urgent rollback waits for a holder that is alive.
	urgentPatience = 500 * time.Millisecond
	// freshTurn is how long a new holder is sure of the turn. It is well below any waiter's patience.
	freshTurn = 100 * time.Millisecond
)

// TurnStore stores the turn to publish.
type TurnStore interface {
	Summary(ctx context.Context) (change.Summary, error)
	// TakeTurn makes id the holder if the turn is still as seen.
	TakeTurn(ctx context.Context, id string, seen change.Turn) (bool, error)
	// WantTurn puts id next in line, unless someone else is.
	WantTurn(ctx context.Context, id string) error
	// KeepTurn raises the beat and reports whether id still holds the turn.
	KeepTurn(ctx context.Context, id string) (bool, error)
	// EndTurn removes id as the holder and from the line.
	EndTurn(ctx context.Context, id string) error
}

// Turns takes and waits for the turn.
type Turns struct{ store TurnStore }

// NewTurns returns the Turns of a store.
func NewTurns(store TurnStore) Turns { return Turns{store} }

// urgentHolder starts the ID of a holder that is making an urgent rollback. Others wait for it as
// long as it is alive, or two slow ones would take the turn from each other forever.
const urgentHolder = "urgent/"

// NewHolder returns an ID under which to take the turn.
func NewHolder(urgent bool) string {
	if urgent {
		return urgentHolder + model.NewID()
	}
	return model.NewID()
}

// Watch tracks how long one waiter has been kept from the turn.
type Watch struct {
	seen        change.Turn
	seenAt      time.Time
	urgentSince time.Time // when the current holder first kept an urgent rollback waiting
}

// MayTake reports whether the waiter id may take the turn, which is now t.
func (w *Watch) MayTake(id string, t change.Turn, urgent bool) bool {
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

// Turn is a held turn. The caller must call End.
type Turn struct {
	store   TurnStore
	id      string
	takenAt time.Time
	lost    atomic.Bool
	End     func()
}

// Confirm reports whether the turn is still held. It writes to the store only if that is in doubt.
func (t *Turn) Confirm(ctx context.Context) (bool, error) {
	if time.Since(t.takenAt) < freshTurn {
		return true, nil
	}
	return t.store.KeepTurn(ctx, t.id)
}

// Lost reports whether another publisher has taken the turn.
func (t *Turn) Lost() bool { return t.lost.Load() }

// Take takes the turn if it is still as seen. It returns nil otherwise.
func (s Turns) Take(ctx context.Context, id string, seen change.Turn) (*Turn, error) {
	t := &Turn{store: s.store, id: id, takenAt: time.Now()}
	if taken, err := s.store.TakeTurn(ctx, id, seen); !taken {
		return nil, err
	}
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
	t.End = func() {
		stop()
		done.Wait()
		s.leave(ctx, id)
	}
	return t, nil
}

func (s Turns) leave(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), turnPatience)
	defer cancel()
	_ = s.store.EndTurn(ctx, id) // otherwise the next waiter takes it after turnPatience
}

// Await waits for the turn, ahead of the queue. It is for publications of the whole platform.
func (s Turns) Await(ctx context.Context, urgent bool) (*Turn, error) {
	id := NewHolder(urgent)
	var w Watch
	for {
		sum, err := s.store.Summary(ctx)
		var t *Turn
		switch {
		case err != nil:
		case w.MayTake(id, sum.Turn, urgent):
			t, err = s.Take(ctx, id, sum.Turn)
		case sum.Turn.Wanted == "":
			err = s.store.WantTurn(ctx, id)
		}
		if t != nil || err != nil {
			return t, err
		}
		if !wait.Sleep(ctx, Poll) {
			s.leave(ctx, id)
			return nil, ctx.Err()
		}
	}
}

package host

import (
	"context"
	"maps"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/barrier"
)

// watched wraps a rollout store and counts the rollout outcomes seen in reads.
type watched struct {
	barrier.Store

	mu     sync.Mutex
	first  bool              // at least one read has succeeded
	empty  bool              // nothing was committed when the row was last read
	last   barrier.RolloutID // last finished rollout that was counted or predates this process
	counts map[barrier.Resolution]uint64
	newest progress        // from the latest read of the whole row
	marked barrier.Rollout // the latest that was seen to be an undo, or to have consent
}

// Look implements barrier.Reader.
func (w *watched) Look(ctx context.Context, m barrier.MemberID) (barrier.View, error) {
	v, err := w.Store.Look(ctx, m)
	if err == nil {
		w.note(v.Head)
	}
	return v, err
}

// Current implements barrier.Reader.
func (w *watched) Current(ctx context.Context) (barrier.Row, error) {
	row, err := w.Store.Current(ctx)
	if err == nil {
		w.note(row.Head)
		w.mu.Lock()
		w.newest = progressOf(row)
		w.mu.Unlock()
	}
	return row, err
}

func (w *watched) progress() progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.newest
}

func (w *watched) note(h barrier.Head) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ro := h.Rollout
	w.empty = h.Committed.IsZero()
	if ro != nil && (markOf(ro.Proposer) != "" || strings.Contains(ro.Proposer, acceptsMark)) {
		w.marked = *ro
	}
	began := !w.first
	w.first = true
	if ro == nil || ro.Open() || ro.ID == w.last {
		return
	}
	if w.last = ro.ID; began {
		return
	}
	if w.counts == nil {
		w.counts = map[barrier.Resolution]uint64{}
	}
	w.counts[ro.Resolution()]++
}

// proposerOf returns the Proposer of the rollout on which the member is about to vote, if it has a mark.
func (w *watched) proposerOf(generation uint64) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.marked.Generation != generation || !w.marked.Voting() {
		return ""
	}
	return w.marked.Proposer
}

// emptied reports whether the last successful read found nothing committed.
func (w *watched) emptied() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.first && w.empty
}

// Resolved returns the number of rollouts that this process has seen finish, by resolution.
func (h *Host) Resolved() map[barrier.Resolution]uint64 {
	w := h.watched
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.counts)
}

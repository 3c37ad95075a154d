package host

import (
	"context"
	"maps"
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
	undo   barrier.Rollout // the latest that was seen to be an undo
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
	if ro != nil && markOf(ro.Proposer) != "" {
		w.undo = *ro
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

// undoMarkOf returns the mark of the rollout on which the member is about to vote.
func (w *watched) undoMarkOf(generation uint64) undoMark {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.undo.Generation != generation || !w.undo.Voting() {
		return ""
	}
	return markOf(w.undo.Proposer)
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

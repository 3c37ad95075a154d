package node

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/guardyn-edge/guardyn/node/internal/edits"
)

// A node that cannot write installs nothing, except an undo, which it serves from memory. Its mark
// rises in memory too. A restart returns it to the stored snapshot and mark, where it would also be
// if it had refused the undo.

// maxUndoSearch limits the payload bytes that isUndo reads beyond the recent snapshots.
const maxUndoSearch = 128 << 20

// isUndo reports whether i ends the hold, or reverses what a stored change did to a zone.
func (a *Agent) isUndo(i *installed) bool {
	switch {
	case a.served == nil, i.provisional():
		return false
	case a.hold != nil && a.hold.endsWith(cmp.Or(a.home, i), i):
		return true
	case a.notUndo == i.proof:
		return false
	}
	stored := a.stored()
	limit := recentSlots + maxUndoSearch/len(i.sealed.Payload)
	for before, after := range storedChanges(a.served, stored[:min(len(stored), limit)], a.openStored) {
		if edits.Between(before.Snapshot(), after.Snapshot()).UndoneBy(a.served.Snapshot(), i.Snapshot()) {
			return true
		}
	}
	a.notUndo = i.proof
	return false
}

// installUnstored serves i although its installation failed with cause, provided that the disk is at
// fault and i is an undo. Otherwise it returns cause.
func (a *Agent) installUnstored(ctx context.Context, i *installed, cause error) error {
	disk, ok := errors.AsType[*diskError](cause)
	if !ok || !a.isUndo(i) {
		return cause
	}
	act := i.Activation()
	prepared, err := a.compile(ctx, i.Candidate(), act.Epoch, act.Generation)
	if err != nil {
		return err
	}
	a.log.Error("cannot store an undo; serving it from memory", "version", act.Version, "error", disk)
	a.unstored = disk
	a.raiseMark(i)
	a.swap(ctx, i, prepared)
	return nil
}

// raiseMark raises the high-water mark in memory.
func (a *Agent) raiseMark(i *installed) {
	a.state.Marks = maps.Clone(a.state.Marks)
	a.state.Marks.Raise(i.KeyID(), i.Activation())
}

// retryWrites stores what so far exists only in memory.
func (a *Agent) retryWrites() {
	a.work.Lock()
	defer a.work.Unlock()
	if a.unstored != nil && !a.served.provisional() {
		if a.store(a.home) != nil {
			return // already reported
		}
		a.publishStatus()
		a.report(nil)
	}
	if a.holdUnsaved {
		a.saveHold()
	}
}

package node

import (
	"context"
	"errors"
	"maps"
)

// A node that cannot write serves each committed version from memory, but takes part in no trial. Its
// mark rises in memory too. A restart returns it to the stored snapshot and mark, where it would also be
// if it had been offline.

// load compiles and stores i. If only the disk fails and i is no trial, it succeeds and sets a.unstored.
func (a *Agent) load(ctx context.Context, i *installed) (Prepared, error) {
	prepared, err := a.compiled(ctx, i.Verified)
	isCompiled := err == nil
	if isCompiled {
		err = a.store(i)
	}
	disk, isDisk := errors.AsType[*diskError](err)
	if !isDisk || i.provisional() {
		return prepared, err
	}
	act := i.Activation()
	if !isCompiled { // the attempt could not be recorded
		prepared, err = a.compile(ctx, i.Candidate(), act.Epoch, act.Generation)
		if err != nil {
			return nil, err
		}
	}
	a.log.Error("cannot store the configuration; serving it from memory", "version", act.Version, "error", disk)
	a.unstored = disk
	a.raiseMark(i)
	return prepared, nil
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

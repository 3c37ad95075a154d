package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A hold is stored as an empty file, which a disk without free blocks still accepts. Its name has
// the held snapshot's file and that of the snapshot with the edits, as in hold.slot-1-4.slot-1-5.
const holdPrefix = "hold."

func (a *Agent) holdMarkers() ([]string, error) {
	names, err := a.cfg.Dir.Names()
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, holdPrefix) }), err
}

// recordHold makes the state directory agree with a.hold. After a failure, retryWrites calls it again.
func (a *Agent) recordHold() (err error) {
	defer func() { a.holdUnsaved = err != nil }()
	markers, err := a.holdMarkers()
	if err != nil {
		return err
	}
	var current string
	if a.hold != nil {
		current = holdPrefix + a.hold.on.slot() + "." + slotName(a.hold.over)
		if err := a.cfg.Dir.Write(current); err != nil {
			return err
		}
	}
	for _, name := range markers {
		if name != current {
			err = errors.Join(err, a.cfg.Dir.Remove(name))
		}
	}
	return errors.Join(err, a.cfg.Dir.Sync())
}

// loadHold restores the hold of the previous process, if any. It serves nothing yet, because the
// content also depends on the newest snapshot.
func (a *Agent) loadHold() error {
	markers, err := a.holdMarkers()
	if len(markers) == 0 {
		return err
	}
	// There are two only after a crash while the hold was being moved, and then either is right.
	onName, overName, _ := strings.Cut(strings.TrimPrefix(markers[0], holdPrefix), ".")
	on, err := a.openStored(onName, nil)
	if err != nil {
		return err
	}
	if on.provisional() {
		return fmt.Errorf("stored snapshot %s was not confirmed", onName)
	}
	over, err := a.openStored(overName, on)
	if err != nil {
		// The newest snapshot has the edits too, or the hold would have ended.
		over, err = a.openStored(a.state.Current, on)
	}
	if err != nil {
		return err
	}
	a.hold = a.newHold(on, over)
	return nil
}

// showLoadedHold serves the snapshot before the held-back edits, if Boot has found nothing newer to serve
// under the hold. If that fails too, the hold ends, because the mistake is better than serving nothing.
func (a *Agent) showLoadedHold(ctx context.Context) error {
	if a.hold == nil || a.hold.shown {
		return nil
	}
	err := a.setHold(ctx, a.hold)
	if err == nil {
		return nil
	}
	a.abandonHold(err)
	if a.served == nil {
		return nil
	}
	return a.setHold(ctx, nil)
}

func (a *Agent) abandonHold(cause error) {
	a.log.Error("cannot resume the hold; serving the newest stored snapshot", "error", cause)
	a.hold, a.holdUnsaved = nil, true
}

package node

import (
	"context"
	"iter"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/node/internal/edits"
	"github.com/guardyn-edge/guardyn/seal"
)

// These limits keep the description of a StoredChange short.
const (
	maxListedEdits = 3 // for each zone
	maxListedLines = 50
	maxListedText  = 200
)

// StoredChange is the difference between two successive snapshots that a node stores. It covers several
// versions if the node never received those in between, or has thinned them out. It omits dynamic updates.
type StoredChange struct {
	// Version followed Previous at Time.
	Version  uint64    `json:"version"`
	Previous uint64    `json:"previous"`
	Time     time.Time `json:"time"`
	Author   string    `json:"author,omitempty"`
	// Edits describes the first edits of each zone. Omitted counts the others.
	Edits   []string `json:"edits"`
	Omitted int      `json:"omitted,omitzero"`
}

// storedChanges yields each two successive snapshots that differ, newest first, starting at newest. It
// skips those that open cannot read.
func storedChanges(newest *installed, stored []seal.Activation, open func(string, *installed) (*installed, error)) iter.Seq2[*installed, *installed] {
	return func(yield func(before, after *installed) bool) {
		after := newest
		for _, act := range stored {
			before, err := open(slotName(act), after)
			if err != nil {
				continue
			}
			if act.ContentHash != after.Activation().ContentHash && !yield(before, after) {
				return
			}
			after = before
		}
	}
}

// listChanges describes up to limit stored changes. It takes a.work for one snapshot at a time, so that
// a long listing does not delay a repair. With fromDefault, it starts at the change that the zero
// HoldRequest reverts, which gdn then requests by its version.
func (a *Agent) listChanges(ctx context.Context, limit int, fromDefault bool) (changes []StoredChange, err error) {
	a.work.Lock()
	newest, stored := a.served, a.stored()
	skipsRenewals := fromDefault && a.cfg.PrepareHeld != nil && a.lastChangeBesideRenewals() != 0
	a.work.Unlock()
	if newest == nil {
		return nil, errNoConfiguration
	}
	open := func(name string, base *installed) (*installed, error) {
		a.work.Lock()
		defer a.work.Unlock()
		return a.openStored(name, base)
	}
	for before, after := range storedChanges(newest, stored, open) {
		a.work.Lock()
		edited := a.editsBetween(before, after)
		a.work.Unlock()
		isSkipped := skipsRenewals && changes == nil && edited.OnlyRenews()
		if len(edited) > 0 && !isSkipped {
			changes = append(changes, describeChange(before, after, edited))
		}
		if len(changes) == limit || ctx.Err() != nil {
			break
		}
	}
	return changes, ctx.Err()
}

func describeChange(before, after *installed, edited edits.Set) StoredChange {
	act := after.Activation()
	c := StoredChange{Version: act.Version, Previous: before.Activation().Version, Time: act.IssuedAt}
	if act.Kind != seal.KindRollback { // its snapshot names the original author
		c.Author = after.Snapshot().Meta().CreatedBy
	}
	lines, omitted := edited.Describe(maxListedEdits)
	for _, line := range lines[:min(len(lines), maxListedLines)] {
		c.Edits = append(c.Edits, safetext.Shorten(line, maxListedText))
	}
	c.Omitted = omitted + len(lines) - len(c.Edits)
	return c
}

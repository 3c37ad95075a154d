package build

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// A dynamic update states a current fact, such as a router's address, and its client neither notices
// a rollback nor repeats itself. Rollbacks therefore keep what updates wrote, and look past them for
// the change to undo.

// UpdateReader finds what dynamic updates have published.
type UpdateReader interface {
	// DynamicSets returns the record sets of the zones that an update has written or deleted in a version
	// later than after, and that still have that value in live.
	DynamicSets(ctx context.Context, live *snapshot.Snapshot, ids []zone.ID, after uint64) (map[zone.ID][]change.Item, error)
	// SkipUpdates returns the newest of a version and its ancestors that something other than updates
	// made. If ids is not nil, it must also have changed one of those zones, and the result can be 0.
	SkipUpdates(ctx context.Context, ids []zone.ID, version uint64) (uint64, error)
}

// SkipUpdates returns the newest of a version and its ancestors that updates did not make alone.
func (s *Builder) SkipUpdates(ctx context.Context, version uint64) (uint64, error) {
	if s.updates == nil {
		return version, nil
	}
	return s.updates.SkipUpdates(ctx, nil, version)
}

// FoldReader looks past folds, which are the versions that hold only updates.
type FoldReader interface {
	// LastChange returns the version of the newest activation that did not publish a fold, with the time
	// of that activation.
	LastChange(ctx context.Context) (model.SnapshotRow, error)
	// RestoredBy returns the target of the rollback of all zones that made a version, or 0.
	RestoredBy(ctx context.Context, version uint64) (uint64, error)
}

// LastChange returns the live row as it was before the folds that have followed the last change. That
// change can also be a rollback, or the revert of a trial.
func (s *Builder) LastChange(ctx context.Context, live *model.SnapshotRow) (*model.SnapshotRow, error) {
	if s.folds == nil {
		return live, nil
	}
	last, err := s.folds.LastChange(ctx)
	if errors.Is(err, model.ErrNotFound) { // retention has left only folds
		return live, nil
	}
	return &last, err
}

// WithoutUpdates returns an earlier version that differs from the given one only by updates, or else
// the same one.
func (s *Builder) WithoutUpdates(ctx context.Context, version uint64) (uint64, error) {
	version, err := s.SkipUpdates(ctx, version)
	if err != nil || s.folds == nil {
		return version, err
	}
	restored, err := s.folds.RestoredBy(ctx, version)
	return cmp.Or(restored, version), err
}

// LastEditByUser is like LastEdit, but ignores updates.
func (s *Builder) LastEditByUser(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error) {
	for {
		last, err := LastEdit(ctx, s.store, ids, version)
		if err != nil || last.Version == 0 || s.updates == nil {
			return last, err
		}
		version, err = s.updates.SkipUpdates(ctx, ids, last.Version)
		if err != nil || version == last.Version {
			return last, err
		}
	}
}

// Codes of the warnings about record sets that updates wrote.
const (
	CodeDynamicKept = "dynamic_kept"
	codeDynamicLost = "dynamic_lost"
)

// maxKeptListed limits the record sets that a plan lists as kept.
const maxKeptListed = 100

// KeepDynamic returns the target of a rollback with the live values of the record sets that updates
// have written since, in the given zones. If there are none, it returns target itself. The warnings
// list what is kept.
func (s *Builder) KeepDynamic(ctx context.Context, live, target *snapshot.Snapshot, ids []zone.ID) (*snapshot.Snapshot, []snapshot.Problem, error) {
	if s.updates == nil || live == nil || len(ids) == 0 {
		return target, nil, nil
	}
	written, err := s.updates.DynamicSets(ctx, live, ids, target.Meta().Version)
	if err != nil {
		return nil, nil, err
	}
	var zones []snapshot.ZoneInput
	var warnings []snapshot.Problem
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if target.Zone(id) == nil || written[id] == nil {
			continue
		}
		kept, notes, err := keepSets(live.Zone(id), target.Zone(id), written[id])
		if err != nil {
			return nil, nil, err
		}
		warnings = append(warnings, notes...)
		if kept != nil {
			zones = append(zones, snapshot.ZoneInput{Zone: kept})
		}
	}
	if zones == nil {
		return target, warnings, nil
	}
	next, held := replaceZones(target, zones, s.clock.Now())
	// The rollback matters more than the records, so a zone that they would make invalid goes without.
	for _, h := range held {
		warnings = slices.DeleteFunc(warnings, func(w snapshot.Problem) bool { return w.Zone == h.Name })
		warnings = append(warnings, snapshot.Problem{
			Zone: h.Name, ID: h.ID, Code: codeDynamicLost,
			Message: "The records of dynamic updates are rolled back too, because the earlier zone would be invalid with them.",
		})
	}
	return next, limitKept(warnings), nil
}

// keepSets returns target with the live values of some record sets, or nil if it already has them.
func keepSets(live, target *zone.Zone, sets []change.Item) (kept *zone.Zone, notes []snapshot.Problem, err error) {
	now, earlier := change.ItemsOf(live), change.ItemsOf(target)
	var edits []change.Edit
	for _, set := range sets {
		value, _ := now.Get(set) // only objects can fail
		old, _ := earlier.Get(set)
		if value.Equal(old) {
			continue
		}
		note := snapshot.Problem{Zone: live.Name, ID: live.ID, Object: set.String(), Code: CodeDynamicKept}
		isRestored := func(rival change.Item) bool { return !slices.Contains(sets, rival) }
		if value.Exists() && slices.ContainsFunc(earlier.Rivals(set), isRestored) {
			note.Code = codeDynamicLost
			note.Message = "A dynamic update wrote it, but it is removed, because a CNAME cannot share its name with other records."
		} else {
			note.Message = "It stays as it is, because a dynamic update wrote it. To undo the update, pass its ID from gdn change list --zone to gdn undo."
			edits = append(edits, change.Edit{Item: set, Before: old, After: value})
		}
		notes = append(notes, note)
	}
	if edits == nil {
		return nil, notes, nil
	}
	kept, err = earlier.With(edits)
	return kept, notes, err
}

// everyAddress allows all origins that have been published.
var everyAddress = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

// replaceZones returns base with other forms of some of its zones. It leaves the invalid ones as they
// are, and returns them as held. It does not read the saved zones, which must not prevent a rollback.
func replaceZones(base *snapshot.Snapshot, zones []snapshot.ZoneInput, now time.Time) (*snapshot.Snapshot, []snapshot.HeldZone) {
	replaced := map[zone.ID]bool{}
	for _, in := range zones {
		replaced[in.Zone.ID] = true
	}
	c := new(snapshot.Builder).Compose(
		snapshot.Input{Zones: zones, Live: base, Now: now, AllowedOrigins: everyAddress},
		snapshot.Sources{Saved: func(z *zone.Zone, _ string) bool { return replaced[z.ID] }, HoldBroken: true})
	next, err := c.Snapshot(base.Meta())
	if err == nil {
		return next, c.Held()
	}
	// Holding zones did not help, so none of them is replaced.
	var held []snapshot.HeldZone
	for _, in := range zones {
		held = append(held, snapshot.HeldZone{ID: in.Zone.ID, Name: in.Zone.Name})
	}
	return base, held
}

// limitKept replaces the kept sets beyond the limit by their number.
func limitKept(warnings []snapshot.Problem) []snapshot.Problem {
	kept := 0
	warnings = slices.DeleteFunc(warnings, func(w snapshot.Problem) bool {
		if w.Code == CodeDynamicKept {
			kept++
		}
		return w.Code == CodeDynamicKept && kept > maxKeptListed
	})
	if kept <= maxKeptListed {
		return warnings
	}
	return append(warnings, snapshot.Problem{
		Code: CodeDynamicKept, Message: fmt.Sprintf("%d more record sets stay as they are, because dynamic updates wrote them.", kept-maxKeptListed),
	})
}

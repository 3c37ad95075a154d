package build

import (
	"cmp"
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// A dynamic update states a current fact, such as a router's address, and its client neither notices
// a rollback nor repeats itself. Rollbacks therefore keep what updates wrote, and look past them for
// the change to undo. The same holds for an ACME client's renewal of an uploaded certificate.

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
	return s.updates.SkipUpdates(ctx, nil, version)
}

// FoldReader looks past folds, which are the versions that hold only updates.
type FoldReader interface {
	// LastChange returns the version of the newest activation that published neither a fold nor a renewal,
	// with the time of that activation.
	LastChange(ctx context.Context) (model.SnapshotRow, error)
	// RestoredBy returns the target of the rollback of all zones that made a version, or 0.
	RestoredBy(ctx context.Context, version uint64) (uint64, error)
	// RenewalIn returns the renewal that a version consists of, with its content. It returns nil if there
	// is none, or if it was undone.
	RenewalIn(ctx context.Context, version uint64) (*change.Change, error)
	// RenewalsAfter returns the zones' renewals in later versions, with their content, oldest first.
	RenewalsAfter(ctx context.Context, ids []zone.ID, version uint64) ([]*change.Change, error)
	// UpdatesAfter is like RenewalsAfter for dynamic updates, but returns none if they exceed limit.
	UpdatesAfter(ctx context.Context, ids []zone.ID, version uint64, limit int) ([]*change.Change, error)
}

// RenewalIn returns the renewal that a version consists of, or nil. It ignores errors, because this
// check must not prevent a rollback.
func (s *Builder) RenewalIn(ctx context.Context, version uint64) *change.Change {
	if version == 0 {
		return nil
	}
	c, err := s.folds.RenewalIn(ctx, version)
	if err != nil {
		return nil
	}
	return c
}

// LastChange returns the live row as it was before the folds that have followed the last change. That
// change can also be a rollback, or the revert of a trial.
func (s *Builder) LastChange(ctx context.Context, live *model.SnapshotRow) (*model.SnapshotRow, error) {
	last, err := s.folds.LastChange(ctx)
	if errors.Is(err, model.ErrNotFound) { // retention has left only folds
		return live, nil
	}
	return &last, err
}

// WithoutUpdates returns an earlier version that differs from the given one only by updates or a
// renewal, or else the same one.
func (s *Builder) WithoutUpdates(ctx context.Context, version uint64) (uint64, error) {
	version, err := s.SkipUpdates(ctx, version)
	if err != nil {
		return version, err
	}
	if s.RenewalIn(ctx, version) != nil {
		row, err := s.store.SnapshotByVersion(ctx, version)
		return row.ParentVersion, err
	}
	restored, err := s.folds.RestoredBy(ctx, version)
	return cmp.Or(restored, version), err
}

// LastEditByUser is like LastEdit, but ignores updates and renewals.
func (s *Builder) LastEditByUser(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error) {
	for {
		last, err := LastEdit(ctx, s.store, ids, version)
		if err != nil || last.Version == 0 {
			return last, err
		}
		if s.RenewalIn(ctx, last.Version) != nil {
			version = last.ParentVersion
			continue
		}
		version, err = s.updates.SkipUpdates(ctx, ids, last.Version)
		if err != nil || version == last.Version {
			return last, err
		}
	}
}

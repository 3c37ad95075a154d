package publish

import (
	"cmp"
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// withEmergencyTarget gives an emergency rollback without a version the target that undoes the
// newest change that nodes serve, and only that change. The caller must hold a build slot.
func (s *Rollbacks) withEmergencyTarget(ctx context.Context, r RollbackRequest) (RollbackRequest, error) {
	if !r.Emergency || r.Version != 0 {
		return r, nil
	}
	_, live, err := s.state.ReadLive(ctx)
	if err != nil || live == nil {
		return r, err
	}
	open, isRollback, err := s.rollouts.InProgress(ctx)
	if err != nil {
		return r, err
	}
	if open != nil {
		if undo := s.undoIn(ctx, open.Version); undo != nil {
			return s.completing(ctx, r, undo)
		}
	}
	onTrial := open != nil && open.OnTrial() && !isRollback && !s.madeByUpdates(ctx, open.Version)
	last, err := s.builder.LastChange(ctx, live)
	if err != nil {
		return r, err
	}
	undone, what := s.justUndone(ctx, live.Version, last)
	// An undo lets the rollout that it has interrupted start again.
	r.sparesRollout = undone == live.Version && open != nil && s.predates(ctx, open, last)
	onTrial = onTrial && !r.sparesRollout
	switch {
	case r.Scope != nil && onTrial:
		r.undone = open.Version
	case undone != 0 && !onTrial && !isRollback:
		r = r.afterUndo(live.Version, undone, what)
	case r.Scope != nil:
	case onTrial:
		r.Version, err = live.Version, s.requireTarget(ctx, open.Version)
	case isRollback: // ending it would leave the faulty version live
		r.Version, r.Rollout.Override = open.Version, cmp.Or(r.Rollout.Override, r.Message, "rollback")
	default:
		r.Version, r.Scope, err = s.lastServedApply(ctx, live)
		if e, ok := errors.AsType[*model.TargetError](err); ok && e.Code == model.CodeNoParent && open != nil {
			r.Version, err = live.Version, nil // only the vote can be ended
		}
	}
	return r, err
}

// lastServedApply finds the newest apply that has not been undone, and returns its parent. If undos or
// zone rollbacks have followed it, the scope selects its remaining zones, so that they stay in effect.
func (s *Rollbacks) lastServedApply(ctx context.Context, live *model.SnapshotRow) (parent uint64, scope *build.Scope, err error) {
	current, err := s.versions.OpenLive(ctx, live)
	if err != nil {
		return 0, nil, err
	}
	v, row := current, *live
	for n := range maxRollbackVersions {
		newest, err := s.beforeUpdates(ctx, row)
		if err == nil && newest.Version != row.Version {
			v, err = s.versions.OpenVersion(ctx, newest.Version)
		}
		if err != nil {
			return 0, nil, err
		}
		if newest.ParentVersion == 0 {
			break
		}
		before, err := s.versions.OpenVersion(ctx, newest.ParentVersion)
		if err != nil {
			return 0, nil, err
		}
		changed := model.ChangedZones(before.Snap, v.Snap)
		switch {
		case len(changed) > 0 && s.isZoneRollback(ctx, changed[0].Zone, newest.Version):
		case s.undoIn(ctx, newest.Version) != nil:
		case n == 0:
			return newest.ParentVersion, nil, s.requireTarget(ctx, newest.Version)
		default:
			scope, err := s.stillServed(ctx, changed, v.Snap, current.Snap)
			if scope != nil || err != nil {
				return newest.ParentVersion, scope, cmp.Or(err, s.requireTarget(ctx, newest.Version))
			}
		}
		v, row = before, before.Row
	}
	return 0, nil, &model.TargetError{Code: model.CodeNoParent, Live: live.Version}
}

// stillServed selects those of the zones that a version changed which only updates have changed since.
// It returns nil if there are none.
func (s *Rollbacks) stillServed(ctx context.Context, changed []model.ChangedZone, version, current *snapshot.Snapshot) (*build.Scope, error) {
	changedSince := build.ChangedIDs(version, current)
	var ids []zone.ID
	for _, c := range changed {
		if changedSince[c.Zone] {
			last, tainted, err := s.lastStandingEdit(ctx, []zone.ID{c.Zone}, current.Meta().Version)
			if err != nil {
				return nil, err
			}
			if last.Version != version.Meta().Version {
				continue
			}
			if tainted {
				return nil, errRestoresUndone(last.Version)
			}
		}
		ids = append(ids, c.Zone)
	}
	if ids == nil {
		return nil, nil
	}
	owners, err := s.store.ZoneOwners(ctx, ids)
	selected := map[zone.ID]string{}
	for _, id := range ids {
		selected[id] = owners[id]
	}
	return build.ScopeOfIDs(selected), err
}

// madeByUpdates reports whether a version consists of dynamic updates or a renewal. It ignores errors,
// because this check must not prevent a rollback.
func (s *Rollbacks) madeByUpdates(ctx context.Context, version uint64) bool {
	newest, err := s.builder.SkipUpdates(ctx, version)
	return (err == nil && newest != version) || s.builder.RenewalIn(ctx, version) != nil
}

// isZoneRollback reports whether a version that changed a zone did so by rolling it back. It
// ignores errors, because this check must not prevent a rollback.
func (s *Rollbacks) isZoneRollback(ctx context.Context, id zone.ID, version uint64) bool {
	last, err := s.store.LastZoneVersion(ctx, []zone.ID{id}, version)
	return err == nil && last.RestoredFrom != 0
}

package publish

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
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
	undone, what := s.justUndone(ctx, live)
	switch onTrial := open != nil && open.OnTrial() && !isRollback; {
	case err != nil:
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

// lastServedApply finds the newest apply that has not been undone, and returns its parent. If zone
// rollbacks have followed it, the scope selects its remaining zones, so that they stay in effect.
func (s *Rollbacks) lastServedApply(ctx context.Context, live *model.SnapshotRow) (parent uint64, scope *build.Scope, err error) {
	current, err := s.versions.OpenLive(ctx, live)
	if err != nil {
		return 0, nil, err
	}
	v, version, parent := current, live.Version, live.ParentVersion
	for n := 0; n < maxRollbackVersions && parent != 0; n++ {
		before, err := s.versions.OpenVersion(ctx, parent)
		if err != nil {
			return 0, nil, err
		}
		changed := model.ChangedZones(before.Snap, v.Snap)
		switch {
		case len(changed) > 0 && s.isZoneRollback(ctx, changed[0].Zone, version):
		case version == live.Version:
			return parent, nil, s.requireTarget(ctx, version)
		default:
			ids := map[zone.ID]string{}
			for _, c := range changed {
				ids[c.Zone] = ""
			}
			for _, c := range model.ChangedZones(v.Snap, current.Snap) {
				delete(ids, c.Zone)
			}
			if len(ids) > 0 {
				owners, err := s.store.ZoneOwners(ctx, slices.Collect(maps.Keys(ids)))
				for id := range ids {
					ids[id] = owners[id]
				}
				return parent, build.ScopeOfIDs(ids), cmp.Or(err, s.requireTarget(ctx, version))
			}
		}
		v, version, parent = before, parent, before.Row.ParentVersion
	}
	return 0, nil, &model.TargetError{Code: model.CodeNoParent, Live: live.Version}
}

// isZoneRollback reports whether a version that changed a zone did so by rolling it back. It
// ignores errors, because this check must not prevent a rollback.
func (s *Rollbacks) isZoneRollback(ctx context.Context, id zone.ID, version uint64) bool {
	last, err := s.store.LastZoneVersion(ctx, []zone.ID{id}, version)
	return err == nil && last.RestoredFrom != 0
}

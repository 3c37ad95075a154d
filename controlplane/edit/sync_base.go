package edit

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// pauseWarnings names the sites that stay paused, although their file does not say so.
func pauseWarnings(want *gitops.Zone) (warnings []plan.Problem) {
	for _, host := range want.Paused() {
		if want.SetsMaintenance[host] {
			continue
		}
		const cause = "the site stays paused, because its file has no maintenance key"
		warnings = append(warnings, plan.Problem{
			Zone: want.Name, Object: "site " + host, Code: gitops.CodeMaintenanceKept, Cause: cause,
			Message: cause + "; resume it with gdn site set " + host + " --maintenance=false --now",
		})
	}
	return warnings
}

// baseOf returns the base of a zone, which is empty unless the sync compares its content with a file.
func (r *syncRun) baseOf(ctx context.Context, row model.ZoneRow, have, want *gitops.Zone) (change.SyncBase, error) {
	if have == nil || want == nil {
		return nil, nil
	}
	stored, err := r.store.SyncBase(ctx, row.ID)
	return change.SyncBaseOf(stored), err
}

// compareBase adds to the plan the direct edits that a file reverses. It also notes what the file makes of
// the zone's base. diff is nil if have and want are equal. source is the zone from which have was made, or nil.
func (r *syncRun) compareBase(base change.SyncBase, row model.ZoneRow, source *zone.Zone, have, want *gitops.Zone, diff *gitops.Diff) error {
	if len(base) == 0 {
		return nil
	}
	for item, last := range base {
		if want.IgnoresObject(item.Kind, item.Name) { // the file has not taken up its renewal
			continue
		}
		k, err := kinds.Lookup(item.Kind)
		if err != nil {
			return err
		}
		key := gitops.ObjectKey{Kind: k, Name: item.Name}
		written, _ := want.Written(key)
		inFile := item.BasePart(change.ObjectValue(k, written))
		current := item.BasePart(change.ObjectValue(k, have.Objects[key]))
		// Otherwise the sync keeps a part of the object, as the last one did, and the entry stays as it is.
		if !item.ServesAs(last, inFile) || item.ServesAs(current, inFile) || isEdited(diff, key) {
			r.synced[row.ID] = append(r.synced[row.ID], model.ObjectRow{Kind: model.ObjectKind(k.ID), Name: key.Name, Body: written})
			r.plan.MovesBase = true
		}
	}
	if diff == nil {
		return nil
	}
	current, err := have.ConfigBeside(source)
	if err != nil {
		return err
	}
	next, err := want.ConfigBeside(current)
	if err != nil {
		return err
	}
	effects, err := base.Reversals(current, next)
	r.plan.Effects = append(r.plan.Effects, effects...)
	return err
}

func isEdited(diff *gitops.Diff, key gitops.ObjectKey) bool {
	hasKey := func(put gitops.Put) bool { return put.ObjectKey == key }
	return diff != nil && (slices.ContainsFunc(diff.Puts, hasKey) || slices.ContainsFunc(diff.Deletes, hasKey))
}

// SaveBases records a sync that has no edits. The direct edits that its files contain then count as synced.
func (y *Syncer) SaveBases(ctx context.Context, p model.Principal, s *LiveSync) error {
	if len(s.Synced) == 0 {
		return nil
	}
	return y.save(ctx, p, nil, s.Synced)
}

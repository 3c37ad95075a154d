package publish

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// An emergency rollback must not take another responder's undo for the mistake.

// undoIn returns the undo that a version consists of, or nil. It ignores errors, because this check must
// not prevent a rollback.
func (s *Rollbacks) undoIn(ctx context.Context, version uint64) *change.Change {
	if version == 0 {
		return nil
	}
	changes, _ := s.queue.recent(ctx, change.Filter{Version: version})
	changes = slices.DeleteFunc(changes, func(c *change.Change) bool { return c.State == change.Published && !c.HadEffect() })
	if len(changes) != 1 || !changes[0].Restores() {
		return nil
	}
	return changes[0]
}

// completing returns r as the request that publishes an undo whose rollout is open. If r names another
// zone, it returns r as it is.
func (s *Rollbacks) completing(ctx context.Context, r RollbackRequest, undo *change.Change) (RollbackRequest, error) {
	owners := map[zone.ID]string{}
	for _, z := range undo.Zones {
		owners[z.ID] = z.Workspace
	}
	if r.Scope != nil {
		named, err := s.builder.ResolveScope(ctx, r.Scope)
		if err != nil || !maps.Equal(named.Ids, owners) {
			return r, err
		}
	}
	r.Version, r.Scope = undo.Version, build.ScopeOfIDs(owners)
	r.Rollout.Override = cmp.Or(r.Rollout.Override, rollbackOverride(r.Message))
	r.Discard = false // the undo edits the saved zones itself
	r.completes = undo
	return r, s.queue.loadContent(ctx, undo)
}

// completionOf returns the urgent form of the undo that r completes.
func (s *Rollbacks) completionOf(p model.Principal, r RollbackRequest) *change.Change {
	undo := r.completes
	c := newChange(s.clock, p, change.KindRevert, cmp.Or(r.Message, undo.Message), r.Rollout)
	c.Immediate, c.Urgent = true, true
	c.Consent = everyConsent
	c.Scope = undo.Scope
	c.Reverts, c.RevertsVersion, c.TargetVersion = undo.Reverts, undo.RevertsVersion, undo.TargetVersion
	for i, ref := range undo.Zones {
		c.AddZone(ref, undo.Content.Zones[i])
	}
	return c
}

// freshUndo describes the undo that has just made a version, or returns "". An emergency rollback that
// reports it activates the version again or publishes its zones, so that the next one goes further back.
func (s *Rollbacks) freshUndo(ctx context.Context, version uint64) string {
	undo := s.undoIn(ctx, version)
	if undo == nil || s.clock.DatabaseNow().Sub(undo.UpdatedAt) > lateEmergency {
		return ""
	}
	row, err := s.store.SnapshotByVersion(ctx, version)
	if err != nil || len(row.Generations) != 1 {
		return ""
	}
	var ofZones change.Filter
	for _, z := range undo.Zones[:min(len(undo.Zones), build.MaxScopeZones)] {
		ofZones.Zones = append(ofZones.Zones, string(z.ID))
	}
	recent, _ := s.queue.recent(ctx, ofZones)
	if slices.ContainsFunc(recent, func(c *change.Change) bool { return c.IsUrgentRollback() && c.Version > version }) {
		return ""
	}
	return fmt.Sprintf("Change %s was undone by %s", shortid.Of(undo.Reverts), undo.Author.Label())
}

// predates reports whether all changes of a rollout were already waiting when the last change was
// activated, as are those that an undo has interrupted.
func (s *Rollbacks) predates(ctx context.Context, open *barrier.Rollout, last *model.SnapshotRow) bool {
	changes, _ := s.queue.recent(ctx, change.Filter{Version: open.Version})
	return len(changes) > 0 && changes[0].CreatedAt.Before(s.clock.ToDatabase(last.ActivatedAt))
}

// lastStandingEdit is like Builder.LastEditByUser, but skips undos and what they have undone. tainted
// means that the version before the edit still has something that was undone later.
func (s *Rollbacks) lastStandingEdit(ctx context.Context, ids []zone.ID, version uint64) (last model.ZoneVersion, tainted bool, err error) {
	var undone []uint64
	for version != 0 {
		last, err = s.builder.LastEditByUser(ctx, ids, version)
		if err != nil {
			return last, false, err
		}
		if undo := s.undoIn(ctx, last.Version); undo != nil {
			undone = append(undone, undo.TargetVersion)
		} else if !slices.Contains(undone, last.Version) {
			tainted = len(undone) > 0 && slices.Min(undone) < last.Version
			return last, tainted, nil
		}
		version = last.ParentVersion
	}
	return model.ZoneVersion{}, false, nil
}

func errRestoresUndone(version uint64) error {
	undo := remedy.UndoVersion.Run(fmt.Sprint("gdn undo v", version))
	return change.Because(change.CodeTarget, "rolling back version %d would bring back an earlier change that has been undone; "+
		"name a version from gdn history, or %s", version, undo)
}

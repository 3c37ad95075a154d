package publish

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// changeOf returns the change that rolls back the zones of t. An emergency rollback restores them
// even if they are published again before its turn.
func (s *Rollbacks) changeOf(p model.Principal, t *target, r RollbackRequest) *change.Change {
	c := newChange(s.clock, p, change.KindRollback, r.Message, r.Rollout)
	c.Immediate = !r.Queue
	c.Urgent = r.Emergency
	c.Discard = r.Discard
	c.Scope = r.Scope.String()
	// Replay has already judged a safe rollback, and Base keeps its zones from changing.
	c.Consent = change.Consent{Disruption: r.AcceptDisruption || r.Safe, Expired: r.AllowExpired}
	if !r.Emergency && (r.ExpectedGeneration != 0 || r.ExpectedContentHash == t.Snap.ContentHash()) {
		c.IfContentHash = t.Snap.ContentHash()
	}
	for _, id := range slices.Sorted(maps.Keys(t.restoredFrom)) {
		live := t.Old.Zone(id)
		z := cmp.Or(live, t.Snap.Zone(id), t.Find(id).Zone)
		if z == nil {
			continue // a zone of the same name that was deleted earlier
		}
		content := change.ZoneContent{From: t.restoredFrom[id]}
		if !r.Emergency {
			content.Base = change.ZoneHash(live)
		}
		c.AddZone(change.ZoneRef{ID: id, Name: z.Name, Workspace: t.owners[id]}, content)
	}
	return c
}

// complete adds what became of the request's change.
func (res *RollbackResult) complete(out queueResult) {
	c := out.change
	res.Version, res.Generation, res.ContentHash, res.Zones = c.Version, c.Generation, out.version.ContentHash, out.version.Zones
	res.RolloutID, res.RolledBack = c.Rollout, c.State == change.Published && c.Rollout == ""
	if d := res.Discarded; d != nil {
		d.Saved = len(d.Zones) > 0 && c.Version != 0
	}
}

// listedChanges is how many recent changes the request for a target lists.
const listedChanges = 5

// requireTarget returns an error if a rollback without a target would undo a version that its
// caller probably did not publish. It ignores errors, because they must not prevent a rollback.
func (s *Rollbacks) requireTarget(ctx context.Context, version uint64) error {
	row, err := s.store.SnapshotByVersion(ctx, version)
	if err != nil {
		return nil
	}
	foreign := row.CreatedBy == (change.Author{}).String() && row.Kind != seal.KindRollback
	changes, _ := s.queue.recent(ctx, change.Filter{Version: version})
	changes = slices.DeleteFunc(changes, func(c *change.Change) bool { return !c.HadEffect() })
	// Updates can share a version that an earlier release has stored. The rollback keeps them.
	if others := slices.DeleteFunc(slices.Clone(changes), isUpdate); len(others) > 0 && len(others) < len(changes) {
		changes, foreign = others, false
	}
	unattended := len(changes) == 1 && changes[0].Unattended()
	if !foreign && !unattended && len(changes) < 2 {
		return nil
	}
	recent, _ := s.queue.recent(ctx, change.Filter{})
	why := change.Because(change.CodeTarget, "a pipeline, automatic publishing or several authors made version %d, so it may not be "+
		"the change that you want to undo; undo one change with gdn undo ID, or name a version from gdn history, "+
		"or a zone with --zone", version)
	recent = slices.DeleteFunc(recent, func(c *change.Change) bool { return !c.HadEffect() || c.Author.Key != nil })
	for _, c := range recent[:min(len(recent), listedChanges)] {
		why.Problems = append(why.Problems, *model.NewProblem("change "+c.ID, "recent_change", "version %d by %s: %s", c.Version, c.Author.Label(), c.ZoneNames()))
	}
	return why
}

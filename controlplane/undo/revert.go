package undo

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Revert queues a change that undoes a published one in the live and the saved zones, and keeps later
// changes. Its permissions and results are those of [publish.Changes.Submit], but an operator needs no
// role.
func (s *Undo) Revert(ctx context.Context, p model.Principal, id string, o publish.ChangeOptions) (none publish.ChangeResult, err error) {
	if err := mayUndo(p); err != nil {
		return none, err
	}
	s.changes.FoldUpdate(ctx, p, id)
	v, err := s.changes.Await(ctx, p, id, "", 0, nil)
	if err != nil {
		return none, err
	}
	if err := cmp.Or(o.Check(p), publish.MayRevert(p, v.Change)); err != nil {
		return none, err
	}
	switch {
	case v.State != change.Published:
		return none, change.Because(change.CodeState, "change %s is %s; only a published change can be reverted, but gdn undo accepts any", v.ID, v.State)
	case v.Undone && !s.isRetry(ctx, p, o):
		return none, change.Because(change.CodeState, "change %s has already been undone", v.ID)
	}
	t := &target{ChangeView: v}
	t.notUrgent, err = s.whyNotUrgent(ctx, p, t)
	if err != nil {
		return none, err
	}
	return s.revert(ctx, p, t, o)
}

// revert sends the inverse of a published target.
func (s *Undo) revert(ctx context.Context, p model.Principal, t *target, o publish.ChangeOptions) (none publish.ChangeResult, err error) {
	if err := cmp.Or(o.Check(p), publish.MayRevert(p, t.Change)); err != nil {
		return none, err
	}
	c := change.New(s.clock.DatabaseNow(), p, change.KindRevert, cmp.Or(o.Message, "revert change "+shortid.Of(t.ID)))
	c.Reverts, c.RevertsVersion = t.ID, t.wholeVersion
	c.TargetVersion = t.Version
	c.Reference, err = s.versionBefore(ctx, t)
	if err != nil {
		return none, err
	}
	c.Stranded = publish.AftermathOf(&t.ChangeView).Writes
	c.Redo = t.isRedo()
	c.Urgent = t.notUrgent == ""
	c.Scope = t.ZoneNames()
	for i, ref := range t.Zones {
		inverse, err := s.inverseOf(ctx, t, i)
		if err != nil {
			return none, err
		}
		if inverse.Add || inverse.Remove || len(inverse.Edits) > 0 {
			c.AddZone(ref, inverse)
		}
	}
	c, err = s.acceptedPart(ctx, c, o.Accept)
	if err != nil {
		return none, err
	}
	if !o.DryRun {
		if err := s.recreateZones(ctx, p, t, c); err != nil {
			return none, err
		}
	}
	if len(c.Zones) == 0 { // it is published as a change that alters nothing
		for _, ref := range t.Zones {
			c.AddZone(ref, change.ZoneContent{})
		}
	}
	// The command that a warning prints lifts the rule that it names without a question, and nothing else.
	c.Warned, err = s.warnings.Offering(ctx, t.ID, t.Zones)
	if err != nil {
		return none, err
	}
	whole := *c // sending a change replaces its edits with those that it makes in the live zones
	whole.Content = &change.Content{Zones: slices.Clone(c.Content.Zones)}
	res, err := s.sendRevert(ctx, p, c, o)
	why, refused := errors.AsType[*change.Reason](err)
	switch {
	case refused && why.Code == change.CodeConflict:
		why = cmp.Or(s.explainConflict(ctx, p, t, c), why)
		return res, s.offerPart(ctx, p, &whole, o, why)
	case refused && why.Code == change.CodeProblems:
		return res, s.withRollbackAdvice(ctx, t, why)
	}
	return res, err
}

// sendRevert is like send. Its dry run lists only the effects that need consent.
func (s *Undo) sendRevert(ctx context.Context, p model.Principal, c *change.Change, o publish.ChangeOptions) (publish.ChangeResult, error) {
	res, err := s.send(ctx, p, c, o)
	if res.Plan != nil && o.AcceptRolledBack { // clients would ask for consent that has been given
		for i := range res.Plan.Zones {
			res.Plan.Zones[i].Repeat = ""
		}
	}
	return res, err
}

// inverseOf returns the content that undoes what t did to its zone i.
func (s *Undo) inverseOf(ctx context.Context, t *target, i int) (change.ZoneContent, error) {
	content := t.Content.Zones[i]
	// An apply does not record what a removed zone contained, nor a rollback its edits if there are many.
	unrecorded := len(content.Edits) == 0 && (content.Remove || t.Kind == change.KindRollback)
	if !unrecorded {
		return content.Inverse(), nil
	}
	before, err := s.openBefore(ctx, t)
	if err != nil {
		return content, err
	}
	after, err := s.open(ctx, t.Version)
	if err != nil {
		return content, err
	}
	id := t.Zones[i].ID
	return change.ContentBetween(after.Zone(id), model.ZoneIn(before, id))
}

// versionBefore returns the number of the version that was live before t.
func (s *Undo) versionBefore(ctx context.Context, t *target) (uint64, error) {
	if t.replaced != 0 {
		return t.replaced, nil
	}
	row, err := s.store.SnapshotByVersion(ctx, t.Version)
	return row.ParentVersion, err
}

// openBefore returns the version that was live before t.
func (s *Undo) openBefore(ctx context.Context, t *target) (*snapshot.Snapshot, error) {
	version, err := s.versionBefore(ctx, t)
	if err != nil {
		return nil, err
	}
	return s.open(ctx, version)
}

// recreateZones saves the deleted zones again that c brings back. That subjects them to the checks of
// any new zone. If c is then refused, they remain as drafts.
func (s *Undo) recreateZones(ctx context.Context, p model.Principal, t *target, c *change.Change) error {
	var added []int
	for i, content := range c.Content.Zones {
		if content.Add {
			added = append(added, i)
		}
	}
	// A parent must exist before its children.
	slices.SortFunc(added, func(i, j int) int { return cmp.Compare(len(c.Zones[i].Name.String()), len(c.Zones[j].Name.String())) })
	for _, i := range added {
		ref := c.Zones[i]
		z, err := change.ItemsOf(&zone.Zone{ID: ref.ID, Name: ref.Name}).With(c.Content.Zones[i].Edits)
		if err != nil {
			return err
		}
		err = s.restorer.Recreate(ctx, p, ref.Workspace, z, cmp.Or(t.replaced, t.Version))
		if errors.Is(err, model.ErrExists) {
			why := change.Because(change.CodeConflict, "zone %s has been created again", ref.Name)
			return change.WithFix(why, "delete it, or load its earlier content with gdn zone restore")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

package publish

import (
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// changeOf returns the change that publishes the pending edits of a preview as they are now.
func (s *Applier) changeOf(p model.Principal, pre *build.Preview, r *Submission) (c *change.Change, err error) {
	c = newChange(s.clock, p, change.KindApply, r.Message, r.Rollout)
	c.Immediate, c.Reseal, c.Scope = !r.Queue, r.Reseal, r.Scope.String()
	c.Consent = change.Consent{Disruption: r.AcceptDisruption, RolledBack: r.AcceptRolledBack || p.Operator && r.AcceptDisruption}
	c.Safe, c.Accept = r.Safe, r.Accept
	if r.ExpectedContentHash == pre.Snap.ContentHash() {
		c.IfContentHash = r.ExpectedContentHash
	}
	for z := range pre.Built.Selected() {
		if err := addPending(c, z); err != nil {
			return nil, err
		}
	}
	c.Content.Reviewed = build.Disruptions(pre.Plan.Zones)
	c.Content.Sources, r.recorded, err = s.sources.Of(pre)
	return c, err
}

// addPending adds the pending edits of a zone to c, if it has any.
func addPending(c *change.Change, z snapshot.SelectedZone) (err error) {
	if !z.Pending || z.Held {
		return nil
	}
	content := change.ZoneContent{Add: z.Live == nil, Remove: z.Saved == nil}
	if !content.Remove {
		if content.Edits, err = change.Between(z.Live, z.Served); err != nil {
			return err
		}
		source, err := build.SourceOf(z.Saved, z.Served)
		if err != nil {
			return err
		}
		c.Content.Sources = append(c.Content.Sources, source)
	}
	c.AddZone(change.ZoneRef{ID: z.ID, Name: z.Name(), Workspace: z.Workspace}, content)
	return nil
}

// complete adds what became of the request's change.
func (res *ApplyResult) complete(out queueResult) {
	c := out.change
	switch {
	case c.Version == 0 || c.State == change.Queued && !c.Immediate:
		res.Reason = ReasonQueued
		return
	case out.unchanged():
		res.Reason = ReasonNoChanges
	case c.Rollout != "":
		res.Reason, res.RolloutID = ReasonRollout, c.Rollout
	default:
		res.Applied = true
	}
	res.Version, res.Generation, res.ContentHash, res.Zones = c.Version, c.Generation, out.version.ContentHash, out.version.Zones
}

package publish

import (
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// changeOf returns the change that publishes the pending edits of a preview as they are now.
func (s *Applier) changeOf(p model.Principal, pre *build.Preview, r *ApplyRequest) (c *change.Change, err error) {
	c = newChange(s.clock, p, change.KindApply, r.Message, r.Rollout)
	c.Immediate, c.Reseal, c.Scope = !r.Queue, r.Reseal, r.Scope.String()
	c.Consent = change.Consent{Disruption: r.AcceptDisruption, RolledBack: r.AcceptRolledBack || p.Operator && r.AcceptDisruption}
	c.Safe, c.Accept = r.Safe, r.Accept
	if r.ExpectedContentHash == pre.Snap.ContentHash() {
		c.IfContentHash = r.ExpectedContentHash
	}
	for z := range pre.Built.Selected() {
		if err := pre.AddPending(c, z); err != nil {
			return nil, err
		}
	}
	c.Content.Reviewed = build.Disruptions(pre.Plan.Zones)
	c.Content.Sources, r.recorded, err = s.sources.Of(pre)
	return c, err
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

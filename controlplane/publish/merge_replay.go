package publish

import (
	"context"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// planned returns each change's part of the plan.
func (mg *merged) planned() map[*change.Change][]snapshot.ZoneChange {
	planned := map[*change.Change][]snapshot.ZoneChange{}
	for _, z := range mg.Plan.Zones {
		for _, c := range model.Given(mg.zones[z.ID], mergedZone{}).changes {
			planned[c] = append(planned[c], z)
		}
	}
	return planned
}

// replay has the nodes replay the merged version, unless none of its changes needs that. It refuses
// the changes with harmful effects that they do not accept.
func (m *merger) replay(ctx context.Context, method *rollout.Method, mg *merged) (verdicts, error) {
	needsReplay := func(c *change.Change) bool { return harmCode(method, termsOf(c, nil, nil)) != "" }
	onlyChecksKeys := !slices.ContainsFunc(mg.changes, needsReplay)
	if onlyChecksKeys && !mg.Sides().NeedsNodes() {
		return nil, nil
	}
	if mg.Live == nil {
		return m.checkFirst(ctx, method, mg)
	}
	if mg.changes[0].Logged { // so are all others, and nodes already serve them
		for _, c := range mg.changes {
			c.Checks.Replay = "not run, because the update was checked when it was accepted"
		}
		return nil, nil
	}
	if err := m.pipeline.replay(ctx, &mg.draft, false); err != nil {
		return nil, err
	}
	if err := m.noteServed(ctx, mg); err != nil {
		return nil, err
	}
	left := verdicts{}
	harmful := false
	planned := mg.planned()
	for _, c := range mg.changes {
		effects := rollout.EffectsOf(mg.impact.Effects, planned[c])
		c.Content.Effects = withEarlierConsent(effects, c)
		own := evidence.WithoutHosts(mg.impact, func(_, host string) bool { return mg.isColleagues(c, host) })
		c.Checks.Replay = rollout.CoverageOf(own, planned[c])
		c.Checks.Warnings = mg.Sides().WarningsOf(own, planned[c])
		why := admitEffects(method, termsOf(c, nil, planned[c]), mg.harmOf(c, effects))
		if why == nil {
			continue
		}
		harmful = true
		if len(mg.changes) == 1 {
			left[c] = why.asReason(&mg.draft, c)
		} else if err := m.replayAlone(ctx, method, mg, c, left); err != nil {
			return nil, err
		}
	}
	if len(left) > 0 || (onlyChecksKeys && !harmful) {
		return left, nil
	}

	// The changes of a batch have the same method, so the first stands for all.
	first := mg.changes[0]
	gap := admitCoverage(method, termsOf(first, nil, nil), mg.impact)
	switch {
	case gap != nil && gap.code == rollout.CodeImpactUnknown: // no node replayed, and a smaller batch would not help
		for _, c := range mg.changes {
			left[c] = gap.asReason(&mg.draft, c)
		}
	case gap == nil && !harmful:
	case len(mg.changes) > 1: // they are harmful only together, or too many to replay
		mg.halve(left)
	default:
		left[first] = gap.asReason(&mg.draft, first)
	}
	return left, nil
}

// withEarlierConsent adds to effects the accepted harm that only an earlier attempt at c has predicted.
//
// Suppose that an undo ends the trial of a new password, which then starts again. A node that still serves
// the first trial finds no difference in the second replay. Without the prediction that strangers are
// refused, the second trial would revert the password for that.
func withEarlierConsent(effects []evidence.ImpactEffect, c *change.Change) []evidence.ImpactEffect {
	var earlier []evidence.ImpactEffect
	for _, e := range c.Content.Effects {
		wasAccepted := e.Harmful && evidence.Accepts(c.Accept, &e)
		isFoundAgain := slices.ContainsFunc(effects, func(now evidence.ImpactEffect) bool { return now.ID == e.ID && now.Harmful })
		if wasAccepted && !isFoundAgain {
			earlier = append(earlier, e)
		}
	}
	return append(earlier, effects...)
}

// checkFirst is replay for the first version. Nodes have nothing to compare it with, so it has only the
// effects that the control plane finds, and their refusals of its ports and keys.
func (m *merger) checkFirst(ctx context.Context, method *rollout.Method, mg *merged) (verdicts, error) {
	if err := m.pipeline.replay(ctx, &mg.draft, false); err != nil {
		return nil, err
	}
	left := verdicts{}
	for c, zones := range mg.planned() {
		harm := mg.harmOf(c, rollout.EffectsOf(mg.impact.Effects, zones))
		if why := admitEffects(method, termsOf(c, nil, zones), harm); why != nil && !mg.sharesZone(left, c) {
			left[c] = why.asReason(&mg.draft, c)
		}
	}
	return left, nil
}

// noteServed sets mg.served after a replay.
func (m *merger) noteServed(ctx context.Context, mg *merged) error {
	if mg.impact.Nodes > 0 {
		mg.served = true
		return nil
	}
	nodes, err := m.nodes.Active(ctx)
	mg.served = slices.ContainsFunc(nodes, func(n model.Node) bool { return n.Acked != nil })
	return err
}

// replayAlone adds a verdict on c to left if it is harmful without the other changes of mg. Through an
// alias or a redirect, one of those may be the cause of an effect on c's zone.
func (m *merger) replayAlone(ctx context.Context, method *rollout.Method, mg *merged, c *change.Change, left verdicts) error {
	if mg.sharesZone(left, c) {
		return nil
	}
	alone, refused, err := m.check(ctx, mg.Saved, []*change.Change{c})
	if err != nil || len(refused) > 0 { // it depends on the others
		return err
	}
	refused, err = m.replay(ctx, method, alone)
	maps.Copy(left, refused)
	return err
}

// scrutiny returns what a version of safe changes needs. If only some of them need a trial that the
// cluster would not run anyway, it also returns those, so that the others need not wait for it.
func (mg *merged) scrutiny(floor *rollout.Method) (need rollout.Scrutiny, apart []*change.Change) {
	if !mg.served || !mg.changes[0].Safe {
		return rollout.ReplayOnly, nil
	}
	planned := mg.planned()
	for _, c := range mg.changes {
		own := rollout.ReplayOnly
		for _, z := range planned[c] {
			own = max(own, mg.Sides().ScrutinyOf(z, mg.impact))
			retriesBake := z.Repeat != "" && !c.Author.Republishes && c.Author.Key == nil
			if retriesBake {
				own = rollout.NeedsTrial
			}
		}
		need = max(need, own)
		if own == rollout.NeedsTrial {
			apart = append(apart, c)
		}
	}
	// Changes with a group have been set apart before, or are being retried together.
	if floor.ConfirmWindow > 0 || len(apart) == len(mg.changes) || mg.changes[0].Group != "" {
		apart = nil
	}
	return need, apart
}

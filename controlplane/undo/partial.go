package undo

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// This file reverts the rest of a change that conflicts in part.
//
// Suppose that a change moves www and sets the record build, and a pipeline sets that record again. The
// undo is refused with one effect: that build stays. With consent to it, the undo moves www back. The
// effect's ID covers the items that stay, so a further conflict needs new consent. Admission treats the
// result as composed content, which may open no protected page.

// A partialRevert is a revert without the items that conflict.
type partialRevert struct {
	*change.Change
	effect evidence.ImpactEffect
}

// partOf returns the part of the revert c that fits the live zones. It returns nil if that is all or
// nothing.
func (s *Undo) partOf(ctx context.Context, c *change.Change) (*partialRevert, error) {
	current, err := s.openLive(ctx)
	if err != nil {
		return nil, err
	}
	part := *c
	part.Partial = true
	part.Zones = nil
	part.Content = new(change.Content)
	var kept, zones []string
	for i, ref := range c.Zones {
		content := c.Content.Zones[i]
		if live := model.ZoneIn(current.Snap, ref.ID); live != nil {
			var own []string
			content, own, err = withoutConflicts(content, live)
			if err != nil {
				return nil, err
			}
			if len(own) > 0 {
				kept = append(kept, own...)
				zones = append(zones, ref.Name.String())
			}
		}
		if content.Add || content.Remove || len(content.Edits) > 0 {
			part.AddZone(ref, content)
		}
	}
	if len(kept) == 0 || len(part.Zones) == 0 {
		return nil, nil
	}
	id := evidence.EffectID(slices.Concat([]string{evidence.KindPartial, c.Reverts}, zones, kept)...)
	return &partialRevert{&part, evidence.ImpactEffect{
		ID: id, Accept: id, Kind: evidence.KindPartial, Zone: zones[0], Name: zones[0], Harmful: true,
		Before: "the change", After: "undone except for " + plural.FirstNames(kept, change.ShownNames),
	}}, nil
}

// withoutConflicts removes the conflicting items from the revert of a zone, and names them.
func withoutConflicts(content change.ZoneContent, live *zone.Zone) (rest change.ZoneContent, kept []string, _ error) {
	obstacles := content.Obstacles(live)
	if len(obstacles) == 0 {
		return content, nil, nil
	}
	_, earlier, err := change.Sides(live.Name, content.Edits)
	if err != nil {
		return rest, nil, err
	}
	subjectOf := refused.Subjects(earlier, live)
	conflicts, hasConflict := map[change.Item]bool{}, map[string]bool{}
	for _, e := range obstacles {
		conflicts[e.Item] = true
		hasConflict[subjectOf(e.Item)] = true
	}
	// A site that the change has added or removed goes or returns only with all its parts.
	wholeSites := map[string]bool{}
	for _, e := range content.Edits {
		if e.Kind == kinds.LoadBalancer.ID && e.Before.Exists() != e.After.Exists() {
			wholeSites[e.Name] = true
		}
	}
	if content.Remove {
		kept = []string{"the zone itself"}
	}
	for _, e := range content.Edits {
		switch subject := subjectOf(e.Item); {
		case wholeSites[subject] && hasConflict[subject]:
			kept = append(kept, subject)
		case conflicts[e.Item], content.Remove && !wholeSites[subject]: // later work relies on a zone's basics
			kept = append(kept, e.Item.String())
		default:
			rest.Edits = append(rest.Edits, e)
		}
	}
	slices.Sort(kept)
	return rest, slices.Compact(kept), nil
}

// acceptedPart returns the part of the revert c that its author has consented to, or else c.
func (s *Undo) acceptedPart(ctx context.Context, c *change.Change, accepted []string) (*change.Change, error) {
	if len(accepted) == 0 {
		return c, nil
	}
	part, err := s.partOf(ctx, c)
	if part == nil || !evidence.Accepts(accepted, &part.effect) {
		return c, err
	}
	return part.Change, nil
}

// offerPart adds to the conflict of the revert c every effect that reverting the rest needs consent to.
// It offers nothing that would be refused even then.
func (s *Undo) offerPart(ctx context.Context, p model.Principal, c *change.Change, o publish.ChangeOptions, why *change.Reason) *change.Reason {
	part, _ := s.partOf(ctx, c) // the conflict matters more than an error here
	if part == nil {
		return why
	}
	o.DryRun = true
	res, err := s.sendRevert(ctx, p, part.Change, o)
	if refusal, ok := errors.AsType[*change.Reason](err); ok && refusal.Code == change.CodeExposure {
		cause := cmp.Or(why.Cause, why.Message)
		fix := strings.TrimPrefix(why.Message, cause)
		why.Cause = cause + "; undoing only the rest could open a protected page"
		why.Message = why.Cause + fix
	}
	if err != nil {
		return why
	}
	harm := model.Given(res.Impact, rollout.Impact{}).Effects
	needed := slices.Concat([]evidence.ImpactEffect{part.effect}, harm, evidence.Repetitions(res.Plan.Zones))
	why.Effects = rollout.Unaccepted(needed, o.Accept)
	return why
}

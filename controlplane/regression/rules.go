package regression

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// This file finds the change that has edited the rule in a warning. Suppose that v2 blocks /cart, and v3
// gives /staff a password before anyone visits. A node suspects both, and reports "custom rule 1". Reverting
// v3 would not lift that rule, so only v2 remains. Once v2 is undone, the warning does not pass on to v3.

// A refusedRequest holds the fields of a regression that identify its rule.
type refusedRequest struct{ cause, group string }

// editorsOfRule returns the changes that have added or tightened the rule of key, including undone ones. It
// returns none if the cause is another setting, or if the edits are unknown.
func (s *Regressions) editorsOfRule(ctx context.Context, key suspectKey) ([]*timeline.Entry, error) {
	live, err := s.timeline.LiveZone(ctx, key.zone)
	if err != nil || live == nil {
		return nil, err
	}
	entries, err := s.timeline.Served(ctx, key.zone, key.withDNS, key.includes)
	if err != nil {
		return nil, err
	}
	editors, err := editorsAmong(entries, live, key.refused)
	if err != nil || len(editors) > 0 || len(entries) == 0 {
		return editors, err
	}
	// A node lists only its last few suspects, and loses track of a rule whose number has shifted.
	isFull := key.swaps[problem.MaxSwaps-1] != problem.Swap{}
	editsRules := func(e *timeline.Entry) bool {
		return slices.ContainsFunc(e.EditsOf(key.zone), func(edit change.Edit) bool { return edit.Kind == zonediff.Ruleset })
	}
	if !isFull && !slices.ContainsFunc(entries, editsRules) {
		return nil, nil
	}
	newest := entries[0]
	entries, err = s.timeline.Served(ctx, key.zone, key.withDNS, func(at timeline.Position) bool {
		return at.Epoch == newest.Position.Epoch && at.Generation <= newest.Position.Generation
	})
	if err != nil {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e *timeline.Entry) bool { return newest.At.Sub(e.At) > followTime })
	return editorsAmong(entries, live, key.refused)
}

// followTime is the longest that nodes suspect a change. An older rule is taken to be intended.
const followTime = 24 * time.Hour

// A tightening is a protection that an entry has added, or made refuse more.
type tightening struct {
	exposure.Finding
	entry *timeline.Entry
}

// editorsAmong is editorsOfRule for some entries, which are newest first.
func editorsAmong(entries []*timeline.Entry, live *zone.Zone, r refusedRequest) (editors []*timeline.Entry, err error) {
	var all []tightening
	atAlarm := live
	for _, e := range slices.Backward(entries) {
		edits := e.EditsOf(live.ID)
		before, err := change.ItemsOf(atAlarm).With(change.Inverse(edits))
		if err != nil {
			return nil, err
		}
		after, err := change.ItemsOf(atAlarm).With(edits)
		if err != nil {
			return nil, err
		}
		atAlarm = after.Served()
		for _, f := range exposure.Opened(atAlarm, before.Served()) {
			all = append(all, tightening{f, e})
		}
	}
	// A rule's number is that at the last refusal, and an edit may have shifted it before or since.
	all = slices.DeleteFunc(all, func(t tightening) bool { return !t.HasCause(r.cause, atAlarm) && !t.HasCause(r.cause, live) })
	_, path, _ := strings.Cut(r.group, " ")
	all = prefer(all, func(t tightening) bool { return t.MayCover(path) })
	// If the number still fits two rules, the blame must not pass to the one that has taken the other's place.
	all = prefer(all, func(t tightening) bool { return t.HasCause(r.cause, atAlarm) })
	all = prefer(all, tightening.IsGone) // the rule itself, and not a routine edit of its list
	for _, t := range slices.Backward(all) {
		editors = append(editors, t.entry)
	}
	return slices.Compact(editors), nil
}

// prefer returns the tightenings that match, or all if none does.
func prefer(all []tightening, matches func(tightening) bool) []tightening {
	if !slices.ContainsFunc(all, matches) {
		return all
	}
	return slices.DeleteFunc(all, func(t tightening) bool { return !matches(t) })
}

// withRuleEditors replaces the suspects of a refusal with the editors of its rule, if those are known.
func (s *Regressions) withRuleEditors(ctx context.Context, key suspectKey, suspects []*timeline.Entry) ([]*timeline.Entry, error) {
	if key.refused.cause == "" || len(suspects) == 0 {
		return suspects, nil
	}
	editors, err := s.editorsOfRule(ctx, key)
	if err != nil || len(editors) == 0 {
		return suspects, err
	}
	editors = slices.DeleteFunc(editors, func(e *timeline.Entry) bool { return e.Undone })
	return editors[:min(len(editors), key.limit)], nil
}

// Offering returns the zones in which a warning names a change, with the rules and settings whose refusals
// those warnings report.
func (s *Regressions) Offering(ctx context.Context, changeID string, zones []change.ZoneRef) (map[zone.ID][]string, error) {
	nodes, err := s.problems.Nodes(ctx, "")
	if err != nil {
		return nil, err
	}
	offering := map[zone.ID][]string{}
	for _, z := range zones {
		var reported []problem.Regression
		for _, n := range nodes {
			reported = append(reported, n.Zones[string(z.ID)].Regressions...)
		}
		reported = append(reported, s.rollout.Bakes.Regressions()[z.ID]...)
		found, err := s.find(ctx, z.ID, reported)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			if !slices.ContainsFunc(f.suspects, func(e *timeline.Entry) bool { return e.ID == changeID }) {
				continue
			}
			causes := offering[z.ID]
			if f.Cause != "" {
				causes = append(causes, f.Cause)
			}
			offering[z.ID] = causes
		}
	}
	return offering, nil
}

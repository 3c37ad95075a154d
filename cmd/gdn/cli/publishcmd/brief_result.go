package publishcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone/kinds"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// This file prints the end of a brief output: the checks, and the result with its undo.

// A liveResult is a publication that has succeeded.
type liveResult struct {
	version uint64
	change  *client.Change  // nil if it did not go through the queue
	rollout *client.Rollout // nil if it had none, or the caller may not read it
}

// printLive prints the result. where counts the nodes that are known to serve it, and starts with a separator.
func (a *Publisher) printLive(res liveResult, where string) {
	a.printResult(res, fmt.Sprintf("v%d is live%s", res.version, where))
}

// printResult prints the checks, and then result with its undo.
func (a *Publisher) printResult(res liveResult, result string) {
	a.Printf("checked: %s\n", a.checkedText(res))
	if note := a.oldOriginNote(res); note != "" {
		a.Notef("note: %s\n", note)
	}
	for _, warning := range a.cautions(res) {
		a.Notef("warning: %s\n", warning)
	}
	rises, otherRises := res.rises()
	a.noteOtherRises(otherRises)
	if rises != "" {
		a.printRises(result, rises)
		a.printHowToUndo()
		return
	}
	if a.undoID != "" {
		result += "; to undo it: gdn undo " + shortid.Of(a.undoID)
	}
	a.Printf("✓ %s\n", result)
}

// onNodes is the second argument of printLive for a version that serving of all nodes have reported.
func onNodes(serving, all int) string {
	switch {
	case all == 0:
		return ", but no node is connected"
	case serving == 0:
		return ", and reaches the nodes at their next poll"
	case serving < all:
		return fmt.Sprintf(", on %d of %s so far", serving, cmdutil.Count(all, "node"))
	}
	return " on " + cmdutil.Count(all, "node")
}

// concludeChange prints the brief output of a live change.
func (a *Publisher) concludeChange(ctx context.Context, c *client.Client, ch *client.Change) {
	a.printEditsOf(ctx, c, ch)
	res := liveResult{version: ch.Version, change: ch}
	if ch.Method == client.MethodTrial && ch.Rollout != "" {
		ctx, cancel := context.WithTimeout(ctx, describeTimeout)
		defer cancel()
		res.rollout, _ = c.Rollout(ctx, ch.Rollout) // without it, the trial only counts for less
	}
	a.printLive(res, onNodes(ch.Serving, ch.Nodes))
	if ch.Absent != nil {
		a.Printf("  absent: %s\n", describe.Absence(ch.Absent))
	}
	if undoMissesHeldNode(ch) {
		a.Printf("  if a node stays on hold, run gdn node release on it\n")
	}
}

func (res liveResult) trial() *evidence.HealthAssessment {
	if res.rollout == nil {
		return new(evidence.HealthAssessment)
	}
	return trialOf(res.rollout)
}

func (res liveResult) method() string {
	switch {
	case res.rollout != nil && res.rollout.ConfirmWindow > 0:
		return client.MethodTrial
	case res.change != nil:
		return res.change.Method
	}
	return ""
}

// lastReplay returns the replay that preceded the publication, or else that of the plan, or nil.
func (a *Publisher) lastReplay(res liveResult) *evidence.Impact {
	if r := res.rollout; r != nil && r.Evidence != nil && r.Evidence.Impact != nil {
		return evidence.WithoutHosts(r.Evidence.Impact, func(zone, host string) bool { return !res.isAbout(zone, host) })
	}
	if a.reviewed == nil {
		return nil
	}
	return a.reviewed.Impact
}

// checkedText lists the evidence for the publication.
func (a *Publisher) checkedText(res liveResult) string {
	var parts []string
	switch {
	case a.reviewed != nil && a.reviewed.Impact != nil:
		parts = evidence.Examined(a.reviewed.Impact)
	case res.change != nil && res.change.Replay != "":
		parts = []string{res.change.Replay}
	}
	if requests := evidence.AffectedRequests(res.trial(), res.hasZone, res.hosts()); requests > 0 {
		parts = append(parts, "a trial with "+cmdutil.Count(int(requests), "request"))
	} else if res.method() == client.MethodTrial {
		parts = append(parts, "health probes in a trial")
	}
	text := strings.Join(parts, ", ")
	if a.reviewed != nil && a.reviewed.Impact != nil {
		if seen := evidence.RefusedStrangers(a.reviewed.Impact); seen != "" {
			text = strings.TrimPrefix(text+"; "+seen, "; ")
		}
	}
	if text == "" {
		text = "only that the configuration is valid"
	}
	if untried := res.untried(); untried != "" {
		text += "; not yet requested: " + safetext.Terminal(untried)
	}
	if a.Now && a.reviewed != nil && a.reviewed.LiveVersion == 0 {
		text += "; a first version gets no replay, no test of its origins or directories, and no trial"
	} else if a.reviewed != nil && wasNotReplayed(a.reviewed.Impact) {
		text += "; no node replayed it"
	}
	if a.reviewed != nil && len(harmOf(a.reviewed)) > 0 {
		text += "; accepted " + cmdutil.Count(len(harmOf(a.reviewed)), "effect")
	}
	if res.method() == client.MethodWatched && onlyWarns(res.change) {
		text += "; it had no trial, so nodes watch it and only warn"
	} else if res.method() == client.MethodWatched {
		text += "; nodes keep watching it"
	}
	return text
}

// untried names the writes and signed-in requests that the trial has not seen, or returns "".
func (res liveResult) untried() string {
	if res.change != nil && res.change.Untried != "" { // not every caller may read the rollout
		return res.change.Untried
	}
	return evidence.UntriedText(res.trial(), res.hasZone, res.hosts())
}

// wasNotReplayed reports whether there are nodes, but none has replayed the change. impact may be nil.
func wasNotReplayed(impact *evidence.Impact) bool {
	return impact != nil && impact.Nodes == 0 && len(impact.Missing) > 0
}

// unshownWarnings returns those warnings of a change that were not printed with its plan.
func (a *Publisher) unshownWarnings(ch *client.Change) []string {
	return slices.DeleteFunc(slices.Clone(ch.Warnings), func(text string) bool {
		return a.reviewed != nil && slices.ContainsFunc(a.reviewed.Warnings, func(w plan.Problem) bool { return w.String() == text })
	})
}

// cautions returns what the author should look into, each with the way to do so.
func (a *Publisher) cautions(res liveResult) (warnings []string) {
	if res.change != nil && !a.warningsShown {
		warnings = a.unshownWarnings(res.change)
	} else if impact := a.lastReplay(res); impact != nil { // the warnings of a plan lack these
		warnings = evidence.UntestedClosed(impact)
	}
	trial := res.trial()
	for _, f := range trial.Findings {
		if !res.isAbout(f.Zone, evidence.HostOf(f)) {
			continue
		}
		// A failed probe means that a host does not work, even if the change is not to blame.
		if f.Shared && f.Signal != evidence.ProbeFailed {
			continue
		}
		action := "gdn status shows the state of the nodes"
		if f.Zone != "" {
			action = "gdn events " + f.Zone + " lists the failed requests"
		}
		warnings = append(warnings, f.Message+"; "+action)
	}
	// An urgent undo returns to content that visitors have just used.
	restores := res.change != nil && res.change.Reverts != "" && res.change.Method == client.MethodDirect
	if a.reviewed != nil && a.reviewed.Impact != nil && !restores {
		for _, e := range evidence.Unobservable(a.reviewed.Impact) {
			warnings = append(warnings, e.Name+": requests are "+e.After+"; if they do not, turn on sticky sessions")
		}
		warnings = append(warnings, gapWarnings(a.reviewed, trial.Verdict == verdict.Healthy)...)
	}
	return warnings
}

// gapWarnings describes the edits that can interrupt traffic and that nothing has tested. tried means that
// a trial has seen enough traffic to call the change healthy.
func gapWarnings(p *client.Plan, tried bool) (warnings []string) {
	impact := p.Impact
	if couldReplay := p.LiveVersion != 0 && len(p.Zones) > 0; couldReplay && impact.Nodes == 0 && !tried {
		return []string{"no node has replayed this change; try it yourself, and see gdn status for the state of the nodes"}
	}
	for _, z := range p.Zones {
		name := z.Name.String()
		coverage := &evidence.ZoneCoverage{Zone: name}
		if at := slices.IndexFunc(impact.Zones, func(c evidence.ZoneCoverage) bool { return c.Zone == name }); at >= 0 {
			coverage = &impact.Zones[at]
		}
		if skipped := evidence.SkippedChecks(coverage); skipped != "" {
			warnings = append(warnings, fmt.Sprintf("%s; correct that, or drop the check with gdn check rm %s NAME --now", skipped, name))
		}
		// The options of a removed site do not matter. Replay has shown whether it had visitors.
		judgedAsAWhole := impact.Requests > 0 && onlyRemovesSites(z)
		if tried || judgedAsAWhole || !z.Disruptive || z.Action == plan.ActionAdd {
			continue
		}
		if impact.Requests > 0 && onlyAddsContent(z) {
			coverage = evidence.WithoutEdits(coverage)
		}
		if gap := zoneGap(impact, coverage, !onlyLimitsBodies(z)); gap != "" {
			warnings = append(warnings, gap)
		}
	}
	if more := len(warnings) - ProblemsAfterChange; more > 0 {
		warnings = append(warnings[:ProblemsAfterChange], fmt.Sprintf("and %d more; publish fewer zones at a time to see them", more))
	}
	return warnings
}

func onlyRemovesSites(z plan.ZoneChange) bool {
	isSite := func(c plan.ObjectChange) bool { return c.Kind == kinds.LoadBalancer.ID }
	remains := func(c plan.ObjectChange) bool { return c.After != nil }
	return slices.ContainsFunc(z.Objects, isSite) && !slices.ContainsFunc(z.Objects, remains)
}

// onlyLimitsBodies reports whether z only edits body limits. No check can test one, because it sends no body.
func onlyLimitsBodies(z plan.ZoneChange) bool {
	isOther := func(e zonediff.Edit) bool { return !slices.Contains(e.Path, "body_limit") }
	for _, c := range z.Objects {
		if c.Kind != kinds.LoadBalancer.ID {
			return false
		}
		edits, err := zonediff.BetweenObjects(zonediff.Object{Kind: c.Kind, Name: c.Name}, c.Before, c.After)
		if err != nil || slices.ContainsFunc(edits, isOther) {
			return false
		}
	}
	return len(z.Objects) > 0
}

// zoneGap returns why the edits of a zone were not tested and what to do about it, or "".
func zoneGap(impact *evidence.Impact, z *evidence.ZoneCoverage, checkCanHelp bool) string {
	declare := "try it yourself"
	if checkCanHelp {
		declare += fmt.Sprintf(", and declare what must keep working with gdn check add %s NAME URL --now", z.Zone)
	}
	switch untested := evidence.Untested(z); {
	case z.OptedOut:
		return fmt.Sprintf("%s was not checked; to check later changes, run gdn settings set %[1]s no_replay=off --now", z.Zone)
	case slices.Contains(impact.Unreplayed, z.Zone):
		return z.Zone + " was not checked in time; try it yourself, and publish fewer zones at a time"
	case untested != "" && impact.Requests > 0:
		return untested + "; " + declare
	case untested != "", z.Samples == 0 && z.Details == nil && z.Compared == 0:
		return z.Zone + " has no recent traffic to check this against; " + declare
	}
	return ""
}

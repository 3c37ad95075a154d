package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// trialZones lists the zones whose change replay cannot evaluate.
func trialZones(i *client.Impact) (zones []string) {
	for _, z := range i.Zones {
		if z.NeedsTrial {
			zones = append(zones, z.Zone)
		}
	}
	return zones
}

// impactBadge is good only if a replay of some traffic has evaluated the whole change.
func impactBadge(i *client.Impact) (tone, string) {
	harm := slices.DeleteFunc(slices.Clone(i.Effects), func(e client.ImpactEffect) bool { return !e.Harmful })
	isOtherHarm := func(e client.ImpactEffect) bool { return !isNewSignIn(e) }
	switch {
	case len(harm) > 0 && !slices.ContainsFunc(harm, isOtherHarm):
		return warning, "Restricts access"
	case i.Harmful:
		return bad, "Harm predicted"
	case slices.ContainsFunc(i.Effects, isPause):
		return warning, "Pauses a site"
	case i.Nodes == 0:
		return warning, "Not replayed"
	case evidence.Warnings(i.Effects) != nil:
		return warning, "Has warnings"
	case trialZones(i) != nil:
		return warning, "Needs a trial"
	case i.Requests+i.Queries == 0:
		return neutral, "No traffic seen"
	case len(evidence.Unchecked(i)) > 0:
		return warning, "Not fully checked"
	}
	return good, "No harm predicted"
}

func impactSummary(i *client.Impact) string {
	if i.Nodes == 0 {
		return "No node could replay this change."
	}
	text := "Replayed " + evidence.TrafficText(i.Requests, i.Queries) + " on " + number(i.Nodes) + " of " + count(i.Nodes+len(i.Missing), "node") + "."
	var compared uint64
	for _, z := range i.Zones {
		compared += z.Compared
	}
	if compared > 0 {
		text += " Compared the old and the new backend on " + count(compared, "URL") + "."
	}
	if zones := trialZones(i); zones != nil {
		text += " Only a trial can evaluate the change to " + some(zones) + "."
	}
	return text
}

func effectBadge(e client.ImpactEffect) (tone, string) {
	switch {
	case isNewSignIn(e):
		return warning, "Restricts access"
	case isPause(e):
		return warning, "Pause"
	case e.Harmful:
		return bad, "Harmful"
	case e.Kind == evidence.KindWarning:
		return warning, "Warning"
	}
	return neutral, "Harmless"
}

// effectText describes an effect with its size and its clients.
func effectText(e client.ImpactEffect) string {
	parts := []string{excerpt(Capitalize(e.Text()))}
	if e.Clients > 0 {
		parts = append(parts, count(e.Clients, "client"))
	}
	return strings.Join(parts, " · ")
}

// coverageGaps lists what a replay has not seen, and then the edits that it has checked.
func coverageGaps(i *client.Impact) (gaps []string) {
	var idle, optedOut []string
	for _, z := range i.Zones {
		if z.OptedOut {
			optedOut = append(optedOut, z.Zone)
		} else if z.Samples == 0 {
			idle = append(idle, z.Zone)
		}
	}
	gaps = slices.DeleteFunc(append(missingNodes(i.Missing),
		pick(idle != nil, "No traffic seen: "+some(idle), ""),
		pick(optedOut != nil, "Opted out of replay: "+some(optedOut), ""),
		pick(len(i.Unreplayed) > 0, "Not reached in time: "+some(i.Unreplayed), ""),
		pick(i.Skipped > 0, "Not replayed in time: "+count(i.Skipped, "sample"), ""),
		pick(i.OmittedEffects > 0, "Not shown: "+count(i.OmittedEffects, "effect"), ""),
	), func(s string) bool { return s == "" })
	return slices.Concat(gaps, evidence.Unchecked(i), evidence.Checked(i))
}

func missingNodes(missing []client.MissingNode) (lines []string) {
	byReason := map[string][]string{}
	for _, m := range missing {
		byReason[m.Reason] = append(byReason[m.Reason], m.Node)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		lines = append(lines, some(byReason[reason])+": "+reason)
	}
	return lines
}

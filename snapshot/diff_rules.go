package snapshot

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// sortRulesets puts the edited rulesets, which are adjacent, in the order in which their phases run.
func sortRulesets(objects []zonediff.Edits) {
	isRuleset := func(edits zonediff.Edits) bool { return edits[0].Object.Kind == zonediff.Ruleset }
	start := max(slices.IndexFunc(objects, isRuleset), 0)
	end := start
	for end < len(objects) && isRuleset(objects[end]) {
		end++
	}
	rank := func(edits zonediff.Edits) int { return slices.Index(zone.Phases(), zone.Phase(edits[0].Object.Name)) }
	slices.SortFunc(objects[start:end], func(a, b zonediff.Edits) int { return rank(a) - rank(b) })
}

// rules adds one line that counts the edits of a phase.
func (d *zoneDiff) rules(edits zonediff.Edits) {
	mark, gone, came := false, 0, 0
	for _, e := range edits {
		if r, existed := e.Before.(zone.Rule); existed && !e.Moved {
			gone++
			mark = mark || disruptive(kindRules, string(r.Action), removed)
		}
		if r, exists := e.After.(zone.Rule); exists && !e.Moved {
			came++
			mark = mark || disruptive(kindRules, string(r.Action), added)
		}
	}
	before, after := zonediff.Both[[]zone.Rule](edits[0])
	reordered := runInAnotherOrder(render(before), render(after))
	for _, r := range after {
		mark = mark || (reordered && disruptive(kindRules, string(r.Action), changed))
	}
	noun := "rules"
	if len(after) == 1 {
		noun = "rule"
	}
	text := fmt.Sprintf("%d %s in the %s phase", len(after), noun, edits[0].Object.Name)
	if len(before) != len(after) {
		text = fmt.Sprintf("%d → %s", len(before), text)
	}
	if edited := min(gone, came); edited > 0 {
		text += fmt.Sprintf(", %d changed", edited)
	} else if reordered {
		text += ", reordered"
	}
	d.add(kindRules, mark, text)
}

func render(rules []zone.Rule) []string {
	lines := make([]string, len(rules))
	for i := range rules {
		lines[i] = rules[i].Render()
	}
	return lines
}

// runInAnotherOrder reports whether the rules common to a and b are in a different order. That needs no
// move: without the first rule of "allow, block, allow", the block comes first.
func runInAnotherOrder(a, b []string) bool {
	common := func(lines, others []string) []string {
		have := map[string]int{}
		for _, l := range others {
			have[l]++
		}
		var out []string
		for _, l := range lines {
			if have[l] > 0 {
				have[l]--
				out = append(out, l)
			}
		}
		return out
	}
	return !slices.Equal(common(a, b), common(b, a))
}

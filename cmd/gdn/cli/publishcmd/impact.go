package publishcmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// coverageText summarises what a replay has seen.
func coverageText(i *evidence.Impact) string {
	traffic := "no traffic seen"
	if i.Nodes == 0 {
		traffic = "nothing was replayed"
	} else if i.Requests+i.Queries > 0 {
		traffic = evidence.TrafficText(i.Requests, i.Queries)
	}
	return fmt.Sprintf("%d of %s, %s", i.Nodes, cmdutil.Count(i.Nodes+len(i.Missing), "node"), traffic)
}

func impactHeading(i *evidence.Impact) string {
	return fmt.Sprintf("\nImpact on recent traffic (%s)\n", coverageText(i))
}

// impactText formats the effects and the coverage of a replay.
func impactText(i *evidence.Impact) string { return impactWith(i, evidence.Checked(i)) }

// impactWith is like impactText, but the caller supplies the lines that list complete checks.
func impactWith(i *evidence.Impact, checked []string) string {
	isWarning := func(e evidence.ImpactEffect) bool { return e.Kind == evidence.KindWarning }
	text := impactHeading(i)
	text += effectLines(slices.DeleteFunc(slices.Clone(i.Effects), isWarning))
	for _, note := range impactNotes(i, checked) {
		text += "    " + safetext.Terminal(note) + "\n"
	}
	for _, warning := range evidence.Warnings(i.Effects) {
		text += "warning: " + safetext.Terminal(warning) + "\n"
	}
	return text
}

// effectLines formats effects. A harmful one has a second line with its details and its ID.
func effectLines(effects []evidence.ImpactEffect) string {
	var b strings.Builder
	width := 0
	for _, e := range effects {
		width = max(width, utf8.RuneCountInString(safetext.Terminal(e.Name)))
	}
	for _, e := range effects {
		mark, details := " ", []string(nil)
		if e.Clients > 0 {
			details = append(details, cmdutil.Count(int(e.Clients), "client"))
		}
		if e.Example != "" {
			details = append(details, "e.g. "+e.Example)
		}
		if e.Harmful {
			mark = "!"
		}
		line := fmt.Sprintf("  %s %-*s   %s", mark, width, safetext.Terminal(e.Name), safetext.Terminal(e.Text()))
		if e.Accept != "" {
			line, details = line+"\n"+strings.Repeat(" ", 4+width), append(details, "ID "+e.Accept)
		}
		if b.WriteString(line); details != nil {
			b.WriteString("   " + safetext.Terminal(strings.Join(details, ", ")))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func impactNotes(i *evidence.Impact, checked []string) (notes []string) {
	gaps := evidence.Unchecked(i)
	switch {
	case len(i.Effects) > 0 || i.Requests+i.Queries == 0:
	case len(gaps) > 0:
		notes = append(notes, "no effect found, but not everything was checked:")
	default:
		notes = append(notes, "no effect found")
	}
	notes = slices.Concat(notes, firstLines(gaps), firstLines(checked))
	if i.Nodes == 0 {
		notes = append(notes, "no node can replay this change")
	}
	if i.OmittedEffects > 0 {
		notes = append(notes, "not shown: "+cmdutil.Count(i.OmittedEffects, "effect"))
	}
	if i.Skipped > 0 {
		notes = append(notes, "not replayed in time: "+cmdutil.Count(int(i.Skipped), "sample"))
	}
	zones := map[string][]string{}
	if len(i.Unreplayed) > 0 {
		zones["not reached in time"] = i.Unreplayed
	}
	for _, z := range i.Zones {
		if z.OptedOut {
			zones["not sampled (no_replay is on)"] = append(zones["not sampled (no_replay is on)"], z.Zone)
		} else if z.Samples == 0 {
			zones["no recent traffic"] = append(zones["no recent traffic"], z.Zone)
		}
		if z.Compared > 0 && z.Details == nil { // otherwise the coverage of each host has it
			notes = append(notes, fmt.Sprintf("%s: compared the old and the new backend on %s", z.Zone, cmdutil.Count(int(z.Compared), "URL")))
		}
		if z.NeedsTrial {
			const remark = "replay cannot judge all of this change, so the safe path also watches live traffic"
			zones[remark] = append(zones[remark], z.Zone)
		}
	}
	return slices.Concat(notes, groupedLines(zones), MissingLines(i.Missing))
}

// firstLines shortens a list of coverage.
func firstLines(lines []string) []string {
	const shown = 10
	if len(lines) <= shown {
		return lines
	}
	return append(lines[:shown:shown], fmt.Sprintf("and %d more; --json lists them", len(lines)-shown))
}

// groupedLines returns one line for each remark, with the first names to which it applies.
func groupedLines(names map[string][]string) (lines []string) {
	const shown = 5
	for _, remark := range slices.Sorted(maps.Keys(names)) {
		lines = append(lines, plural.FirstNames(names[remark], shown)+": "+remark)
	}
	return lines
}

func MissingLines(missing []evidence.MissingNode) []string {
	nodes := map[string][]string{}
	for _, m := range missing {
		nodes[m.Reason] = append(nodes[m.Reason], m.Node)
	}
	return groupedLines(nodes)
}

// stoppedByReplay reports whether replay predicted harm that was not accepted.
func stoppedByReplay(r *client.Rollout) bool {
	e := r.Evidence
	return e != nil && e.Impact != nil && e.Impact.Harmful && !e.ImpactAccepted
}

// heldForEvidence reports whether only the pooled verdict keeps the trial open. r may be nil.
func heldForEvidence(r *client.Rollout) bool {
	if r == nil || !r.OnTrial || len(r.WaitingFor) > 0 || r.Evidence == nil || r.Evidence.Trial == nil {
		return false
	}
	return r.Evidence.Trial.Waiting || r.RevertsInconclusive() && r.Evidence.Trial.Verdict == verdict.Inconclusive
}

// evidenceLines summarises the results of replay, trial and bake.
func evidenceLines(r *client.Rollout) (lines []string) {
	e := r.Evidence
	if e == nil {
		return nil
	}
	if i := e.Impact; i != nil && i.Nodes > 0 {
		result := "no harm predicted"
		if stoppedByReplay(r) {
			result = "harm predicted"
		} else if i.Harmful {
			result = "predicted harm accepted"
		}
		lines = append(lines, fmt.Sprintf("replay     %s (%s)", result, coverageText(i)))
		if gaps := evidence.UncheckedSummary(i); gaps != "" {
			lines = append(lines, "           "+gaps)
		}
	}
	if t := e.Trial; t != nil {
		line := "verdict    " + string(t.Verdict)
		if !strings.Contains(r.Reason, t.Summary) {
			line += ": " + t.Summary
		}
		if heldForEvidence(r) {
			line += "; waiting for more evidence"
		}
		lines = append(lines, line)
		for _, missing := range MissingLines(t.Missing) {
			lines = append(lines, "           "+missing)
		}
	}
	if e.Bake != nil {
		for _, line := range bakeLines(e.Bake) {
			lines = append(lines, "bake       "+line)
		}
	}
	return lines
}

func bakeLines(b *evidence.BakeStatus) (lines []string) {
	switch {
	case b.State == evidence.BakeWatching && !b.WarnsAfter.IsZero():
		lines = append(lines, "watching until "+cmdutil.Moment(b.Until)+"; harm after "+cmdutil.Moment(b.WarnsAfter)+" only causes a warning")
	case b.State == evidence.BakeWatching:
		lines = append(lines, "watching until "+cmdutil.Moment(b.Until))
	case (b.State == evidence.BakePassed || b.State == evidence.BakeIncomplete) && b.Health != nil:
		// A bake passes if it has no reason to roll back, which is less than a healthy verdict.
		lines = append(lines, fmt.Sprintf("%s, with the verdict %s: %s", b.State, b.Health.Verdict, b.Health.Summary))
	case b.State == evidence.BakeStopped:
		lines = append(lines, "stopped early because of later publications")
	}
	remarks := map[string][]string{}
	for _, r := range b.Rollbacks {
		result := fmt.Sprintf("rolled back by v%d", r.Version)
		if !r.Done {
			result = strings.TrimSuffix("rollback pending ("+r.Error+")", " ()")
		} else if r.Error != "" {
			result = "rollback refused (" + r.Error + ")"
		} else if r.Version == 0 {
			result = "harmed, but replaced by a later publication"
		}
		remarks[result+": "+r.Reason] = r.Zones
		for _, name := range r.Zones {
			if note := r.Protections[name]; note != "" && r.Error == "" { // an error says the same
				remarks[note] = append(remarks[note], name)
			}
		}
	}
	for _, w := range b.Warnings {
		remark := "warns: " + w.Message
		remarks[remark] = append(remarks[remark], w.Zone)
	}
	if b.Republished != nil {
		remarks["replaced by a later publication, no longer watched"] = b.Republished
	}
	if lines = append(lines, groupedLines(remarks)...); b.Health != nil && b.State != evidence.BakeStopped {
		lines = append(lines, MissingLines(b.Health.Missing)...)
	}
	return lines
}

// printWentLive prints the result of a successful rollout, and notes the evidence for it.
func (a *Publisher) printWentLive(r *client.Rollout) {
	result := fmt.Sprintf("%s v%d — generation %d", r.State, r.Version, r.Generation)
	if rises := evidence.RiseText(trialOf(r), nil); rises != "" {
		a.printRises(result, rises)
	} else {
		a.Printf("✓ %s\n", result)
	}
	if !a.StderrIsTerminal { // the progress table has shown it
		for _, line := range evidenceLines(r) {
			a.Notef("  %s\n", safetext.Terminal(line))
		}
	}
}

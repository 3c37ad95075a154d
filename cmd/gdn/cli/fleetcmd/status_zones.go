package fleetcmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

// maxStatusZones limits the zones that a status lists.
const maxStatusZones = 20

// isSettled reports whether a zone is live, and nothing is known against it.
func isSettled(z client.ZoneState) bool {
	isQuiet := z.Progress == nil && z.RuntimeProblems == 0 && len(describe.Findings(z, nil)) == 0
	return z.State == "live" && isQuiet && z.Bake == nil
}

// printZoneStates prints a line for each zone. Of a long list, it prints only the first that are not
// settled, and counts the rest.
func (a *Commands) printZoneStates(s *client.ZoneStates, withReasons bool) {
	if len(s.Items) == 0 {
		return
	}
	shown := s.Items
	if len(shown) > maxStatusZones {
		shown = slices.DeleteFunc(slices.Clone(shown), isSettled)
		shown = shown[:min(len(shown), maxStatusZones)]
	}
	width, rest := 0, maps.Clone(s.Counts)
	for _, z := range shown {
		width = max(width, len(publishcmd.ZoneLabel(z)))
		if rest[z.State] > 0 {
			rest[z.State]--
		}
	}
	a.Printf("\n")
	for _, z := range shown {
		a.printZoneState(z, width, withReasons)
	}
	var counts []string
	total := 0
	for _, state := range slices.Sorted(maps.Keys(rest)) {
		if n := rest[state]; n > 0 {
			counts, total = append(counts, fmt.Sprint(n, " ", publishcmd.StateText(state))), total+n
		}
	}
	noun := "other zone"
	if len(shown) == 0 {
		noun = "zone"
	}
	if total > 0 {
		a.Printf("%s: %s; gdn zone list shows each with its health\n", cmdutil.Count(total, noun), strings.Join(counts, ", "))
	}
}

// printZoneState pads the zone's name to width. It leaves out the reasons that need attention, which
// are printed first.
func (a *Commands) printZoneState(z client.ZoneState, width int, withReasons bool) {
	name := fmt.Sprintf("%-*s", width, publishcmd.ZoneLabel(z))
	a.Printf("%-12s %s  health: %-7s  delegation: %s\n", publishcmd.StateText(z.State), name, z.Health.State, publishcmd.StateText(z.Delegation.State))
	if p := z.Progress; p != nil {
		a.Printf("  %s\n", safetext.Visible(describe.ZoneProgress(z)))
		if p.Change != "" {
			a.Printf("  follow it with gdn change wait %s\n", shortid.Of(p.Change))
		}
	}
	if z.Bake != nil {
		a.Printf("  bake: %s\n", describe.Bake(z.Bake, publishcmd.UntilMoment))
	}
	if h := z.Health; withReasons && h.Reason != "" && h.State != "failing" {
		a.Printf("  health: %s\n", h.Reason)
	}
	if d := z.Delegation; withReasons && d.Reason != "" && d.State != "partly_delegated" {
		a.Printf("  delegation: %s\n", d.Reason)
	}
}

package publishcmd

import (
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone/affected"
)

// A result is about the hosts that its change can affect. A trial covers a whole version, which can have
// colleagues' changes, and a zone has problems of other sites. Those get at most two lines.

// hosts returns the hosts that the change can affect.
func (res liveResult) hosts() affected.Hosts {
	if res.change == nil {
		return affected.Hosts{}
	}
	return affected.FromList(res.change.AffectedHosts)
}

func (res liveResult) hasZone(name string) bool {
	return res.change == nil || slices.Contains(res.change.Zones, name)
}

// isAbout reports whether the change can affect a host of a zone. An empty zone stands for a whole node.
func (res liveResult) isAbout(zone, host string) bool {
	return zone == "" || (res.hasZone(zone) && !res.hosts().Spares(host))
}

// sharesVersion reports whether the trial has covered a host that only another change affects.
func (res liveResult) sharesVersion() bool {
	isColleagues := func(h evidence.HostRequests) bool { return !res.isAbout(h.Zone, h.Host) }
	return !res.hosts().Any() || slices.ContainsFunc(res.trial().Affected, isColleagues)
}

// rises describes the failures that rose during the trial, on the hosts of the change and on others.
func (res liveResult) rises() (own, others string) {
	if ch := res.change; ch != nil && ch.FailuresRose+ch.OthersFailed != "" {
		return ch.FailuresRose, ch.OthersFailed
	}
	return evidence.RisesFor(res.trial(), res.hasZone, res.hosts())
}

// noteOtherRises prints the failures that rose on other hosts or paths. They call for no undo.
func (a *Publisher) noteOtherRises(rises string) {
	if rises != "" {
		a.Notef("note: requests that this change does not affect failed more often during the trial: %s\n", safetext.Terminal(rises))
	}
}

// withoutOtherSites removes from list what concerns only the hosts that a change cannot affect, and returns
// a line that counts the removed problems, or "".
func withoutOtherSites(list *client.RuntimeProblems, ch *client.Change) string {
	hosts := affected.FromList(ch.AffectedHosts)
	list.Overlaps = slices.DeleteFunc(list.Overlaps, func(o client.ReleaseOverlap) bool { return hosts.Spares(o.Host) })
	var own []client.RuntimeProblem
	var sites []string
	others := 0
	for _, p := range list.Items {
		// An alias is a record, so an edit can break it without affecting any site.
		isOfSites := len(p.Hosts) > 0 && p.Kind != string(problem.Alias)
		switch {
		case !isOfSites, slices.ContainsFunc(p.Hosts, hosts.Has):
			own = append(own, p)
		case ch.OthersFailed != "" && p.Since.After(ch.CreatedAt): // it has had its line
		default:
			others++
			sites = append(sites, p.Hosts...)
		}
	}
	list.Items = own
	if others == 0 {
		return ""
	}
	slices.Sort(sites)
	return cmdutil.Count(others, "problem") + " of other sites (" + plural.FirstNames(slices.Compact(sites), WaitNames) + "); gdn status has the details"
}

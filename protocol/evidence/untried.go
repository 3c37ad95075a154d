package evidence

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone/affected"
)

// Nodes cannot repeat a write or a signed-in request, so only visitors test those. But any ten requests
// end a trial. Say that a site has three reads a second and one upload an hour: its move is confirmed
// before the first upload, and the result then says "not yet requested: PUT /uploads". That changes no
// verdict.

// UnrepeatableName returns the name under which a result lists a kind of request, or "" if nodes can
// repeat that kind.
func UnrepeatableName(group, variant string) string {
	credentials, _, _ := strings.Cut(variant, " ")
	switch {
	case isWrite(group):
		return group
	case credentials == "cookie", credentials == "token":
		return "signed-in " + group
	}
	return ""
}

// untried returns the kinds that nodes cannot repeat, that used to succeed, and that have had no request
// since the change.
func (s *pooled) untried() []string {
	if s.After.Requests > 0 && !s.isAffected() { // as with a rule that matches none of the host's requests
		return nil
	}
	names := slices.Clone(s.Unrepeatable)
	tried := map[string]bool{}
	for _, g := range s.groups {
		name := UnrepeatableName(g.name, g.variant)
		if name == "" {
			continue
		}
		tried[name] = tried[name] || g.after.Requests > 0
		if usedToSucceed := g.before.Requests > g.before.failures(); usedToSucceed { // older nodes report only groups
			names = append(names, name)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return tried[name] })
	return FirstUnrepeatable(names)
}

// FirstUnrepeatable sorts and limits the results of UnrepeatableName. Writes come first, because methods
// are in upper case.
func FirstUnrepeatable(names []string) []string {
	slices.Sort(names)
	return limit(slices.Compact(names), MaxGroups)
}

// UntriedText names the first writes and signed-in requests that a trial has not seen on the selected zones
// and hosts, or returns "". a may be nil.
func UntriedText(a *HealthAssessment, selects func(zone string) bool, hosts affected.Hosts) string {
	if a == nil {
		return ""
	}
	var writes, reads []string
	for _, h := range a.Affected {
		// A rule can affect every host, but is unlikely to be meant for one that has had no request.
		isIdleBystander := !hosts.Limited && h.Requests == 0
		if !selects(h.Zone) || hosts.Spares(h.Host) || isIdleBystander {
			continue
		}
		for _, kind := range h.Untried {
			name := kind
			if len(hosts.List()) != 1 {
				name += " on " + h.Host
			}
			if isWrite(kind) {
				writes = append(writes, name)
			} else {
				reads = append(reads, name)
			}
		}
	}
	const shown = 3
	return plural.FirstNames(slices.Concat(writes, reads), shown)
}

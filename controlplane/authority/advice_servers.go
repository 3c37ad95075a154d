package authority

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// This file has the advice about name servers that resolvers would use, and that cannot serve the zone.

// onlyInZone reports whether there are servers, and the parent zone names none of them.
func (st *Status) onlyInZone(servers []string) bool {
	delegated := st.parentServers()
	return servers != nil && !slices.ContainsFunc(servers, func(name string) bool { return slices.Contains(delegated, name) })
}

func (st *Status) parentServers() []string {
	return st.Progress.Delegation.Names(func(s zonedns.Server) bool { return !s.OnlyInZone })
}

func isLame(s zonedns.Server) bool { return s.Finding == zonedns.Lame }

func (st *Status) lame() []string { return st.Progress.Delegation.Names(isLame) }

// nsRecordAdvice describes servers that only the zone's own NS records name.
func (st *Status) nsRecordAdvice(servers []string) Advice {
	const cause = "The zone's NS records also send resolvers to %s. "
	names := strings.Join(servers, ", ")
	delegated := slices.DeleteFunc(st.parentServers(), func(name string) bool { return slices.Contains(st.lame(), name) })
	servedByNodes := st.Progress.Delegation.Any(func(s zonedns.Server) bool { return s.Own() && !s.OnlyInZone })
	if !servedByNodes {
		return CorrectNSRecords.saying(cause+"At the other provider, set them to %s.", names, strings.Join(delegated, ", "))
	}
	set := command{
		text:  "Run gdn record set " + st.Name.String() + " @ NS " + strings.Join(delegated, ". ") + ". --now",
		plain: "Set them to " + strings.Join(delegated, ", ") + ", and publish that",
	}
	return CorrectNSRecords.saying(cause+"%s.", names, set)
}

// staleNSAdvice precedes the advice to delegate the zone to the nodes.
func (st *Status) staleNSAdvice() Advice {
	return CorrectNSRecords.saying("The zone's NS records name %s, where no node or secondary serves it. "+
		"Set them to the name servers that %s shows, and publish that. Do not change the registrar's yet.",
		strings.Join(st.Progress.Delegation.StaleNS, ", "), st.nameServerList())
}

// lameAdvice describes servers that were seen not to serve the zone.
func (st *Status) lameAdvice() Advice {
	if lame := st.lame(); st.onlyInZone(lame) {
		return st.nsRecordAdvice(lame)
	}
	return RepairNameServers.saying("The next step waits for every name server, but %s. "+
		"Repair each such server, or remove it at the registrar and from the zone's NS records.", st.Progress.Delegation.Describe(isLame))
}

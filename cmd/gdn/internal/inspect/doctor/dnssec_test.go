package doctor_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/doctor"
)

func TestZoneThatTheNodesSign(t *testing.T) {
	withSite(t, func(s *site) {
		s.gdn("dnssec enable example.com")
		s.dns.add(ds)
		s.want(s.doctor(www), "dnssec", doctor.Failed, "match none of the zone's keys")

		s.dns.useProvider(pointsToNode, ds, dnskey)
		s.paste(s.want(s.doctor(www), "dnssec", doctor.Failed, "a key that the nodes do not publish"))
		s.want(s.doctor(www), "dnssec", doctor.Warning, "do not delegate the zone to them yet")
	})
}

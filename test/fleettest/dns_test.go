package fleettest_test

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestNodesReportTheirAddresses(t *testing.T) {
	simulate(t, func(t *testing.T) {
		started := 0
		f := startFleet(t, 3, rig.WithNodes(func(c *edgehost.EdgeConfig) {
			if started++; started == 1 {
				c.ServiceAddresses = []netip.Addr{netip.MustParseAddr("192.0.2.53")}
			} else if started == 2 {
				c.DNSAddr = edgehost.Off
			}
		}))
		f.edit("one", f.Origin("page"))
		f.Publish()
		testwait.Eventually(t, "the status to name the node", func() error {
			s, err := f.API.Config(t.Context())
			if err == nil && !strings.Contains(fmt.Sprint(s.NotServed), "node edge-3 cannot answer") {
				err = fmt.Errorf("got %+v", s.NotServed)
			}
			return err
		})
	})
}

func TestAliasThatFailsForOneFamilyIsCounted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const address = "127.0.0.1:53"
		f := startFleet(t, 3, rig.WithNodes(func(c *edgehost.EdgeConfig) {
			c.AliasResolvers = []netip.AddrPort{netip.MustParseAddrPort(address)}
		}))
		listener, err := f.Local.Listen(address)
		f.Must(listener, err)
		resolver := &dns.Server{Listener: listener, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
			reply, q := new(dns.Msg).SetReply(query), query.Question[0]
			switch {
			case q.Qtype == dns.TypeA:
				reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass}, A: net.IPv4(192, 0, 2, 1)}}
			case strings.HasPrefix(q.Name, "failing"):
				reply.Rcode = dns.RcodeServerFailure
			default:
				reply.Rcode = dns.RcodeNameError
			}
			_ = w.WriteMsg(reply)
		})}
		go func() { _ = resolver.ActivateAndServe() }()
		defer resolver.Shutdown()
		f.edit("one", f.Origin("page"))
		f.Publish()
		f.serves("one", "page")
		for _, name := range []string{"failing", "ipv4-only"} {
			f.Must(f.API.AddRecord(t.Context(), "example.com", client.RecordEdit{Name: name, Type: "ALIAS", Content: name + ".example.net."}))
		}
		f.Publish()
		f.eventually("one unresolved alias", f.Nodes, func(n *rig.Node) error {
			return hasLines(n.Admin("/metrics"), "guardyn_edge_aliases_unresolved 1", "guardyn_edge_alias_targets_failing 1")
		})
	})
}

package fleettest_test

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// startAliasFleet publishes shop.example.com as an alias of lb.example.net, which another provider serves.
func startAliasFleet(t *testing.T) fleet {
	const address = "127.0.0.1:53"
	f := startFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) {
		c.AliasResolvers = []netip.AddrPort{netip.MustParseAddrPort(address)}
	}))
	listener, err := f.Local.Listen(address)
	f.Must(listener, err)
	resolver := &dns.Server{Listener: listener, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		if q := query.Question[0]; q.Qtype == dns.TypeA {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass, Ttl: 300}, A: net.IPv4(192, 0, 2, 7)}}
		}
		_ = w.WriteMsg(reply)
	})}
	go func() { _ = resolver.ActivateAndServe() }()
	t.Cleanup(func() { _ = resolver.Shutdown() })
	f.Edit("shop ALIAS lb.example.net.")
	f.Publish()
	return f
}

func TestNewZoneThatBreaksAnAliasNeedsConsent(t *testing.T) {
	for name, proceed := range map[string]func(f fleet, add, accept string){
		"narrower zone": func(f fleet, add, _ string) {
			f.succeeds(add + " --zone app.example.net")
			f.answers("shop.example.com", dns.TypeA, "192.0.2.7")
		},
		"copied records": func(f fleet, add, _ string) {
			f.succeeds("zone create example.net")
			f.succeeds("record add example.net lb A 192.0.2.8 --publish")
			f.succeeds(add)
			f.answers("shop.example.com", dns.TypeA, "192.0.2.8")
		},
		"the target itself": func(f fleet, add, _ string) {
			f.isRefused(strings.Replace(add, "app.", "lb.", 1), "proxies lb.example.net")
		},
		"accepted under traffic": func(f fleet, add, accept string) {
			resolvers := updater{pipeline: &pipeline{f: f, zone: rig.Zone}}
			resolvers.queryFromManyResolvers("shop")
			f.isRefused(add, accept)
			f.succeeds(add + accept)
			resolvers.queryFromManyResolvers("shop")
			f.answers("shop.example.com", dns.TypeA)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startAliasFleet(t)
				add := "site add app.example.net --no-tls --now --origin " + f.Origin("page")
				accept := f.isRefused(add, "shop.example.com", "lb.example.net", "--zone")
				f.answers("shop.example.com", dns.TypeA, "192.0.2.7")
				proceed(f, add, accept)
			})
		})
	}
}

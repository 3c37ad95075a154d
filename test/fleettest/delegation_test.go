package fleettest_test

import (
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testdns"
)

// startProvider serves an unsigned copy of rig.Zone whose SOA equals that of the first version. It
// returns the server's name.
func (f *signingFleet) startProvider() string {
	const name, address = "ns.provider.test.", "198.51.100.53"
	zone := new(testdns.Records)
	zone.Set(rig.Zone, 2, dns.TypeSOA, "ns.example.com. hostmaster.example.com. 1 3600 600 86400 2")
	f.serveDNS(address, zone)
	f.registry.Set(name, 2, dns.TypeA, address)
	return name
}

// startPollingSecondary repeats the first node's answers. While stalled is set, it repeats old ones.
func (f *signingFleet) startPollingSecondary() (name string, stalled *atomic.Bool) {
	name, stalled = "ns.secondary.test.", new(atomic.Bool)
	var held sync.Map
	f.serveDNS("198.51.100.2", dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		q := query.Question[0]
		if !stalled.Load() && q.Qclass == dns.ClassINET {
			ctx := network.NewContext(f.t.Context(), f.Local)
			if m, err := network.ExchangeDNS(ctx, "tcp", "127.0.2.1:53", query); err == nil {
				held.Store(q, m.Answer)
			}
		}
		reply := new(dns.Msg).SetReply(query)
		if answer, ok := held.Load(q); ok {
			reply.Authoritative, reply.Answer = true, answer.([]dns.RR)
		}
		_ = w.WriteMsg(reply)
	}))
	f.registry.Set(name, 2, dns.TypeA, "198.51.100.2")
	f.Must(f.API.AddTSIGKey(f.t.Context(), rig.Zone, client.NewTSIGKey{Name: "polling", Allow: []string{"transfer"}}))
	return name, stalled
}

func (f *signingFleet) wantDelegation(state zonedns.DelegationState, reason string) {
	f.t.Helper()
	time.Sleep(5 * time.Second) // until the last check is no longer reused
	d, err := f.API.CheckDelegation(f.t.Context(), rig.Zone)
	f.Must(d, err)
	if d.State != string(state) || !strings.Contains(d.Reason, reason) {
		f.t.Fatalf("got %+v, want %s because %q", d, state, reason)
	}
}

// stays checks that the zone is still in a phase after longer than its waits for caches take.
func (f *signingFleet) stays(phase zonedns.Phase, action, says string) *client.DNSSEC {
	f.t.Helper()
	time.Sleep(15 * time.Second)
	synctest.Wait()
	d, err := f.API.DNSSEC(f.t.Context(), rig.Zone)
	f.Must(d, err)
	if d.Phase != phase.String() || d.Action != action || !strings.Contains(d.Next, says) {
		f.t.Fatalf("got %+v, want %s with %s and %q", d, phase, action, says)
	}
	return d
}

func (f *signingFleet) wantNoDSOffer(d *client.DNSSEC) {
	f.t.Helper()
	reply, err := f.Nodes[0].Lookup(rig.Zone, dns.TypeCDS)
	f.Must(reply, err)
	if d.DS != "" || len(reply.Answer) > 0 {
		f.t.Fatalf("the zone offers the DS %q and the CDS %v", d.DS, reply.Answer)
	}
}

func TestDelegationIsObserved(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 2)
		provider := f.startProvider()
		f.delegate(2, provider)
		f.wantDelegation(zonedns.NotDelegated, "another copy of the zone is served by ns.provider.test")
		f.delegate(2, provider, nodeServer)
		f.wantDelegation(zonedns.PartlyDelegated, "the current data is served by ns1.platform.test")
		f.delegate(2, nodeServer)
		f.registry.Set(nodeServer, 2, dns.TypeA, "127.0.2.1", "127.0.2.2")

		// Neither a staged trial, nor its revert, makes a node look stale.
		cli := fleet{Fleet: f.Fleet, t: t}
		f.Edit(shortSOA, "www 2 A 192.0.2.2")
		cli.gdn(0, "apply", "--coordinated", "--confirm-window", "10m", "--soak", "2m", "--stages", "1,100%", "--accept-disruption")
		f.wantDelegation(zonedns.Delegated, "ns1.platform.test")
		cli.gdn(0, "rollout", "revert")
		f.wantDelegation(zonedns.Delegated, "ns1.platform.test")

		f.Disconnect("edge-2")
		f.wantDelegation(zonedns.PartlyDelegated, "did not respond")

		// Only operators learn the nodes' private addresses.
		scoped, _ := cli.gdn(0, "token", "create", "viewer", "--zone", rig.Zone, "--allow", "read")
		_, secret, _ := strings.Cut(scoped, "GUARDYN_TOKEN=")
		viewer, err := client.New(f.URL, strings.Fields(secret)[0], f.HTTP)
		f.Must(viewer, err)
		for c, shown := range map[*client.Client]bool{f.API: true, viewer: false} {
			e, err := c.ZoneEndpoints(t.Context(), rig.Zone)
			f.Must(e, err)
			if text := fmt.Sprint(e.Delegation); strings.Contains(text, "127.0.2.1") != shown {
				t.Errorf("got %s, want the address shown: %t", text, shown)
			}
		}
	})
}

func TestDSWaitsForTheDelegation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1)
		provider := f.startProvider()
		f.delegate(12, provider)
		f.Must(f.API.EnableDNSSEC(t.Context(), rig.Zone, client.EnableDNSSEC{}))
		f.wantNoDSOffer(f.stays(zonedns.Publishing, "change_name_servers", "ns.provider.test"))
		_, err := f.API.VouchDNSSEC(t.Context(), rig.Zone)
		wantRefusal(t, err, "dnssec_keys_missing")

		f.delegate(2, nodeServer)
		f.wantNoDSOffer(f.stays(zonedns.Publishing, "wait", "earlier delegation"))
		f.reaches(rig.Zone, zonedns.AwaitingDS)

		f.delegate(2, nodeServer, provider)
		f.wantNoDSOffer(f.stays(zonedns.Publishing, "change_name_servers", "ns.provider.test"))
	})
}

func TestRolloverWaitsForASecondaryThatPolls(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1)
		secondary, stalled := f.startPollingSecondary()
		f.delegate(2, nodeServer, secondary)
		f.wantDelegation(zonedns.Delegated, "ns.secondary.test")
		f.setDS(f.sign(rig.Zone).DS)
		f.reaches(rig.Zone, zonedns.Secure)

		stalled.Store(true)
		f.Must(f.API.RollDNSSEC(t.Context(), rig.Zone))
		f.stays(zonedns.Introducing, "wait", "ns.secondary.test")

		// The rollover ends without the secondary, which then returns with the retired key.
		f.delegate(2, nodeServer)
		f.setDS(f.reaches(rig.Zone, zonedns.SwitchingDS).DS)
		f.reaches(rig.Zone, zonedns.Secure)
		f.delegate(2, nodeServer, secondary)
		f.wantProblem("name_server_bogus")
		stalled.Store(false)
		f.stays(zonedns.Secure, "", "Nothing to do")
	})
}

func TestOperatorVouchesForOnePhase(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1)
		cli := fleet{Fleet: f.Fleet, t: t}
		private := netip.MustParseAddr("10.0.0.53")
		f.serveDNS(private.String(), dns.HandlerFunc(func(dns.ResponseWriter, *dns.Msg) { t.Error("a private address was queried") }))
		f.registry.Set(nodeServer, 2, dns.TypeA, private.String())
		cli.gdn(0, "change", "freeze", "-m", "incident")
		cli.gdn(0, "dnssec", "enable", rig.Zone)
		f.wantNoDSOffer(f.stays(zonedns.Publishing, "vouch", "has a private address"))
		cli.gdn(0, "dnssec", "vouch", rig.Zone)
		f.setDS(f.reaches(rig.Zone, zonedns.AwaitingDS).DS)
		f.stays(zonedns.Secure, "", "not every name server was checked")
		cli.rejects([]string{"dnssec", "vouch", rig.Zone}, "does not wait for name servers")
		cli.gdn(0, "dnssec", "roll", rig.Zone)
		f.stays(zonedns.Introducing, "vouch", "gdn dnssec vouch example.com")
	})
}

package fleettest_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// nextCheckFinds checks the delegation, and then compares the codes of all problems and warnings.
func (f *signingFleet) nextCheckFinds(want ...string) {
	f.t.Helper()
	elapse(6 * time.Second) // until the last check is no longer reused
	f.Must(f.API.CheckDelegation(f.t.Context(), rig.Zone))
	f.hasProblems(want...)
}

func (f *signingFleet) hasProblems(want ...string) {
	f.t.Helper()
	elapse(5 * time.Second)
	list, err := f.API.Problems(f.t.Context(), "")
	f.Must(list, err)
	var got []string
	for _, p := range list.Items {
		got = append(got, p.Code)
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("got %+v, want %v", list.Items, want)
	}
}

func (f *signingFleet) startLame() string {
	f.serveDNS("198.51.100.40", dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		_ = w.WriteMsg(new(dns.Msg).SetRcode(query, dns.RcodeRefused))
	}))
	f.registry.Set("ns.lame.test", 2, dns.TypeA, "198.51.100.40")
	return "ns.lame.test."
}

func TestBrokenDelegationIsOneProblem(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1)
		provider, lame := f.startProvider(), f.startLame()
		f.delegate(2, provider)
		f.nextCheckFinds() // it has never worked
		f.delegate(2, nodeServer)
		f.nextCheckFinds()

		for _, event := range []struct {
			happen func()
			code   string
		}{
			{func() { f.delegate(2, provider) }, "delegation_lost"},
			{func() { f.delegate(2) }, "delegation_lost"},
			{func() { f.registry.Set(nodeServer, 2, dns.TypeA, "198.51.100.40") }, "delegation_lost"},
			{func() { f.delegate(2, nodeServer, provider) }, "partly_delegated"},
			{func() { f.delegate(2, nodeServer, lame) }, "partly_delegated"},
			{func() { f.setDS("1 13 2 00") }, "ds_stale"},
		} {
			event.happen()
			f.nextCheckFinds(event.code)
			f.registry.Failing.Store(true) // shows no repair
			f.nextCheckFinds(event.code)
			f.registry.Failing.Store(false)
			f.delegate(2, nodeServer)
			f.setDS()
			f.registry.Set(nodeServer, 2, dns.TypeA, "127.0.2.1")
			f.nextCheckFinds()
		}
		f.registry.Failing.Store(true) // shows no fault
		f.nextCheckFinds()
	})
}

func TestLostDelegationIsAnnouncedUntilAccepted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1, rig.WithControl(func(c *controlhost.ControlConfig) {
			c.WebhookURL, c.WebhookSecret = "http://"+webhookAddress, webhookSecret
		}))
		cli := fleet{Fleet: f.Fleet, t: t}
		events := receiveEvents(t, cli)
		tenant := cli.pipelines(1)[0]
		cli.gdn(exitGood, "change", "freeze")
		f.nextCheckFinds()
		f.delegate(2, f.startProvider())
		f.nextCheckFinds("delegation_lost")

		f.RestartControl()
		elapse(2 * time.Minute)
		f.hasProblems("delegation_lost")
		cli.wantMetrics(`guardyn_open_problems{code="delegation_lost",severity="failing"} 1`)
		var announced strings.Builder
		for len(events) > 0 {
			fmt.Fprintf(&announced, "%+v\n", (<-events).Problems)
		}
		if strings.Count(announced.String(), "Code:delegation_lost") != 1 {
			t.Errorf("the webhook got:\n%s", &announced)
		}

		if out, _ := cli.gdn(exitGood, "zone", "delegation", rig.Zone); !strings.Contains(out, "! the zone was delegated to the nodes") {
			t.Errorf("the output does not name the problem:\n%s", out)
		}

		if list, err := tenant.admin.Problems(t.Context(), ""); err != nil || len(list.Items) > 0 {
			t.Errorf("another tenant sees %+v, %v", list, err)
		}
		_, err := tenant.admin.AcceptDelegation(t.Context(), rig.Zone)
		wantRefusal(t, err, "not_found")
		cli.gdn(exitGood, "zone", "delegation", rig.Zone, "--accept")
		f.nextCheckFinds()
	})
}

func TestDSWaitsForTheZonesOwnNameServers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1)
		f.Edit(shortSOA, "@ 2 NS "+f.startProvider())
		f.Publish()
		f.Must(f.API.EnableDNSSEC(t.Context(), rig.Zone, client.EnableDNSSEC{}))
		f.wantNoDSOffer(f.stays(zonedns.Publishing, "correct_ns_records", "ns.provider.test"))
		f.stays(zonedns.Publishing, "correct_ns_records", "--now") // colleagues may have drafts
		f.Edit(shortSOA, "@ 2 NS "+nodeServer)
		f.Publish()
		f.setDS(f.reaches(rig.Zone, zonedns.AwaitingDS).DS)
		f.reaches(rig.Zone, zonedns.Secure)
		f.nextCheckFinds()
	})
}

func TestMovingANameServerAwayNeedsConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 2)
		cli := fleet{Fleet: f.Fleet, t: t}
		f.Must(f.API.CreateZone(t.Context(), client.NewZone{Name: "platform.test"}))
		point := func(address string) { cli.gdn(exitGood, "record", "set", "platform.test", "ns1", "A", address) }
		point("127.0.2.1")
		f.Publish()
		f.registry.Set("platform.test", 2, dns.TypeNS, nodeServer)
		f.nextCheckFinds()

		point("198.51.100.99")
		cli.rejects([]string{"apply", "--safe"}, "ns1.platform.test", "delegated zone", "leads to no node or secondary")
		cli.gdn(exitGood, "record", "rm", "platform.test", "ns1", "A")
		cli.rejects([]string{"apply", "--safe"}, "leads to no node or secondary")
		point("127.0.2.2")
		cli.gdn(exitGood, "apply", "--safe")
	})
}

func TestMovingAnUncheckedNameServerAwayNeedsConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) {
			c.ServiceAddresses = []netip.Addr{netip.MustParseAddr("192.0.2.53")}
		}))
		cli := fleet{Fleet: f.Fleet, t: t}
		f.registry.Failing.Store(true) // so that no check succeeds
		f.Must(f.API.CreateZone(t.Context(), client.NewZone{Name: "new.test"}))
		cli.gdn(exitGood, "record", "set", "new.test", "@", "NS", "ns.new.test.")
		cli.gdn(exitGood, "record", "set", "new.test", "ns", "A", "192.0.2.53")
		f.Publish()
		cli.gdn(exitGood, "record", "set", "new.test", "ns", "A", "198.51.100.99")
		cli.rejects([]string{"apply", "--safe"}, "in the NS records of 1 zone", "leads to no node or secondary")
	})
}

func TestTSIGKeyWarnsOfItsEnd(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1)
		key := client.NewTSIGKey{Name: "ddns", Allow: []string{"update"}, ExpiresAt: time.Now().Add(time.Minute)}
		f.Must(f.API.AddTSIGKey(t.Context(), rig.Zone, key))
		f.hasProblems()
		elapse(45 * time.Second)
		f.hasProblems("tsig_key_ends")
		elapse(30 * time.Second)
		f.hasProblems("tsig_key_ends")
		fleet{Fleet: f.Fleet, t: t}.gdn(exitGood, "tsig", "rm", rig.Zone, "ddns")
		f.hasProblems()
	})
}

func TestLostDSIsAProblemUntilRepairedOrAccepted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1)
		f.Must(f.API.EnableDNSSEC(t.Context(), rig.Zone, client.EnableDNSSEC{}))
		ds := f.reaches(rig.Zone, zonedns.AwaitingDS).DS
		f.hasProblems() // it has never had one
		for range 2 {
			f.setDS(ds)
			f.reaches(rig.Zone, zonedns.Secure)
			f.hasProblems()
			f.setDS()
			f.reaches(rig.Zone, zonedns.AwaitingDS)
			f.hasProblems("ds_lost")
		}
		f.RestartControl()
		f.hasProblems("ds_lost")
		fleet{Fleet: f.Fleet, t: t}.gdn(exitGood, "zone", "delegation", rig.Zone, "--accept")
		f.nextCheckFinds()
	})
}

func TestBrokenDelegationWithdrawsTheDSOffer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := newSigningFleet(t, 1)
		f.registry.Set("ns.silent.test", 2, dns.TypeA, "198.51.100.41")
		f.Must(f.API.EnableDNSSEC(t.Context(), rig.Zone, client.EnableDNSSEC{}))
		for _, servers := range [][]string{nil, {nodeServer, f.startLame()}, {nodeServer, "ns.silent.test."}} {
			f.delegate(2, nodeServer)
			f.reaches(rig.Zone, zonedns.AwaitingDS)
			f.delegate(2, servers...)
			withdrawn := f.reaches(rig.Zone, zonedns.Publishing)
			elapse(time.Second)
			f.wantNoDSOffer(withdrawn)
		}
	})
}

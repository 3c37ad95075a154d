package fleettest_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testdns"
)

// vendorFleet has a resolver for example.net. The first letters of a name there select its answer.
type vendorFleet struct {
	fleet
	silent  atomic.Bool
	queries atomic.Int64
}

func startVendorFleet(t *testing.T, records ...string) *vendorFleet {
	return startVendorFleetBehind(t, nil, records...)
}

// startVendorFleetBehind is like startVendorFleet, but lists other resolvers first.
func startVendorFleetBehind(t *testing.T, others []netip.AddrPort, records ...string) *vendorFleet {
	const address = "127.0.0.1:53"
	resolvers := append(slices.Clone(others), netip.MustParseAddrPort(address))
	f := &vendorFleet{fleet: startFleet(t, 1,
		rig.WithControl(func(c *controlhost.ControlConfig) { c.Console.Resolvers = resolvers }),
		rig.WithNodes(func(c *edgehost.EdgeConfig) {
			c.AliasResolvers, c.ServiceAddresses = resolvers, []netip.Addr{netip.MustParseAddr("192.0.2.53")}
		}))}
	listener, err := f.Local.Listen(address)
	f.Must(listener, err)
	testdns.Serve(t, listener, f)
	f.Edit(records...)
	f.Publish()
	elapse(5 * time.Second)
	return f
}

func (f *vendorFleet) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	q, reply := query.Question[0], new(dns.Msg).SetReply(query)
	reply.RecursionAvailable = true
	if strings.HasSuffix(q.Name, ".example.net.") {
		f.queries.Add(1)
	}
	record := func(text string) []dns.RR {
		rr, _ := dns.NewRR(q.Name + " " + text)
		return []dns.RR{rr}
	}
	switch is := func(prefix string) bool { return strings.HasPrefix(q.Name, prefix) }; {
	case f.silent.Load():
		return
	case is("host") && q.Qtype == dns.TypeA:
		reply.Answer = record("A 198.51.100.1")
	case is("six") && q.Qtype == dns.TypeAAAA:
		reply.Answer = record("AAAA 2001:db8::1")
	case is("host"), is("six"), is("text"):
	case is("compact"):
		reply.Ns = record(`NSEC \000.` + q.Name + " RRSIG NSEC NXNAME")
	case is("failing"):
		reply.Rcode = dns.RcodeServerFailure
	case is("back"):
		reply.Rcode, reply.Answer = dns.RcodeNameError, record("CNAME coming.example.com.")
	default:
		reply.Rcode = dns.RcodeNameError
	}
	_ = w.WriteMsg(reply)
}

// setRecords runs gdn record set --now for a line such as "@ MX 10 a.|20 b.".
func (f fleet) setRecords(exit int, line string) string {
	f.t.Helper()
	words := strings.SplitN(line, " ", 3)
	args := []string{"record", "set", "--now", rig.Zone, words[0], words[1]}
	stdout, stderr := f.gdn(exit, append(args, strings.Split(words[2], "|")...)...)
	return stdout + stderr
}

func (f fleet) addSiteCommand(host string) string {
	return "site add " + host + " --replace --no-tls --origin " + f.Origin("page")
}

func TestSiteThatDivertsOtherNamesOffersARepair(t *testing.T) {
	for name, saves := range map[string]bool{"now": false, "apply": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startVendorFleet(t, "@ A 192.0.2.10", "www 86400 CNAME @", "ftp 3600 CNAME @", "@ 600 MX 0 @")
				publish := f.addSiteCommand(rig.Zone) + " --now"
				if saves {
					f.succeeds(f.addSiteCommand(rig.Zone))
					publish = "apply --safe --zone example.com"
				}
				refusal := f.refusal(publish)
				wantText(t, refusal, "3 harmful effects", "no site of that name", "accept no mail", "hint: "+string(remedy.KeepNames), "--accept=")
				f.answers(rig.Zone, dns.TypeA, "192.0.2.10")

				f.takes(remedy.KeepNames, refusal)
				f.answers(rig.Zone, dns.TypeA, "192.0.2.10")
				wantText(t, refusal, "then wait 1h,") // www gets a redirect, so its TTL does not count
				if saves {
					f.succeeds(publish)
				} else {
					f.takes(remedy.AfterWait, refusal)
				}
				f.strangerGets("http://example.com/", http.StatusOK)
				f.matches("site show example.com", "www.example.com")
				f.answers("www.example.com", dns.TypeA, "192.0.2.53")
				f.answers("ftp.example.com", dns.TypeA, "direct.example.com.", "192.0.2.10")
				f.matches("record list example.com", "0 direct.example.com")
				f.wantNoDraft()
			})
		})
	}
}

func TestRepairAfterAnApplySaysHowLongToWait(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, "@ A 192.0.2.10", "@ 7200 MX 0 @", "mail 60 CNAME @")
		f.succeeds(f.addSiteCommand(rig.Zone))
		refusal := f.refusal("apply --safe")
		wantText(t, refusal, "then wait 2h,")
		f.takes(remedy.KeepNames, refusal)
		f.answers(rig.Zone, dns.TypeA, "192.0.2.10")
		f.succeeds("apply --safe")
	})
}

func TestWildcardSiteDoesNotExcuseADivertedName(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, "@ A 192.0.2.10", "mail CNAME @", "www CNAME @", "shop CNAME host.example.net.")
		f.succeeds(f.addSiteCommand("*.example.com") + " --now")
		add := f.addSiteCommand(rig.Zone)
		f.isRefused(add+" --now", "2 harmful effects", "mail.example.com")

		// Another TTL does not choose the wildcard site.
		f.succeeds(add + " --redirect-from www.example.com")
		f.succeeds("record set example.com mail CNAME example.com. --ttl 60")
		f.isRefused("apply --safe", "1 harmful effect", "mail.example.com")

		// Another target does.
		f.succeeds("record set example.com mail CNAME host.example.net.")
		f.succeeds("record set example.com shop CNAME example.com.")
		f.succeeds("apply --safe")
	})
}

func TestServerBesideOneNodeIsNotSpreadOverAll(t *testing.T) {
	for _, c := range []struct {
		name      string
		nodes     []string
		apex      []string
		isRefused bool
	}{
		{"one node", []string{"192.0.2.1"}, []string{"@ A 192.0.2.1"}, false},
		{"one of two", []string{"192.0.2.1", "192.0.2.2"}, []string{"@ A 192.0.2.1"}, true},
		{"both", []string{"192.0.2.1", "192.0.2.2"}, []string{"@ A 192.0.2.1", "@ A 192.0.2.2"}, false},
		{"shared address", []string{"192.0.2.1", "192.0.2.1"}, []string{"@ A 192.0.2.1"}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				started := 0
				f := startFleet(t, len(c.nodes), rig.WithNodes(func(config *edgehost.EdgeConfig) {
					config.ServiceAddresses = []netip.Addr{netip.MustParseAddr(c.nodes[started])}
					started++
				}))
				f.Edit(append(c.apex, "@ MX 0 @", "mail CNAME @")...)
				f.Publish()
				elapse(5 * time.Second)
				add := f.addSiteCommand(rig.Zone) + " --now"
				if c.isRefused {
					f.isRefused(add, "2 harmful effects", "accept no mail", "direct A 192.0.2.1")
				} else {
					f.succeeds(add)
				}
			})
		})
	}
}

func TestDivertedNamesNeedConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		records := []string{"@ MX 0 mail", "mail A 192.0.2.9", "app A 192.0.2.10", "pool A 192.0.2.11", "old CNAME host.example.net."}
		for i := range 30 {
			records = append(records, fmt.Sprintf("n%d CNAME pool", i))
		}
		f := startVendorFleet(t, records...)
		f.isRefused("record set example.com mail A 192.0.2.9 --proxied --now", "accept no mail")
		f.isRefused(f.addSiteCommand("pool.example.com")+" --now", "21 harmful effects", "10 more names")

		f.succeeds("zone create example.org")
		f.succeeds("record add example.org app CNAME app.example.com. --publish --wait")
		add := f.addSiteCommand("app.example.com") + " --now"
		f.succeeds(add + f.isRefused(add, "app.example.org", "hint: first give"))
		f.strangerGets("http://app.example.org/", http.StatusNotFound)

		wantText(t, f.setRecords(exitError, "old CNAME app.example.com."), "no site of that name")
		wantText(t, f.setRecords(exitGood, "new CNAME app.example.com."), "no site for new.example.com")
	})
}

var (
	outsideRecords = []string{"shop CNAME host.example.net.", "@ MX 10 host.example.net.", "lab NS host.example.net."}
	mistypedEdits  = []string{"shop CNAME hsot1.example.net.", "@ MX 10 hsot2.example.net.", "lab NS hsot3.example.net."}
)

func TestMissingTargetNeedsConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, outsideRecords...)
		for _, edit := range append([]string{"shop CNAME compact.example.net."}, mistypedEdits...) {
			wantText(t, f.setRecords(exitError, edit), "which does not exist", "hint: correct the target")
		}
		wantText(t, f.setRecords(exitError, "@ MX 10 text.example.net."), "which has no address")
		wantText(t, f.setRecords(exitGood, "shop CNAME host2.example.net."), "1 outside target")
		f.consents("record set example.com shop CNAME later.example.net. --now")
	})
}

func TestTargetThatJoinsASetGetsAWarning(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, outsideRecords...)
		add := func(name, rrtype, content string) string {
			stdout, stderr := f.gdn(exitGood, "record", "add", "--now", rig.Zone, name, rrtype, content)
			return stdout + stderr
		}
		wantText(t, add("@", "MX", "20 hsot.example.net."), "warning", "hsot.example.net does not exist")
		wantText(t, add("lab", "NS", "hsot.example.net."), "warning", "hsot.example.net does not exist")

		f.queries.Store(0)
		add("help", "CNAME", "not-yet.example.net.")
		add("bounce", "MX", "10 not-yet.example.net.")
		if n := f.queries.Load(); n > 0 {
			t.Errorf("new record sets have caused %d queries", n)
		}
		for _, target := range []string{"host2", "failing"} {
			if output := add("@", "MX", "30 "+target+".example.net."); strings.Contains(output, "warning") {
				t.Errorf("%s warns:\n%s", target, output)
			}
		}
	})
}

func TestAdditionsLeaveTheLookupsToReplacements(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, "@ TXT text")
		// Together, the additions exceed the limit of the change.
		const zones = 6
		for i := range zones {
			name := fmt.Sprintf("z%d.example", i)
			f.succeeds("zone create " + name)
			f.gdn(exitGood, "record", "set", name, "@", "MX", "10 host.example.net.")
			f.succeeds("record set " + name + " shop CNAME host.example.net.")
		}
		f.Publish()
		for i := range zones {
			name := fmt.Sprintf("z%d.example", i)
			set := []string{"record", "set", name, "@", "MX", "10 host.example.net."}
			for j := range 45 {
				set = append(set, fmt.Sprintf("20 host-%d-%d.example.net.", i, j))
			}
			f.gdn(exitGood, set...)
			f.succeeds(fmt.Sprintf("record set %s shop CNAME hsot%d.example.net.", name, i))
		}
		f.queries.Store(0)
		f.matches("plan --impact", "!too many targets")
		if n := f.queries.Load(); n != 200+zones { // a missing name takes two
			t.Errorf("got %d queries, want %d", n, 200+zones)
		}
		f.isRefused("apply --safe", "6 harmful effects")
	})
}

func TestSwapOfAddressesAndACNAMEIsOffered(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, "vpn A 192.0.2.7", "vpn A 192.0.2.8", "vpn AAAA 2001:db8::7", "box A 192.0.2.9", "box TXT text")
		swap := func(command string) {
			t.Helper()
			refusal := f.refusal(command)
			wantText(t, refusal, "then gdn apply --safe --zone example.com publishes", "other drafts")
			f.takes(remedy.SaveSwap, refusal)
		}
		swap("record set example.com vpn CNAME hsot.example.net. --now")
		f.isRefused("apply --safe --zone example.com", "does not exist")
		f.succeeds("discard example.com")

		swap("record set example.com vpn CNAME host.example.net. --now -m move")
		f.succeeds("apply --safe --zone example.com")
		f.answers("vpn.example.com", dns.TypeA, "host.example.net.")
		swap("record add example.com vpn A 192.0.2.7 --publish --wait")
		f.succeeds("apply --safe --zone example.com")
		f.answers("vpn.example.com", dns.TypeA, "192.0.2.7")

		// This token could save the CNAME, but not the removal.
		scope := &client.TokenScope{Actions: []string{"edit", "publish"}, Zones: []string{rig.Zone}, RecordTypes: []string{"CNAME"}}
		limited, _ := (&pipeline{f: f.fleet, zone: "Acme"}).asUser("dns@example.com", "editor", scope)
		wantNoOffer(t, limited.refusal("record set example.com vpn CNAME host.example.net. --now"), remedy.SaveSwap)

		// The first would take a site off the nodes, and the second would still conflict.
		f.succeeds(f.addSiteCommand("app.example.com") + " --now")
		for _, edit := range []string{"app CNAME host.example.net.", "box CNAME host.example.net.", "vpn CNAME host.example.net. --proxied"} {
			if refusal := f.refusal("record set example.com " + edit + " --now"); strings.Contains(refusal, string(remedy.SaveSwap)) {
				t.Errorf("%s offers the swap:\n%s", edit, refusal)
			}
		}
	})
}

func TestRecordEditOmitsOlderWarningsAboutTargets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, "old MX 10 gone", "@ MX 10 mail", "mail A 192.0.2.9", "key TXT text", "_key CNAME key",
			"*.lab A 192.0.2.9", "lab MX 10 mx.lab")
		f.matches("record set example.com v TXT text --now", "!warning")
		f.isRefused("record rm example.com mail A --now", "target mail.example.com does not exist")
		f.matches("record rm example.com key TXT --now", "_key CNAME", "!gone")
		f.isRefused("record rm example.com *.lab A --now", "target mx.lab.example.com does not exist")
	})
}

func TestDeadResolverLeavesTargetsUnchecked(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, outsideRecords...)
		f.silent.Store(true)
		for _, edit := range mistypedEdits {
			f.within(3*time.Second, edit, func() { wantText(t, f.setRecords(exitGood, edit), "was not checked") })
		}
		elapse(time.Minute)
		f.queries.Store(0)
		for _, command := range []string{"undo LAST", "undo LAST", "rollback --zone example.com --safe", "rollback 1 --safe"} {
			f.succeeds(command)
		}
		if n := f.queries.Load(); n > 0 {
			t.Errorf("the ways back have sent %d queries", n)
		}
	})
}

func TestSecondResolverChecksTargets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		unresponsive := netip.MustParseAddrPort("127.0.0.1:54")
		f := startVendorFleetBehind(t, []netip.AddrPort{unresponsive}, outsideRecords...)
		listener, err := f.Local.Listen(unresponsive.String())
		f.Must(listener, err)
		testdns.Serve(t, listener, dns.HandlerFunc(func(dns.ResponseWriter, *dns.Msg) {}))

		wantText(t, f.setRecords(exitError, mistypedEdits[0]), "which does not exist")
		if output := f.setRecords(exitGood, "shop CNAME host2.example.net."); strings.Contains(output, "not checked") {
			t.Errorf("the target was not checked:\n%s", output)
		}
		elapse(5 * time.Second) // ends the queries to the first resolver
	})
}

func TestLookupsOfTargetsAreLimited(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var before, after []string
		for i := range 50 {
			before = append(before, fmt.Sprintf("n%d CNAME host-a%[1]d.example.net.", i))
			after = append(after, fmt.Sprintf("n%d CNAME host-b%[1]d.example.net.", i))
		}
		f := startVendorFleet(t, before...)
		f.Edit(after...)
		f.matches("plan --impact", "30 outside targets were not checked", "too many targets", "25 more targets")
		if n := f.queries.Load(); n != 40 {
			t.Errorf("got %d queries, want 40", n)
		}
	})
}

func TestOrdinaryRecordEditsNeedNoConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, append([]string{
			"s1._domainkey CNAME text1.example.net.", "inner CNAME hidden1.example.net.", `@ TXT "v=spf1 include:a.example.net -all"`,
			"box A 192.0.2.53", "box MX 0 box", "imap CNAME box", "parked MX 10 host.example.net.",
			"app A 192.0.2.10", "_verify CNAME app", "app MX 10 host.example.net.", "app MX 20 app",
		}, outsideRecords...)...)
		for _, c := range []struct{ edit, warning string }{
			{edit: "help CNAME not-yet.example.net."},
			{edit: "bounce MX 10 not-yet.example.net."},
			{edit: "new NS not-yet.example.net."},
			{edit: "help CNAME host.example.net."},
			{edit: "s1._domainkey CNAME text2.example.net."},
			{edit: "nomail MX 0 ."},
			{edit: "parked MX 0 ."},
			{edit: "shop CNAME host2.example.net."},
			{edit: "shop CNAME six.example.net."},
			{edit: "@ MX 20 host.example.net."},
			{edit: "@ MX 10 host2.example.net.|20 six.example.net."},
			{edit: "@ MX 10 host2.example.net."},
			{edit: "lab NS host2.example.net.|host3.example.net."},
			{"ns.lab A 192.0.2.99", "is delegated"},
			{edit: "lab NS ns.lab.example.com."},
			{edit: "app A 192.0.2.11"},
			{edit: "@ TXT v=spf1 ip4:192.0.2.1 include:a.example.net -all"},
			{"@ TXT v=spf1 include:a.example.net include:b.example.net -all", "b.example.net were not checked"},
			{"inner CNAME hidden2.example.net.", "does not exist"},
			{"shop CNAME failing.example.net.", "was not checked"},
			{"help CNAME back.example.net.", "was not checked"},
		} {
			output := f.setRecords(exitGood, c.edit)
			wantText(t, output, c.warning)
			if c.warning == "" && strings.Contains(output, "warning") {
				t.Errorf("%s warns:\n%s", c.edit, output)
			}
		}
		f.succeeds(f.addSiteCommand("box.example.com") + " --now")
		f.succeeds(f.addSiteCommand("app.example.com") + " --now")
	})
}

func TestWayBackSaysHowLongResolversKeepTheAnswer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, "api 86400 A 192.0.2.20", "spare 86400 A 192.0.2.21")
		wantOnce := func(command, text string) {
			t.Helper()
			if output := f.shell(exitGood, "gdn "+command); strings.Count(output, "resolvers may keep the undone answer for "+text) != 1 {
				t.Errorf("%s: want %q once in:\n%s", command, text, output)
			}
		}
		for i, command := range []string{"undo LAST", "rollback --safe --discard", "rollback --zone example.com --safe --discard", "rollback 1 --emergency --discard"} {
			f.setRecords(exitGood, fmt.Sprint("api A 192.0.2.", 100+i))
			wantOnce(command, "api.example.com for up to 24h")
		}
		f.succeeds("record rm example.com spare A --now")
		wantOnce("undo LAST", "spare.example.com for up to 5m")
	})
}

func TestLargeZoneRemembersEveryNameInUse(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const hosts = 1500
		var records []string
		for i := range hosts {
			records = append(records, fmt.Sprintf("h%d A 192.0.2.1", i))
		}
		f := startVendorFleet(t, append(records, "unused A 192.0.2.1")...)
		for i := range 2 * hosts {
			f.Must(f.Nodes[0].Lookup(fmt.Sprintf("h%d.example.com", i%hosts), dns.TypeA))
			elapse(time.Millisecond) // lets the node close the connection
		}
		for _, wait := range []func(){func() {}, func() { elapse(16 * time.Minute) }, f.restartNodes} {
			wait()
			for i := 0; i < hosts; i += 100 {
				f.isRefused(fmt.Sprintf("record rm example.com h%d A --now", i), "NXDOMAIN")
			}
		}
		f.succeeds("record rm example.com unused A --now")
	})
}

func TestSiteWithoutADomainGetsAWarning(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startVendorFleet(t, "@ TXT text")
		wantText(t, f.shell(exitGood, "gdn "+f.addSiteCommand("www")+" --now"), "www has no domain")
	})
}

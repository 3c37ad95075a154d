//go:build integration && allreleases

package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/testing/testwait"
)

var (
	liveReleases     = releases
	withoutSiteFiles = []release{firstRelease, secondRelease, thirdRelease}
)

// The old node is named as giving no traffic evidence, and is never sent a zone with checks.
func TestIntegrationPartialEvidence(t *testing.T) {
	t.Parallel()
	g, _, _ := mixedFleet(t, firstRelease, current(t), current(t))
	g.run("record add example.com @ TXT trial")
	g.run(applyTrial)
	if status := g.run("rollout status"); !strings.Contains(status, "old-node: runs an older gdn") || !strings.Contains(status, "(1 of 2 nodes") {
		t.Errorf("rollout status:\n%s", status)
	}
	g.run("settings set example.com checks.home=http://www.example.com/")
	if _, err := g.try("plan"); !strings.Contains(fmt.Sprint(err), "traffic_evidence") {
		t.Errorf("plan with a zone check: %v", err)
	}
}

// Released nodes serve a proxied apex CNAME correctly, so it needs no feature check.
func TestIntegrationProxiedApexCNAME(t *testing.T) {
	t.Parallel()
	g, nodes, _ := mixedFleet(t, firstRelease, current(t), firstRelease.binary(t))
	writeFile(t, g.dir, "export", `example.com. 1 IN CNAME www.example.com. ; cf_tags=cf-proxied:true
example.com. 1 IN MX 10 mail.example.net.
example.com. 1 IN TXT "apex"
`)
	g.run("zone import example.com export")
	g.run(applyTrial)
	for _, n := range nodes {
		for qtype, want := range map[uint16]string{
			dns.TypeA: "192.0.2.53", dns.TypeMX: "10 mail.example.net.", dns.TypeTXT: `"apex"`,
			dns.TypeNS: "ns.example.net.", dns.TypeANY: `"RFC8482" ""`,
			dns.TypeSOA:  "ns.example.net. hostmaster.example.com. 2 7200 3600 1209600 300",
			dns.TypeAAAA: "", dns.TypeCNAME: "", dns.TypeHTTPS: "", dns.TypeCAA: "",
		} {
			n.expectDNS(t, "example.com", qtype, want)
		}
		n.expectPage(t, "example.com", "0")
	}
	g.run("zone export example.com -o exported")
	g.run("zone import example.com exported --replace")
	check(t, contains("plan", decode[any](t, g.run("plan --json")), object{"changes": 0.0}))
}

func TestIntegrationPlanNamesReleasedNode(t *testing.T) {
	t.Parallel()
	g, nodes, _ := mixedFleet(t, firstRelease, current(t), current(t))
	writeFile(t, g.dir, "cache", "heuristic_freshness: true\n")
	g.run("cache set example.com cache")
	g.run("settings set example.com compression=on")
	g.run("settings set example.com normalize_urls=on")
	g.run("tls add example.com managed --managed")
	for _, command := range []string{"plan", applyDirect} {
		_, err := g.try(command)
		if report := fmt.Sprint(err); !strings.Contains(report, "heuristic_freshness") || !strings.Contains(report, "managed_certificates") ||
			!strings.Contains(report, "feature compression") ||
			!strings.Contains(report, "normalize_urls") || !strings.Contains(report, "old-node") || strings.Contains(report, "new-node") {
			t.Fatalf("%s must fail and name the feature and only the released node, got: %v", command, err)
		}
	}
	nodes[0].stop()
	g.startNode("old-node")
	testwait.Eventually(t, "the plan to succeed", func() error {
		_, err := g.try("plan")
		return err
	})
	g.run(applyDirect)
}

func TestIntegrationOriginOptionsNeedUpgradedNodes(t *testing.T) {
	t.Parallel()
	g, _, _ := mixedFleet(t, firstRelease, current(t), current(t))
	writeFile(t, g.dir, "slow", "origins: [{name: a, address: '127.0.0.1:1'}]\ntimeouts: {connect: 9s}\n")
	g.run("pool set example.com slow slow")
	g.run("settings set example.com origin_https=on http3=on")
	_, err := g.try("plan")
	for _, want := range []string{"pool_timeouts", "origin_https", "http3", "old-node"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the plan must fail and name %s, got: %v", want, err)
		}
	}
}

func TestIntegrationNewRecordFormsNeedUpgradedNodes(t *testing.T) {
	t.Parallel()
	g, nodes, _ := mixedFleet(t, firstRelease, current(t), current(t))
	// This input is new, but its normal form is not.
	writeFile(t, g.dir, "records", "p 60 PTR a+b.*.example.net.\nw WALLET a b\nl LOC 1 2 N 3 4 1.001 E 5m\n")
	g.run("zone import example.com records")
	g.run(applyTrial)
	for _, n := range nodes {
		n.expectDNS(t, "p.example.com", dns.TypePTR, "a+b.*.example.net.")
	}
	for record, feature := range map[string]string{
		"a 0 A 192.0.2.1": "zero_ttl", "@ 60 SOA ns dns 1 2 3 4 0": "zero_ttl",
		"a.* 60 A 192.0.2.1": "any_octet_names", "a 60 CNAME xn--0.example.": "any_octet_names",
		`a 60 TXT "x" "y"`: "txt_strings", "a 60 ALIAS example.net.": "alias_records",
		"@ 60 CNAME example.net.": "alias_records", "a 60 ALIAS A example.net.": "alias_families",
	} {
		writeFile(t, g.dir, "records", record)
		g.run("zone import example.com records")
		if _, err := g.try(applyDirect); !strings.Contains(fmt.Sprint(err), feature) {
			t.Errorf("%s: the apply must fail and name %s, got: %v", record, feature, err)
		}
		g.run("discard example.com")
	}
}

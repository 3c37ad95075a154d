//go:build integration

package e2e_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
)

// TestIntegrationGeneratedZones checks that zones which BIND accepts survive import and export, and
// are answered as Knot answers them. Each zone is named after its seed.
func TestIntegrationGeneratedZones(t *testing.T) {
	t.Parallel()
	seeds := uint64(12)
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		seeds = 100
	}
	f := newFleet(t, "", 1)
	c, err := client.New("http://"+f.apiAddr, f.token, nil)
	if err != nil {
		t.Fatal(err)
	}
	checkzone := installed(t, "named-checkzone", "bind9-utils")
	canonical := func(apex, text string) string {
		out, err := exec.Command(checkzone, "-i", "none", "-k", "ignore", "-D", apex, f.file("check.zone", text)).Output()
		if err != nil {
			t.Fatalf("named-checkzone rejects %s: %v\n%s\n%s", apex, err, out, text)
		}
		return string(out)
	}
	files := map[string]string{}
	var queries []interopQuery
	for seed := range seeds {
		g := &zoneGenerator{Rand: rand.New(rand.NewPCG(seed, 0)), apex: fmt.Sprintf("seed%d.test.", seed)}
		text := g.zone()
		want := canonical(g.apex, text)
		if _, err := c.ImportZone(t.Context(), g.apex, strings.NewReader(text), client.ImportOptions{Create: true}); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		var export strings.Builder
		if err := c.ExportZone(t.Context(), &export, g.apex); err != nil {
			t.Fatal(err)
		}
		// The answers below check the case of text values.
		if got := canonical(g.apex, export.String()); !strings.EqualFold(got, want) {
			t.Fatalf("BIND reads the export as:\n%s\nwant:\n%s", got, want)
		}
		for _, same := range []string{export.String(), want} {
			res, err := c.ImportZone(t.Context(), g.apex, strings.NewReader(same), client.ImportOptions{Replace: true})
			if err != nil || res.Added+res.Updated+res.Removed > 0 || res.Settings {
				t.Fatalf("importing again: %+v, %v\n%s", res, err, same)
			}
		}
		text = strings.ReplaceAll(text, "é", `\195\169`) // Knot reads only ASCII
		files[g.apex], queries = f.file(g.apex+"zone", text), append(queries, g.queries...)
	}
	f.gdn("apply")
	f.serving(1)
	knot := startKnot(t, f, files)
	for _, q := range queries {
		own, err := q.ask(f.nodes[0].dns)
		theirs, knotErr := q.ask(knot)
		if err != nil || knotErr != nil {
			t.Fatalf("%s: node: %v, Knot: %v", q, err, knotErr)
		}
		for _, rr := range theirs.Answer {
			if https, ok := rr.(*dns.HTTPS); ok {
				https.Target = strings.ToLower(https.Target) // Knot folds the other names itself
			}
		}
		// Additional addresses are optional (RFC 1034 §4.3.2), and TestIntegrationInterop covers them.
		if found := differences(q, own, theirs); !only(found, "additional") {
			t.Fatalf("%s differs in %v\n--- node\n%s\n--- Knot\n%s", q, found, own, theirs)
		}
	}
	t.Logf("compared %d answers from %d zones", len(queries), seeds)
}

// zoneGenerator writes a random zone file and queries for it.
type zoneGenerator struct {
	*rand.Rand
	apex    string
	names   []string
	queries []interopQuery
}

func (g *zoneGenerator) pick(from ...string) string { return from[g.IntN(len(from))] }

// label never joins two other labels with \000, because Knot confuses a\000b with b.a.
func (g *zoneGenerator) label() string {
	return g.pick("a", "B", "*", "*", "_tcp", "7", "0/25", "x*", `p\043q`, `a\.b`, `c\.`, `d\\`, `Hall\ TV`, `\000`, `\001`,
		`\001*`, `n\000l`, "xn--0", `\@`, `\$`, fmt.Sprintf(`o%d\%03d`, len(g.names), g.IntN(256)))
}

func (g *zoneGenerator) target() string {
	return g.pick("@", g.label()+".example.net.", g.pick(g.names...), g.label()+".absent")
}

func (g *zoneGenerator) text() (text string) {
	for range 1 + g.IntN(3) {
		text += " " + g.pick(`""`, "word", `"Key=a b"`, `"; (\" \\"`, `"é"`, fmt.Sprintf(`"\%03d"`, g.IntN(256)), strings.Repeat("x", 254+g.IntN(2)))
	}
	return text
}

func (g *zoneGenerator) rdata(rrtype string) string {
	n := g.IntN(256)
	switch rrtype {
	case "A":
		return g.pick(fmt.Sprint("192.0.2.", n), fmt.Sprintf(`\# 4 c00002%02X`, n))
	case "AAAA":
		return fmt.Sprintf("2001:DB8:0::%04x", n)
	case "TXT", "SPF":
		return g.text()
	case "MX", "AFSDB":
		return fmt.Sprint(n, " ", g.target())
	case "SRV":
		return fmt.Sprint("0 1 ", n, " ", g.target())
	case "NAPTR":
		return fmt.Sprint(n, ` 1 "S" "SIP+D2T" "" `, g.target())
	case "HTTPS":
		return fmt.Sprint("1 ", g.target(), " port=", n, " alpn=h2,h3")
	case "CAA":
		return fmt.Sprintf(`0 issue "ca.example; id=%d"`, n)
	case "LOC":
		return g.pick("9", "9 30", fmt.Sprintf("9 30 1.%03d", n)) + " S 100 5 W -2.5m" + g.pick("", " 20m")
	case "TYPE65401":
		return fmt.Sprintf(`\# 1 %02x`, n)
	case "NS", "DNAME":
		return g.label() + ".example.net."
	}
	return g.target()
}

func (g *zoneGenerator) zone() string {
	ttl := func() string { return g.pick("0", "1", "300", "1h30m", "2147483647") }
	text := fmt.Sprintf("$TTL %s\n@ SOA ns.example.net. noc\\043dns ( 1 2h 1h 2w %s )\n NS ns.example.net.\n", ttl(), ttl())
	for len(g.names) < 30 {
		name := g.label() + g.pick("", "."+g.label(), "."+g.label()+"."+g.label())
		if !slices.Contains(g.names, name) {
			g.names = append(g.names, name)
		}
	}
	write := func(name string, count int, types ...string) {
		absolute := name + "." + g.apex
		owner := g.pick(name, absolute)
		for _, rrtype := range types {
			prefix := g.pick("", "IN", ttl(), ttl()+" in", "IN "+ttl())
			for range count {
				text += fmt.Sprintf(g.pick("%s %s %s %s\n", "%s\t%s %s ( ; note\n %s )\n"), owner, prefix, rrtype, g.rdata(rrtype))
				owner = g.pick(owner, "")
			}
			qtype, known := dns.StringToType[rrtype]
			if !known {
				qtype = 65401
			}
			for _, qname := range []string{absolute, g.label() + "." + absolute} {
				g.queries = append(g.queries, interopQuery{name: qname, qtype: qtype, tcp: true})
			}
		}
		g.queries = append(g.queries, interopQuery{name: g.pick(absolute, absolute[dns.Split(absolute)[1]:]), qtype: dns.TypeA, tcp: true})
	}
	types := strings.Fields("A AAAA TXT SPF MX AFSDB SRV NAPTR HTTPS CAA LOC PTR TYPE65401")
	for _, name := range g.names {
		g.Shuffle(len(types), func(i, j int) { types[i], types[j] = types[j], types[i] })
		write(name, 1+g.IntN(2), types[:1+g.IntN(3)]...)
	}
	for i, rrtype := range []string{"CNAME", "CNAME", "CNAME", "DNAME", "NS"} {
		write(fmt.Sprint("only", i, g.label()), 1, rrtype)
	}
	return text
}

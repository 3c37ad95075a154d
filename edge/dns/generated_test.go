package dns

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// seeds returns the number of generated zones to test.
func seeds(usual int) int {
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		return 200
	}
	return usual
}

// generatedZone is a random zone, and names to query in it. Labels come from a small set, so that
// names often meet wildcards, delegations and each other.
type generatedZone struct {
	*zone.Zone
	names      []string
	challenges []zonedns.Challenge
}

var generatedTypes = []string{"A", "AAAA", "TXT", "MX", "HTTPS", "CNAME", "NS", "DS", "DNAME", "CAA", "CDS", "ANY"}

func generateZone(t testing.TB, seed int) generatedZone {
	random, apex := rand.New(rand.NewPCG(uint64(seed), 1)), fmt.Sprintf("z%d.example", seed)
	name := func(wild bool) string {
		name := apex
		for range 1 + random.IntN(3) {
			name = []string{"a", "b", "aa", "c"}[random.IntN(4)] + "." + name
		}
		if _, parent, _ := strings.Cut(name, "."); wild && random.IntN(5) == 0 {
			return "*." + parent
		}
		return name
	}
	g := generatedZone{Zone: zoneOf(t, seed, apex, "@ 60 NS ns."+apex, "ns 60 A 192.0.2.53"), names: []string{apex}}
	for range 24 {
		owner, target := name(true), name(false)
		choices := [][]string{
			{"A 192.0.2.2", "A 192.0.2.10"},
			{"AAAA 2001:db8::1"},
			{"TXT b", "TXT aa"},
			{"MX 10 " + target},
			{"CAA 0 issue ca.example"},
			{"CNAME " + target},
			{"DNAME " + target},
			{"ALIAS " + target},
			{"ALIAS A cdn.example.net"},
			{"A 192.0.2.99 proxied"},
			{"A 192.0.2.99 proxied", "HTTPS 1 . ipv4hint=192.0.2.99"},
			{"HTTPS 1 " + target},
			{"NS " + target},
			{"NS ns." + apex, "DS 1 13 2 " + strings.Repeat("ab", 32), "A 192.0.2.54"},
		}
		next, ttl := *g.Zone, 60*(1+random.IntN(3))
		for _, line := range choices[random.IntN(len(choices))] {
			next.Records = slices.Concat(next.Records, zoneOf(t, seed, apex, fmt.Sprint(owner, ". ", ttl, " ", line)).Records)
		}
		in := snapshot.Input{Now: time.Unix(1, 0), Zones: []snapshot.ZoneInput{{Workspace: "w", Zone: &next}}}
		if _, _, err := snapshot.Build(in, snapshot.Meta{Version: 1}); err == nil {
			g.Zone = &next
		}
		_, parent, _ := strings.Cut(owner, ".")
		g.names = append(g.names, owner, parent, "x."+owner)
	}
	g.challenges = challenges(name(false)+"=token", "x."+name(false)+"=token")
	for _, c := range g.challenges {
		g.names = append(g.names, c.Name.String(), c.Name.Parent().String())
	}
	g.names = append(g.names, strings.Repeat("x.", (252-len(apex))/2)+apex, `\000.`+apex)
	slices.Sort(g.names)
	g.names = slices.Compact(g.names)
	return g
}

// hostGenerated signs the zones, and gives their heads the addresses that the node answers with.
func hostGenerated(t testing.TB, generated []generatedZone, others ...*zone.Zone) *hosted {
	for _, g := range generated {
		others = append(others, g.Zone)
	}
	h := host(t).unlimited()
	v := viewOf(t, 5, edge.Options{External: &countdown{1 << 30}}, others...)
	h.config.Live.Store(v)
	for _, g := range generated {
		h.sign(g.Name.String()).put(g.Name.String(), func(s *zonedns.State) {
			s.Challenges, s.Head.Addresses, s.Head.Aliases = g.challenges, addrs("198.51.100.1 198.51.100.2"), map[zone.Name]zonedns.Alias{}
			for _, a := range h.zone(g.Name.String()).Records.Aliases() {
				var target zonedns.Alias
				for _, rrtype := range addressTypes {
					for _, rdata := range recordData(nil, v.Flatten(&a, rrtype, new([rrset.MaxName]byte)).Set) {
						address, _ := netip.AddrFromSlice(rdata)
						target.Addresses = append(target.Addresses, address)
					}
				}
				s.Head.Aliases[a.Record.Target()] = target
			}
		})
	}
	return h
}

// dataOf returns the sorted records without DNSSEC records and TTLs.
func dataOf(records []mdns.RR) (out []string) {
	for _, rr := range records {
		if t := rr.Header().Rrtype; t != mdns.TypeRRSIG && t != mdns.TypeNSEC && t != mdns.TypeOPT {
			out = append(out, setName(rr.Header().Name, t)+" "+strings.TrimPrefix(rr.String(), rr.Header().String()))
		}
	}
	slices.Sort(out)
	return out
}

func ofType(records []mdns.RR, rrtype uint16) []mdns.RR {
	return slices.DeleteFunc(slices.Clone(records), func(rr mdns.RR) bool { return rr.Header().Rrtype != rrtype })
}

// TestGeneratedZones compares signed answers with unsigned ones and with the transfer. The integration
// suite checks the same zones with real validators.
func TestGeneratedZones(t *testing.T) {
	for seed := range seeds(2) {
		g := generateZone(t, seed)
		h := hostGenerated(t, []generatedZone{g})
		transfer := h.transferred(g.Name.String())
		h.checkChain(transfer)
		for _, name := range g.names {
			h.checkName(name, transfer)
		}
		if t.Failed() {
			t.Fatalf("seed %d: %v", seed, g.Records)
		}
	}
}

func (h *hosted) checkName(name string, transfer []mdns.RR) {
	var denials []*mdns.NSEC
	var answered []uint16
	checked := map[string]bool{}
	for _, qtype := range generatedTypes {
		plain, m := h.ask(name+" "+qtype), h.send("192.0.2.99", overTCP, queryOf(name+" "+qtype+" DO CO"))
		if m.Rcode != plain.Rcode || !slices.Equal(dataOf(m.Answer), dataOf(plain.Answer)) {
			h.Errorf("got %v, but without DO %v", m, plain)
		}
		if text := brief(recordsOf(m)); !checked[text] {
			checked[text] = true
			h.checkSignatures(m)
		}
		for _, rr := range ofType(m.Ns, mdns.TypeNSEC) {
			if rr.Header().Name == name+"." {
				denials = append(denials, rr.(*mdns.NSEC))
			}
		}
		if qtype == "ANY" || len(m.Answer) == 0 || m.Answer[0].Header().Name != name+"." {
			continue
		}
		rrtype := m.Answer[0].Header().Rrtype
		answered = append(answered, rrtype)
		want, got := dataOf(ofType(transfer, rrtype)), dataOf(m.Answer[:1])[0]
		// A transfer only knows that an alias is proxied from its head, which can change an HTTPS set.
		if rrtype != mdns.TypeHTTPS && slices.ContainsFunc(ofType(transfer, rrtype), ownedBy(name)) && !slices.Contains(want, got) {
			h.Errorf("the transfer lacks %s", got)
		}
	}
	for _, nsec := range denials {
		for _, rrtype := range answered {
			if !slices.Contains(nsec.TypeBitMap, rrtype) {
				h.Errorf("%v denies %s, which has an answer", nsec, mdns.Type(rrtype))
			}
		}
	}
}

func ownedBy(name string) func(mdns.RR) bool {
	return func(rr mdns.RR) bool { return rr.Header().Name == name+"." }
}

func redirectedBy(dnames []mdns.RR, rr mdns.RR) bool {
	return slices.ContainsFunc(dnames, func(d mdns.RR) bool {
		owner, name := d.Header().Name, rr.Header().Name
		return len(name) > len(owner) && mdns.IsSubDomain(owner, name)
	})
}

// checkSignatures checks that the answer and authority sections are signed, and that a denial has a proof.
func (h *hosted) checkSignatures(m *mdns.Msg) {
	signed := h.verify(recordsOf(m))
	for i, rr := range slices.Concat(m.Answer, m.Ns) {
		head := rr.Header()
		synthesised := head.Rrtype == mdns.TypeCNAME && redirectedBy(ofType(m.Answer, mdns.TypeDNAME), rr)
		delegation := head.Rrtype == mdns.TypeNS && i >= len(m.Answer)
		if head.Rrtype != mdns.TypeRRSIG && (signed[setName(head.Name, head.Rrtype)] == nil) != (synthesised || delegation) {
			h.Errorf("%v is wrongly signed or unsigned in %v", rr, m)
		}
	}
	if proofs := len(ofType(m.Ns, mdns.TypeNSEC)) + len(ofType(m.Ns, mdns.TypeDS)); proofs != min(len(m.Ns), 1) {
		h.Errorf("%d proofs in %v", proofs, m)
	}
}

// checkChain checks the signatures of a transfer, and that its NSEC records form a loop and list the
// signed types.
func (h *hosted) checkChain(transfer []mdns.RR) {
	signed, chain := h.verify(transfer), ofType(transfer, mdns.TypeNSEC)
	for i, rr := range chain {
		nsec := rr.(*mdns.NSEC)
		if next := chain[(i+1)%len(chain)].Header().Name; nsec.NextDomain != next {
			h.Errorf("%v is followed by %s", nsec, next)
		}
		for _, rrtype := range nsec.TypeBitMap {
			id := setName(nsec.Hdr.Name, rrtype)
			if unsigned := rrtype == mdns.TypeRRSIG || rrtype == mdns.TypeNS && i > 0; (signed[id] == nil) != unsigned {
				h.Errorf("%s is wrongly signed or unsigned", id)
			}
			delete(signed, id)
		}
	}
	if len(signed) > 0 || len(chain) == 0 {
		h.Errorf("the chain %v lacks %v", chain, signed)
	}
	if strings.Contains(fmt.Sprint(transfer), "192.0.2.99") {
		h.Error("the transfer reveals an origin")
	}
}

func TestTransfersAreIdenticalOnEveryNode(t *testing.T) {
	g := generateZone(t, 1)
	first, apex := hostGenerated(t, []generatedZone{g}), g.Name.String()
	second := host(t, g.Zone, zoneOf(t, 9, "example.net", "cdn 0 A 192.0.2.1 proxied"))
	second.put(apex, func(s *zonedns.State) { *s = first.state(apex).State })
	if a, b := fmt.Sprint(first.transferred(apex)), fmt.Sprint(second.transferred(apex)); a != b || !strings.Contains(a, "RRSIG") {
		t.Errorf("one node sends %s, and the other %s", a, b)
	}
}

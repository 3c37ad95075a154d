package dns

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// hosted is a node's DNS server, with zones that can have a state.
type hosted struct {
	testing.TB
	*Server
	r responder
}

// zoneOf parses lines of "name ttl type content", optionally followed by " proxied".
func zoneOf(t testing.TB, n int, apex string, lines ...string) *zone.Zone {
	t.Helper()
	z := &zone.Zone{ID: zone.ID(fmt.Sprintf("0198c5a0-0000-7000-8000-%012d", n)), Name: zone.MustName(apex)}
	for _, line := range lines {
		line, proxied := strings.CutSuffix(line, " proxied")
		f := strings.SplitN(line, " ", 4)
		ttl, _ := strconv.Atoi(f[1])
		r, err := zone.ParseRecord(z.Name, f[0], f[2], f[3], uint32(ttl), proxied)
		if err != nil {
			t.Fatal(err)
		}
		z.Records = append(z.Records, r)
	}
	return z
}

func addrs(list string) (out []netip.Addr) {
	for a := range strings.FieldsSeq(list) {
		out = append(out, netip.MustParseAddr(a))
	}
	return out
}

func viewOf(t testing.TB, generation uint64, o edge.Options, zones ...*zone.Zone) *edge.View {
	t.Helper()
	in := snapshot.Input{Now: time.Unix(1, 0)}
	for _, z := range zones {
		in.Zones = append(in.Zones, snapshot.ZoneInput{Workspace: "w", Zone: z})
	}
	s, _, err := snapshot.Build(in, snapshot.Meta{Version: generation})
	if err != nil {
		t.Fatal(err)
	}
	o.ServiceAddresses = addrs("198.51.100.1 198.51.100.2")
	v, err := edge.Compile(nil, s, generation, o)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// host serves zones as generation 5, without a listener.
func host(t testing.TB, zones ...*zone.Zone) *hosted {
	t.Helper()
	s, err := NewServer(Config{Live: new(edge.Live), State: new(zonedns.Table), Addr: "127.0.0.1:0", RateLimit: -1})
	if err != nil {
		t.Fatal(err)
	}
	s.config.Live.Store(viewOf(t, 5, edge.Options{}, zones...))
	return &hosted{TB: t, Server: s}
}

func (h *hosted) zone(apex string) *edge.Zone { return h.config.Live.Load().ZoneFor(apex) }

func (h *hosted) state(apex string) *zonedns.Served {
	return h.config.State.Get(zonedns.Apex(zone.MustName(apex)))
}

// put changes the state of a zone. Its first serial is 1000.
func (h *hosted) put(apex string, change func(*zonedns.State)) {
	h.Helper()
	z := h.zone(apex).Config
	s := zonedns.State{Name: z.Name, Zone: z.ID, Head: zonedns.Head{
		Serial: 999, Content: zonedns.ContentHash(z), Epoch: 1, Generation: 5,
		SignedAt: time.Now(), Addresses: addrs("203.0.113.1 2001:db8:f::1"),
	}}
	if old := h.state(apex); old != nil {
		s = old.State
	}
	s.Head.Serial++
	change(&s)
	if err := h.config.State.Put(&s, plainSecrets{}); err != nil {
		h.Fatal(err)
	}
}

// plainSecrets "decrypts" secrets that are stored as they are.
type plainSecrets struct{}

func (plainSecrets) Unseal(text string) ([]byte, error) { return []byte(text), nil }

// queryOf parses "name type", optionally followed by the flags DO and CO.
func queryOf(text string) *mdns.Msg {
	f := strings.Fields(text)
	qtype, _ := zone.ParseRRType(f[1])
	m := new(mdns.Msg).SetQuestion(mdns.Fqdn(f[0]), uint16(qtype))
	m.SetEdns0(udpSize, len(f) > 2 && f[2] == "DO")
	m.IsEdns0().SetCo(f[len(f)-1] == "CO")
	return m
}

func (h *hosted) ask(query string) *mdns.Msg {
	h.Helper()
	return h.send("192.0.2.99", overUDP, queryOf(query))
}

func (h *hosted) send(from string, via transport, query *mdns.Msg) *mdns.Msg {
	h.Helper()
	packed, err := query.Pack()
	if err != nil {
		h.Fatal(err)
	}
	size := draftSize
	if via == overTCP {
		size = tcpSize
	}
	m := new(mdns.Msg)
	h.r.now = h.config.Now()
	if err := m.Unpack(h.r.respond(&h.config, netip.MustParseAddr(from), via, packed, make([]byte, 0, size))); err != nil {
		h.Fatal(err)
	}
	return m
}

// transferred returns the records of a zone's transfer.
func (h *hosted) transferred(apex string) (all []mdns.RR) {
	h.Helper()
	records, err := h.config.contents(h.state(apex))
	if err != nil {
		h.Fatal(err)
	}
	for record := range records {
		rr, end, err := mdns.UnpackRR(record, 0)
		if err != nil || end != len(record) {
			h.Fatalf("record %x: %v", record, err)
		}
		all = append(all, rr)
	}
	return all
}

// brief prints records with names relative to example.com, and with the varying data left out.
func brief(records []mdns.RR) string {
	var out []string
	for _, rr := range records {
		f := strings.Fields(rr.String())
		switch rr := rr.(type) {
		case *mdns.OPT:
			continue
		case *mdns.SOA:
			f = append(f[:4], fmt.Sprint(rr.Serial))
		case *mdns.RRSIG, *mdns.DNSKEY, *mdns.CDNSKEY, *mdns.CDS, *mdns.DS:
			f = f[:5]
		}
		out = append(out, strings.Join(f, " "))
	}
	return strings.NewReplacer(".example.com.", "", "example.com.", "@", " IN ", " ").Replace(strings.Join(out, ", "))
}

// expect checks the response code and the three sections of the answer to each query.
func (h *hosted) expect(answers map[string]string) {
	h.Helper()
	for query, want := range answers {
		q := queryOf(query)
		q.Id = 0 // no rotation
		m := h.send("192.0.2.99", overUDP, q)
		got := strings.Join([]string{mdns.RcodeToString[m.Rcode], brief(m.Answer), brief(m.Ns), brief(m.Extra)}, " | ")
		if got = strings.TrimRight(got, " |"); got != want {
			h.Errorf("%s:\n got %s\nwant %s", query, got, want)
		}
	}
}

package replay

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// hit is a request to www with its response. Headers are separated by "|".
type hit struct {
	line       string // "/path?query" or "METHOD /path"
	sent       string
	status     int // default 200
	got, body  string
	from       string // default: an address that no other hit has
	wait, idle time.Duration
	secure     bool
	then       time.Duration // passes after the hit
}

type (
	hits  = []hit
	edits = []edit
)

func headers(text string) http.Header {
	h := http.Header{}
	for line := range strings.SplitSeq(text, "|") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			h.Add(name, value)
		}
	}
	return h
}

func times(n int, h hit) hits { return slices.Repeat(hits{h}, n) }

// sampleOf records the hits, and queries such as "db A".
func sampleOf(v *edge.View, all hits, queries ...string) *traffic.Recorder {
	now := time.Now()
	recorder, z := traffic.NewRecorder(func() time.Time { return now }), v.Host(www)
	for i, h := range all {
		method, target, found := strings.Cut(h.line, " ")
		if !found {
			method, target = http.MethodGet, h.line
		}
		r := traffic.Request{Method: method, Host: www, ProtoMajor: 2, Header: headers(h.sent)}
		r.Path, r.Query, _ = strings.Cut(target, "?")
		r.ContentLength, _ = strconv.ParseInt(r.Header.Get("Content-Length"), 10, 64)
		r.Peer = netip.MustParseAddr(cmp.Or(h.from, fmt.Sprintf("198.18.0.%d", i)))
		if h.secure {
			r.SNI, r.TLSVersion = www, tls.VersionTLS13
		}
		var visit traffic.Visit
		if !recorder.Begin(&visit, v, z, www, r.Path, r.Header, now) {
			panic("the request was not sampled")
		}
		visit.Capture(&r)
		status, o := cmp.Or(h.status, http.StatusOK), evaluate(v, &r)
		if visit.Decided(z, &o.Decision); o.served {
			f := visit.Fingerprint
			f.Waited(h.wait)
			f.Head(status, headers(cmp.Or(h.got, html)))
			f.Await()
			now = now.Add(h.idle)
			f.Body([]byte(cmp.Or(h.body, r.Path)))
			f.Complete()
		}
		visit.End(cmp.Or(o.Status, status), now)
		now = now.Add(h.then)
	}
	for i, q := range queries {
		name, rrtype, _ := strings.Cut(q, " ")
		wire, _ := rrset.AppendWire(nil, name+".example.com")
		traffic.QueryFrom(recorder, netip.AddrFrom4([4]byte{198, 18, 0, byte(i)}), z, 0, wire, uint16(must(zone.ParseRRType(rrtype))))
	}
	return recorder
}

const html = "Content-Type: text/html"

// scenario is a change with its traffic. want is part of the text of each harmful effect, separated
// by " & ", or empty if the change is harmless.
type scenario struct {
	before, after edits
	hits          hits
	want          string
}

func (s scenario) replay(t *testing.T, queries ...string) *evidence.Impact {
	before := compile(nil, 1, site(s.before...))
	c := &Comparison{Before: before, After: compile(before, 2, site(s.after...)), Now: time.Now()}
	impact := c.run(t.Context(), sampleOf(before, s.hits, queries...), time.Hour)
	impact.Effects = slices.DeleteFunc(impact.Effects, func(e evidence.ImpactEffect) bool { return e.Kind == evidence.KindCost })
	exposes := slices.ContainsFunc(impact.Effects, func(e evidence.ImpactEffect) bool { return e.Kind == evidence.KindExposure })
	if exposes && exposure.Widening(before.Host(www).Config, c.After.Host(www).Config) == "" {
		t.Error("replay finds an exposure, but an undo with this edit would need no review")
	}
	return impact
}

func harmful(impact *evidence.Impact) []evidence.ImpactEffect {
	return slices.DeleteFunc(slices.Clone(impact.Effects), func(e evidence.ImpactEffect) bool { return !e.Harmful })
}

func (s scenario) check(t *testing.T, queries ...string) {
	impact := s.replay(t, queries...)
	var want []string
	if s.want != "" {
		want = strings.Split(s.want, " & ")
	}
	got := harmful(impact)
	if len(got) != len(want) || slices.ContainsFunc(want, func(text string) bool {
		return !slices.ContainsFunc(got, func(e evidence.ImpactEffect) bool { return strings.Contains(e.Change()+" "+e.Example, text) })
	}) {
		t.Errorf("got %q, want %q", impact.Harm(), want)
	}
	if text := fmt.Sprint(impact); strings.Contains(text, "secret") || strings.Contains(text, "198.18.") {
		t.Errorf("the report contains private data: %s", text)
	}
}

func checkAll(t *testing.T, all map[string]scenario) {
	for name, s := range all {
		t.Run(name, func(t *testing.T) { s.check(t) })
	}
}

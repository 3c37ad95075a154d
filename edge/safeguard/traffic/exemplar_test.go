package traffic

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/zone"
)

// agedSite is a recorder whose clock the test advances.
type agedSite struct {
	*Recorder
	view *edge.View
	time time.Time
}

const agedHost = "www.z0.example"

func newAgedSite(t *testing.T, zones int) *agedSite {
	s := &agedSite{view: viewOf(t, nil, 1, zones, nil), time: time.Now()}
	s.Recorder = NewRecorder(func() time.Time { return s.time })
	SetRandom(s.Recorder, rand.NewPCG(1, 1))
	return s
}

func (s *agedSite) send(r Request, status int) {
	if r.Host == "" {
		r.Host = agedHost
	}
	s.serve(s.view, s.view.Host(r.Host), &r, status, s.time)
}

// after lets time pass, and returns the samples of the first zone.
func (s *agedSite) after(d time.Duration) []Sample {
	s.time = s.time.Add(d)
	s.sweep(true)
	samples, _ := s.Samples(s.view.Host(agedHost))
	return samples
}

func TestExemplarsLastAWeek(t *testing.T) {
	s, session := newAgedSite(t, 1), http.Header{"Cookie": {"login=1"}}
	s.send(Request{Method: "POST", Path: "/api/media", Header: session, ContentLength: 5 << 20}, 201)
	s.send(Request{Method: "GET", Path: "/api/me", Header: session}, 200)
	s.send(Request{Method: "GET", Path: "/missing"}, 404)
	for round := range 3 {
		for i := range 10 {
			s.send(Request{Method: "POST", Path: fmt.Sprint("/api/posts/", round, i), Header: session, ContentLength: 100}, 200)
			s.send(Request{Method: "GET", Path: fmt.Sprint("/api/posts/", round, i), Header: http.Header{"Cookie": {"_ga=1"}}}, 200)
		}
		s.after(24 * time.Hour)
	}
	kinds, largest := map[string]int{}, int64(0)
	for _, e := range s.after(3 * 24 * time.Hour) {
		kinds[fmt.Sprint(e.Request().Method, " ", SignedIn(&e))]++
		largest = max(largest, e.Request().ContentLength)
		if !e.Exemplar || e.Volume > 0.001 || e.Response().Status != e.Status {
			t.Errorf("got %+v, want a successful exemplar with a small volume", e)
		}
	}
	if got := fmt.Sprint(kinds); got != "map[GET false:4 GET true:1 POST true:4]" || largest != 5<<20 {
		t.Errorf("kept %s, with a body of up to %d bytes", got, largest)
	}
	if left := s.after(maxExemplarAge); len(left) > 0 || s.exemplarBytes.Used() != 0 {
		t.Errorf("%d exemplars and %d bytes remain after a week", len(left), s.exemplarBytes.Used())
	}
}

func TestExemplarsHoldNoCredentials(t *testing.T) {
	s := newAgedSite(t, 1)
	const token = "hunter2Zx81Qp04Lm77"
	s.send(Request{
		Method: "POST", Path: "/hooks/" + token, Query: "do=edit&api_key=hunter2&k=" + token, RawTarget: "//hooks/" + token + "?do=edit&api_key=hunter2",
		Header: http.Header{
			"Cookie": {"DokuWiki=hunter2; theme=hunter2"}, "Authorization": {"Bearer hunter2"}, "X-Hub-Signature": {"sha256=hunter2"},
			"Referer": {"https://example.org/reset?token=hunter2"}, "X-Unusual": {token}, "User-Agent": {"Mozilla/5.0 (X11; Linux x86_64)"},
		},
	}, 200)
	e := s.after(time.Hour)[0]
	if strings.Contains(e.data, "hunter2") {
		t.Errorf("the exemplar holds a credential: %q", e.data)
	}
	r := e.Request()
	got := fmt.Sprint(r.Path, " ", r.Query, r.Header["Cookie"], r.Header["Authorization"], r.Header["User-Agent"])
	const want = "/hooks/redacted do=edit&api_key=redacted&k=redacted[DokuWiki=redacted; theme=redacted] [Bearer redacted] [Mozilla/5.0 (X11; Linux x86_64)]"
	if got != want || !SignedIn(&e) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRecentSampleHidesItsExemplar(t *testing.T) {
	s := newAgedSite(t, 1)
	s.send(Request{Method: "GET", Path: "/"}, 200)
	s.after(time.Hour)
	s.send(Request{Method: "GET", Path: "/"}, 200)
	if got := s.after(0); len(got) != 1 || got[0].Exemplar {
		t.Errorf("got %+v, want only the recent sample", got)
	}
}

var secureWrites = map[string]Request{
	"direct":         {Method: "POST", Path: "/write", TLSVersion: tls.VersionTLS13},
	"behind a proxy": {Method: "POST", Path: "/write", Header: http.Header{"X-Forwarded-Proto": {"https"}}},
}

// A redirect to HTTPS breaks the clients that still write over plain HTTP.
func TestEachSchemeHasItsExemplars(t *testing.T) {
	for name, secure := range secureWrites {
		s := newAgedSite(t, 1)
		s.send(secure, 204)
		s.send(Request{Method: "POST", Path: "/write"}, 204)
		s.after(time.Hour)
		s.send(secure, 204)
		got := s.after(0)
		isPlain := func(sample Sample) bool {
			r := sample.Request()
			return r.TLSVersion == 0 && r.Header["X-Forwarded-Proto"] == nil
		}
		if len(got) != 2 || isPlain(got[0]) == isPlain(got[1]) {
			t.Errorf("%s: got %d samples, want one for each scheme", name, len(got))
		}
	}
}

func TestHTTPSSampleDoesNotHideAPlainEntry(t *testing.T) {
	for name, secure := range secureWrites {
		s := newAgedSite(t, 1)
		s.send(secure, 204)
		for version, want := range map[uint16]int{0: 1, tls.VersionTLS12: 0} {
			entry := learned.Entry{Name: agedHost, Method: "POST", Path: "/write", Status: 204, TLSVersion: version, Restored: true}
			if got, _ := learnedSamples([]learned.Entry{entry}, s.after(0), nil); len(got) != want {
				t.Errorf("%s, entry with TLS version %x: got %d samples, want %d", name, version, len(got), want)
			}
		}
	}
}

func TestExemplarsAreBounded(t *testing.T) {
	s := newAgedSite(t, 30)
	s.send(Request{Method: "PUT", Path: "/nightly"}, 200)
	for round := range 3 {
		for i := range 2 * maxZoneExemplars {
			s.send(Request{Method: "GET", Path: fmt.Sprintf("/%c%c%c", 'a'+round, 'a'+i%26, 'a'+i/26)}, 200)
		}
		s.after(2 * exemplarTenure)
	}
	kept := s.after(0)
	if len(kept) != maxZoneExemplars || kept[0].Request().Method != "PUT" {
		t.Errorf("kept %d exemplars, starting with %+v; want %d with the write", len(kept), kept[0].Request(), maxZoneExemplars)
	}
	for z := 1; z < 30; z++ {
		for i := range 26 {
			s.send(Request{Method: "GET", Host: fmt.Sprintf("www.z%d.example", z), Path: fmt.Sprintf("/%c/%s", 'a'+i, strings.Repeat("a/", 4000))}, 200)
		}
		s.after(time.Hour)
	}
	last, _ := s.Samples(s.view.Host("www.z29.example"))
	if used := s.exemplarBytes.Used(); used > maxExemplarMemory || used < maxExemplarMemory/2 || len(last) < 5 {
		t.Errorf("exemplars use %d bytes, and the last zone has %d", used, len(last))
	}
}

func TestExemplarsEndWithSampling(t *testing.T) {
	for name, next := range map[string]func(*edge.View) *edge.View{
		"no_replay": func(v *edge.View) *edge.View {
			return viewOf(t, v, 2, 2, func(z *zone.Zone) { z.Settings.NoReplay = true })
		},
		"removed": func(v *edge.View) *edge.View { return viewOf(t, v, 2, 1, nil) },
	} {
		s := newAgedSite(t, 2)
		s.send(Request{Method: "GET", Host: "www.z1.example", Path: "/"}, 200)
		s.after(time.Hour)
		held := s.exemplarBytes.Used()
		s.Swapping(s.view, next(s.view))
		s.after(time.Minute)
		if held == 0 || s.exemplarBytes.Used() != 0 {
			t.Errorf("%s: exemplars went from %d to %d bytes", name, held, s.exemplarBytes.Used())
		}
	}
}

func TestRareWriteOnABusyPathIsSampled(t *testing.T) {
	s := newAgedSite(t, 1)
	for i := range 50_000 {
		s.send(Request{Method: "GET", Path: "/api/posts"}, 200)
		s.send(Request{Method: "POST", Path: "/api/views", ContentLength: 10}, 200)
		if i == 40_000 {
			s.send(Request{Method: "POST", Path: "/api/media", ContentLength: 1 << 20}, 201)
			s.send(Request{Method: "DELETE", Path: "/api/posts"}, 200)
		}
	}
	samples := s.after(time.Hour)
	for _, line := range []string{"POST /api/media", "DELETE /api/posts"} {
		if !slices.ContainsFunc(samples, func(e Sample) bool { return e.Request().Method+" "+e.Request().Path == line }) {
			t.Errorf("%s was not kept", line)
		}
	}
}

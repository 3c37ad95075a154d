package replay

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

const (
	// fallbackGroups is the number of first path segments with the same HTML body that make it an
	// application's fallback page.
	fallbackGroups = 3
	// sweepGroups is the number of first path segments, which no visitor uses, that make a client a scanner.
	sweepGroups = 8
	// A client is failing if it has minFailures samples that failed, and twice as many as succeeded.
	minFailures = 5
)

// agent approximates one program. Several can share an address.
type agent struct {
	client    netip.Addr
	userAgent string
}

func (v *exchange) agent() agent { return agent{v.client, v.request.Header.Get("User-Agent")} }

// area is the first segment of a path on a host.
type area struct{ host, segment string }

func (v *exchange) area() area {
	segment, _, _ := strings.Cut(strings.TrimPrefix(v.request.Path, "/"), "/")
	return area{v.request.Host, segment}
}

type hostBody struct {
	host string
	hash uint64
}

// visitors tells real visitors from scanners and attackers whose requests happen to succeed.
type visitors struct {
	fallbacks map[hostBody]bool // hash 0 is set if the host has any
	// used holds the areas that real visitors request, and recognised the hosts that have any.
	used       map[area]bool
	recognised map[string]bool
	probes     map[*traffic.Sample]bool // requests that got the fallback page instead of a 404
	scanners   map[agent]bool
	failing    map[netip.Addr]bool
}

func newVisitors(visits []*exchange) *visitors {
	s := &visitors{
		fallbacks: map[hostBody]bool{}, used: map[area]bool{}, recognised: map[string]bool{},
		probes: map[*traffic.Sample]bool{}, scanners: map[agent]bool{}, failing: map[netip.Addr]bool{},
	}
	s.findFallbacks(visits)
	s.findVisitors(visits)
	s.findSweeps(visits)
	s.findFailing(visits)
	return s
}

func (s *visitors) findFallbacks(visits []*exchange) {
	areas := map[hostBody]map[area]bool{}
	for _, v := range visits {
		if r := &v.response; r.Status == http.StatusOK && r.Hash != 0 && isHTML(r.Header) {
			key := hostBody{v.request.Host, r.Hash}
			if addTo(areas, key, v.area()) >= fallbackGroups {
				s.fallbacks[key], s.fallbacks[hostBody{host: key.host}] = true, true
			}
		}
	}
}

// addTo adds value to the set for key, and returns the size of the set.
func addTo[K, V comparable](sets map[K]map[V]bool, key K, value V) int {
	if sets[key] == nil {
		sets[key] = map[V]bool{}
	}
	sets[key][value] = true
	return len(sets[key])
}

// gotFallback reports whether v got the fallback page for a path other than the front page. Without
// a body to compare, any HTML counts.
func (s *visitors) gotFallback(v *exchange) bool {
	return v.request.Path != "/" && v.response.Status == http.StatusOK && isHTML(v.response.Header) &&
		s.fallbacks[hostBody{v.request.Host, v.response.Hash}]
}

// inSession reports whether v has credentials, or headers that show a browser following a link.
func (v *exchange) inSession() bool { return v.user != "" || traffic.FromBrowser(v.request.Header) }

func (s *visitors) findVisitors(visits []*exchange) {
	served := map[agent]bool{} // they got more than the fallback page
	for _, v := range visits {
		switch fallback := s.gotFallback(v); {
		case fallback && traffic.ProbePath(v.request.Path) && !v.inSession():
			s.probes[v.Sample], s.scanners[v.agent()] = true, true
		case !fallback && v.request.Path != "/" && v.response.Status/100 == 2:
			served[v.agent()] = true
		}
	}
	for _, v := range visits {
		browser := v.request.Header["Accept-Language"] != nil || strings.Contains(v.request.Header.Get("Accept"), "text/html")
		if v.inSession() || !s.probes[v.Sample] && (served[v.agent()] || browser && !s.scanners[v.agent()]) {
			s.used[v.area()], s.recognised[v.request.Host] = true, true
		}
	}
}

// unwanted reports whether v got the fallback page in an area that no real visitor uses.
func (s *visitors) unwanted(v *exchange) bool { return s.gotFallback(v) && !s.used[v.area()] }

// findSweeps finds scanners that try many paths of any form.
func (s *visitors) findSweeps(visits []*exchange) {
	areas := map[agent]map[area]bool{}
	for _, v := range visits {
		if s.unwanted(v) && s.recognised[v.request.Host] {
			addTo(areas, v.agent(), v.area())
		}
	}
	for _, v := range visits {
		if s.unwanted(v) && len(areas[v.agent()]) >= sweepGroups {
			s.probes[v.Sample], s.scanners[v.agent()] = true, true
		}
	}
}

func (s *visitors) findFailing(visits []*exchange) {
	failed, succeeded := map[netip.Addr]int{}, map[netip.Addr]int{}
	for _, v := range visits {
		switch refused := v.Status/100 == 4 && v.Status != traffic.StatusAbandoned; {
		case refused || s.probes[v.Sample]:
			failed[v.client]++
		case v.Status < http.StatusBadRequest && !v.Local:
			succeeded[v.client]++
		}
	}
	for client, n := range failed {
		s.failing[client] = n >= minFailures && n >= 2*succeeded[client]
	}
}

// excuseRefusals clears the harm from refusals that affect no real visitor.
func (z *zoneRun) excuseRefusals() {
	var refusals []*sampleEffect
	for i := range z.effects {
		if f := &z.effects[i]; f.Harmful && f.refusal && f.rule != nil && f.visit.user == "" {
			refusals = append(refusals, f)
		}
	}
	if len(refusals) == 0 {
		return
	}
	s, againstProbes := newVisitors(z.history().visits), map[hostRule]bool{}
	for _, f := range z.effects {
		if f.rule != nil && f.visit != nil && s.probes[f.visit.Sample] {
			againstProbes[hostRule{f.Name, f.rule}] = true
		}
	}
	for _, f := range slices.DeleteFunc(refusals, z.closesHost) {
		v := f.visit
		// A path that could be a route counts as a probe only in the company of evident ones.
		likelyProbe := s.unwanted(v) && againstProbes[hostRule{f.Name, f.rule}] && (s.scanners[v.agent()] || s.recognised[v.request.Host])
		switch {
		case s.probes[v.Sample] || likelyProbe:
			f.Harmful, f.Before = false, f.Before+" (fallback page)"
		case s.failing[v.client] && (f.Kind == evidence.KindRateLimit || !z.matchesStrangers(f)):
			f.Harmful, f.Before = false, f.Before+" (client that mostly fails)"
		}
	}
}

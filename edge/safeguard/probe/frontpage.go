package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// frontPage probes "/" on one host, over HTTP and, if it has a certificate, HTTPS.
type frontPage struct {
	m       *Monitor
	host    string
	zone    string
	schemes []schemeProbe
	// probedHosts holds the hosts that have a frontPage in the same rollout.
	probedHosts []string
	// visited holds the requests that worked before the change, including the targets of redirects.
	visited []traffic.Request

	// previous is the view from before the change, or nil if the page's assets are not probed.
	previous *edge.View
	// assetsLoaded is set once they have all worked. They are not requested again.
	assetsLoaded atomic.Bool
}

type schemeProbe struct {
	scheme string
	before int // the status before the change, or 0 if unknown
	// anyStatus disables the status comparison. It is set if the status will not come from the
	// origin, or if a zone check covers the page.
	anyStatus bool
	assets    []runner.Asset // that the page named before the change
}

// statusLoop is the pseudo-status of a page that redirects in a loop. It is outside the range of HTTP
// statuses, so it cannot be confused with an origin's response.
const statusLoop = http.StatusLoopDetected + 1000

// planFrontPage records how the host responds before the change.
func (s *session) planFrontPage(ctx context.Context, p *recurring, page *frontPage, live, candidate *edge.View, handling *traffic.Handling) {
	for _, scheme := range []string{"http", "https"} {
		if !s.m.offers(candidate, scheme, page.host) {
			continue
		}
		request := s.m.frontPageOf(scheme, page.host)
		// The probe of the target covers a redirect by the node that stays as it is.
		if !p.isNew && !handling.Affects(&request) && page.leadsToOtherProbe(candidate, &request) {
			continue
		}
		probe := schemeProbe{scheme: scheme, anyStatus: hasCheck(p.zone, page.host, "/")}
		if !p.isNew && s.m.offers(live, scheme, page.host) {
			var visited []traffic.Request
			err := s.m.baseline(ctx, func(ctx context.Context) error {
				r := s.unchanged(page.host)
				response := r.Fetch(ctx, request)
				visited = append(response.Earlier, response.Request)
				probe.before, probe.assets = statusOf(response), r.Assets(response)
				return cmp.Or(response.Err, schemeProbe{}.compare(probe.before))
			})
			if err != nil && ctx.Err() == nil {
				continue // this scheme already fails before the change
			}
			if err != nil {
				p.slow, p.passed = true, true
			}
			page.visited = append(page.visited, visited...)
			p.pageWorked = probe.worked()
			if !affects(handling, visited) {
				continue
			}
		}
		// Replay has asked about the node's own refusals. A probe must not undo what was accepted.
		probe.anyStatus = probe.anyStatus || s.m.comparison(live, candidate).Decides(&request)
		page.schemes = append(page.schemes, probe)
	}
	if s.canAskAuthor() && !p.zone.Config.Settings.NoCompare {
		page.previous = live
	}
	leastFailure := http.StatusInternalServerError
	if p.pageWorked {
		leastFailure = http.StatusBadRequest
	}
	p.failsWithout, p.requests = s.failsWithout(page.visited, leastFailure), page.visited
	if len(p.requests) == 0 {
		p.requests = []traffic.Request{s.m.frontPageOf("http", page.host)}
	}
}

// leadsToOtherProbe reports whether the node itself redirects r to a front page that is probed.
func (p *frontPage) leadsToOtherProbe(v *edge.View, r *traffic.Request) bool {
	arrival := replay.Arrive(v, r)
	if arrival == nil {
		return false
	}
	last := arrival.Last
	isOther := last.Host != r.Host || runner.Scheme(last) != runner.Scheme(r)
	return isOther && last.Target() == "/" && slices.Contains(p.probedHosts, last.Host)
}

// canAskAuthor reports whether an effect that a probe finds can be matched against the author's
// consent. Blanket consent has accepted it already.
func (s *session) canAskAuthor() bool { return !s.terms.AcceptImpact }

func hasBackend(v *edge.View, host string) bool {
	z := v.Host(host)
	return z != nil && new(decision.Decision).HasBackend(z, host)
}

// affects reports whether a change can affect any of the requests.
func affects(h *traffic.Handling, requests []traffic.Request) bool {
	return slices.ContainsFunc(requests, func(r traffic.Request) bool { return h.Affects(&r) })
}

// hasCheck reports whether z has a zone check for target on host.
func hasCheck(z *edge.Zone, host, target string) bool {
	for _, c := range z.Config.Settings.Checks {
		if u, err := url.Parse(c.URL); err == nil && c.URL != "" && c.Host().String() == host && u.RequestURI() == target {
			return true
		}
	}
	return false
}

// offers reports whether the node accepts connections for host with the scheme.
func (m *Monitor) offers(v *edge.View, scheme, host string) bool {
	certificate, _ := v.Certificate(host)
	return scheme == "http" || scheme == "https" && certificate != nil && m.c.HTTPS != ""
}

// frontPageOf returns the node's own request for "/".
func (m *Monitor) frontPageOf(scheme, host string) traffic.Request {
	r, _ := m.backends.Node.RequestFor(scheme + "://" + host + "/") // the host is a configured name
	return r
}

func (p *frontPage) ask(ctx context.Context) error {
	for i, probe := range p.schemes {
		r := p.m.listeners()
		response := r.Fetch(ctx, p.m.frontPageOf(probe.scheme, p.host))
		if response.Err != nil {
			return fmt.Errorf("host %s over %s: %w", p.host, probe.scheme, response.Err)
		}
		if err := probe.compare(statusOf(response)); err != nil {
			return fmt.Errorf("host %s: %w over %s", p.host, err, probe.scheme)
		}
		// Visitors use the last scheme, which is HTTPS if the host has it.
		if i == len(p.schemes)-1 && probe.before/100 == 2 {
			return p.loadAssets(ctx, r, r.Assets(response), probe.assets)
		}
	}
	return nil
}

// loadAssets requests the scripts and styles of the page. Only some nodes do that before the change is
// published, and each node may have its own copy of the files.
func (p *frontPage) loadAssets(ctx context.Context, r *runner.Runner, assets, before []runner.Asset) error {
	if p.previous == nil || p.assetsLoaded.Load() {
		return nil
	}
	old := runner.InProcess(r.Node, p.m.c.Traffic, p.previous, nil)
	for _, a := range assets[:min(len(assets), runner.MaxAssets)] {
		// Replay has asked about a script that a rule refuses.
		if a.Request.Method != "" && replay.RefusesStrangers(r.View, &a.Request) {
			continue
		}
		failure := r.Load(ctx, &a).Failure
		if failure == nil || (!a.Introduced(before) && old.Load(ctx, &a).Failure != nil) {
			continue
		}
		id := evidence.AssetID(p.zone, p.host, a.Cause())
		return harmError{{
			ID: id, Accept: id, Kind: evidence.KindRequest, Zone: p.zone, Name: p.host, Harmful: true, Example: evidence.FrontPage,
			Cause: a.Cause(), Before: "working page", After: "its " + a.String() + " " + failure.Error(),
		}}
	}
	p.assetsLoaded.Store(true)
	return nil
}

func statusOf(r *runner.Response) int {
	if r.Loops {
		return statusLoop
	}
	return r.Status
}

func (p schemeProbe) worked() bool { return p.before != 0 && p.before < http.StatusBadRequest }

// compare returns an error if status is a server error or a redirect loop, or is a 4xx for a page
// that worked before. Status 429 passes, because an origin may rate limit the probes.
func (p schemeProbe) compare(status int) error {
	switch {
	case p.anyStatus, status == http.StatusTooManyRequests:
	case status == statusLoop:
		return errors.New("redirected in a loop")
	case status >= http.StatusInternalServerError:
		return &runner.StatusError{Status: status, Text: fmt.Sprintf("returned %d %s", status, http.StatusText(status))}
	case status >= http.StatusBadRequest && p.worked():
		return &runner.StatusError{Status: status, Text: fmt.Sprintf("returned %d %s instead of %d", status, http.StatusText(status), p.before)}
	}
	return nil
}

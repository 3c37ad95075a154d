package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/traffic"
)

// frontPage probes "/" on one host, over HTTP and, if it has a certificate, HTTPS.
type frontPage struct {
	m       *Monitor
	host    string
	schemes []schemeProbe
	// visited holds the URLs that worked before the change, including the targets of redirects.
	visited []*url.URL
}

type schemeProbe struct {
	scheme string
	before int // the status before the change, or 0 if unknown
	// anyStatus disables the status comparison. It is set if the status will not come from the
	// origin, or if a zone check covers the page.
	anyStatus bool
}

// maxRedirects limits the redirects within one host that a probe follows.
const maxRedirects = 10

// statusLoop is the pseudo-status of a probe that gave up after maxRedirects redirects. It is
// outside the range of HTTP statuses, so it cannot be confused with an origin's response.
const statusLoop = http.StatusLoopDetected + 1000

// planFrontPage records how the host responds before the change.
func (s *session) planFrontPage(ctx context.Context, p *recurring, page *frontPage, live, candidate *edge.View, handling *traffic.Handling) {
	for _, scheme := range []string{"http", "https"} {
		if !s.m.offers(candidate, scheme, page.host) {
			continue
		}
		probe := schemeProbe{scheme: scheme, anyStatus: hasCheck(p.zone, page.host, "/")}
		var visited []*url.URL
		if !p.isNew && s.m.offers(live, scheme, page.host) {
			err := s.m.baseline(ctx, func(ctx context.Context) (err error) {
				if probe.before, visited, err = s.m.follow(ctx, page.url(scheme)); err == nil {
					err = schemeProbe{}.compare(probe.before)
				}
				return err
			})
			if err != nil && ctx.Err() == nil {
				continue // this scheme already fails before the change
			}
			if err != nil {
				p.slow, p.passed = true, true
			}
			page.visited = append(page.visited, visited...)
			if !s.m.differs(handling, visited...) {
				continue
			}
		}
		effect, decided := s.m.comparison(live, candidate).Predict(s.m.request(page.url(scheme)))
		if effect.Harmful && probe.worked() && !probe.anyStatus {
			effect.Before = strconv.Itoa(probe.before)
			s.mu.Lock()
			s.frontPages = append(s.frontPages, effect)
			s.mu.Unlock()
		}
		probe.anyStatus = probe.anyStatus || decided
		page.schemes = append(page.schemes, probe)
	}
	p.failsWithout, p.urls = s.failsWithout(page.visited), page.visited
	if len(p.urls) == 0 {
		p.urls = []*url.URL{page.url("http")}
	}
}

func hasBackend(v *edge.View, host string) bool {
	z := v.Host(host)
	return z != nil && new(decision.Decision).HasBackend(z, host)
}

// differs reports whether a change can affect the probe of any of the URLs.
func (m *Monitor) differs(h *traffic.Handling, targets ...*url.URL) bool {
	return slices.ContainsFunc(targets, func(u *url.URL) bool { return h.Affects(m.request(u)) })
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

func (p *frontPage) url(scheme string) *url.URL {
	return &url.URL{Scheme: scheme, Host: p.host, Path: "/"}
}

// request returns the probe of target in the form that replay evaluates.
func (m *Monitor) request(target *url.URL) *traffic.Request {
	r := &traffic.Request{
		Method: http.MethodGet, Host: target.Host, Path: cmp.Or(target.Path, "/"), Query: target.RawQuery, RawTarget: target.RequestURI(),
		ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{"User-Agent": {userAgent}},
	}
	if address, err := netip.ParseAddrPort(reachable(m.c.HTTP)); err == nil {
		r.Peer = address.Addr()
	}
	if target.Scheme == "https" {
		r.SNI, r.TLSVersion = target.Host, tls.VersionTLS13
	}
	return r
}

func (p *frontPage) ask(ctx context.Context) error {
	for _, probe := range p.schemes {
		status, err := p.m.status(ctx, p.url(probe.scheme))
		if err != nil {
			return fmt.Errorf("host %s over %s: %w", p.host, probe.scheme, err)
		}
		if err := probe.compare(status); err != nil {
			return fmt.Errorf("host %s: %w over %s", p.host, err, probe.scheme)
		}
	}
	return nil
}

// status returns the status of target after following redirects within its host.
func (m *Monitor) status(ctx context.Context, target *url.URL) (int, error) {
	status, _, err := m.follow(ctx, target)
	return status, err
}

// follow is like status, and also returns the URLs that it requested.
func (m *Monitor) follow(ctx context.Context, target *url.URL) (status int, visited []*url.URL, err error) {
	host := target.Host
	for range maxRedirects {
		visited = append(visited, target)
		resp, _, err := m.fetch(ctx, target, "")
		if err != nil {
			return 0, visited, err
		}
		// Stop at a redirect that sets a cookie. The probe sends no cookies, so it could see a loop
		// that a browser would not.
		target, err = resp.Location()
		if err != nil || resp.StatusCode/100 != 3 || resp.Header["Set-Cookie"] != nil ||
			target.Host != host || !m.offers(m.c.Live(), target.Scheme, host) {
			return resp.StatusCode, visited, nil
		}
	}
	return statusLoop, visited, nil
}

// statusError is a response with an unexpected status.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

func (p schemeProbe) worked() bool { return p.before != 0 && p.before < http.StatusBadRequest }

// compare returns an error if status is a server error or a redirect loop, or is a 4xx for a page
// that worked before. Status 429 passes, because an origin may rate limit the probes.
func (p schemeProbe) compare(status int) error {
	switch {
	case p.anyStatus, status == http.StatusTooManyRequests:
	case status == statusLoop:
		return fmt.Errorf("redirected more than %d times", maxRedirects)
	case status >= http.StatusInternalServerError:
		return &statusError{status, fmt.Sprintf("returned %d %s", status, http.StatusText(status))}
	case status >= http.StatusBadRequest && p.worked():
		return &statusError{status, fmt.Sprintf("returned %d %s instead of %d", status, http.StatusText(status), p.before)}
	}
	return nil
}

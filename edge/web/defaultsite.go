package web

import (
	"cmp"
	"strings"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
)

// siteFor returns the site that serves name: the default site, that of a port, or name itself.
// portSite is empty on the usual ports.
//
// No site stands in for a name in another zone. Browsers would send it the cookies of that name, on any port.
func (s *Server) siteFor(view *edge.View, name, portSite string) string {
	site := cmp.Or(portSite, s.config.DefaultSite)
	if site == "" || site == name {
		return name
	}
	own, named := view.Host(site), view.Host(name)
	switch {
	case own == nil:
		return name
	case named == nil:
		return site
	case named == own && (portSite != "" || !hasSite(own, name)):
		return site
	}
	return name
}

func hasSite(z *edge.Zone, host string) bool {
	return new(decision.Decision).HasBackend(z, host) || z.Sites.Redirect(host) != nil
}

// certificateName returns the name whose certificate is presented for name, which may be empty.
func (s *Server) certificateName(view *edge.View, name, portSite string) string {
	site := s.siteFor(view, name, portSite)
	if site == name {
		return name
	}
	if own, _ := view.Certificate(name); own != nil {
		return name
	}
	return site
}

// applyDefaultSite gives the request to the default site or to that of its port, if one applies.
func (x *exchange) applyDefaultSite() {
	s := x.server
	if s.hasSitePorts && x.w.client != nil {
		x.portSite = clientConnOf(x.w.client.NetConn()).site
	}
	if x.portSite == "" && s.config.DefaultSite == "" {
		return
	}
	// A check of a change must notice that a site is gone.
	if x.repetition != nil || traffic.IsProbe(s.config.Traffic, x.r.Header) {
		return
	}
	site := s.siteFor(x.view, x.rule.Host, x.portSite)
	switch {
	case site != x.rule.Host:
		x.zone, x.rule.Host, x.standsIn = x.view.Host(site), site, true
	case x.portSite != "" && site != x.portSite:
		x.zone = nil
	}
}

// siteAuthority returns the name of the site that responds, with the port that the visitor sent. The
// visitor's own Host may name another site, or spell this one in a way that a service's policy misses.
func (x *exchange) siteAuthority() string {
	r := &x.rule
	name, port := r.Authority, ""
	if i := strings.LastIndexByte(name, ':'); i > strings.LastIndexByte(name, ']') {
		name, port = name[:i], name[i:]
	}
	if name == r.Host {
		return r.Authority
	}
	return r.Host + port
}

// isProtectedElsewhere reports whether the host that the visitor named is another site, whose protection
// the request has not passed. Say staff and metrics share an origin, and only staff has a password. On the
// port of metrics, "Host: staff.example.com" would select the origin's pages of staff.
func (x *exchange) isProtectedElsewhere(named string) bool {
	if x.view.Host(named) != x.zone || !hasSite(x.zone, named) {
		return false
	}
	if site := decision.SiteOf(x.zone, named); site != nil && site.Protected() {
		return true
	}
	// Rules and fixed responses protect single requests, so evaluate the one that the origin would get.
	var d decision.Decision
	own := x.rule.Clone()
	own.DryRun = true
	other := own.Clone()
	decision.Decide(&d, x.zone, &own, nil)
	other.Host = named
	if err := other.SetTarget(named, own.Forwarded()); err != nil {
		return true
	}
	overHTTPS := other.Clone()
	overHTTPS.Scheme = "https"
	decision.Decide(&d, x.zone, &other, nil)
	if d.Outcome == decision.Redirect { // one to HTTPS hides the rules that follow it
		decision.Decide(&d, x.zone, &overHTTPS, nil)
	}
	return d.Outcome != decision.Forward || len(d.Auth) > 0
}

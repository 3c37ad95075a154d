package replay

import (
	"net/http"
	"net/netip"
	"slices"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

// strangers are client addresses that a rule is unlikely to name, and that no plausible range has in
// common. They are only evaluated, never contacted.
var strangers = []netip.Addr{
	traffic.Stranger, netip.MustParseAddr("223.255.255.254"), netip.MustParseAddr("3fff::1"),
}

// asStranger evaluates r as if an anonymous browser had sent it from client. The result shows
// whether a rule is about the URL or about who requests it.
func asStranger(v *edge.View, r traffic.Request, client netip.Addr) *outcome {
	h := http.Header{
		"User-Agent": {traffic.Browser},
		"Accept":     {"text/html"}, "Accept-Language": {"en"},
	}
	if z := v.Host(r.Host); z != nil && z.TrustedProxies != nil && z.TrustedProxies.Contains(r.Peer) {
		clientHeader := fieldname.ClientHeaders(z.Config.Settings.ClientIPHeaders)[0]
		h[clientHeader], h["X-Forwarded-Proto"] = []string{client.String()}, r.Header["X-Forwarded-Proto"]
	} else {
		r.Peer = client
	}
	r.Header = h
	return evaluate(v, &r)
}

// withTarget returns r with another method and path, and without a query or body.
func withTarget(r traffic.Request, method, path string) traffic.Request {
	r.Method, r.Path, r.Query, r.RawTarget, r.ContentLength = method, path, "", "", 0
	return r
}

// closesHost reports whether the rule of a refusal turns away any client at any URL of the host, as
// a maintenance page does.
func (z *zoneRun) closesHost(f *sampleEffect) bool {
	return f.rule != nil && f.rule.Limit == nil && memo(&z.blankets, hostRule{f.Name, f.rule}, func() bool {
		r := f.visit.request
		for i, probe := range [...]traffic.Request{
			withTarget(r, http.MethodGet, "/"), withTarget(r, http.MethodGet, "/any/page"), withTarget(r, http.MethodPost, "/other"),
		} {
			o := asStranger(z.After, probe, strangers[i])
			if !slices.Contains(o.matched, f.rule) && !slices.Contains(o.Auth, f.rule) {
				return false
			}
		}
		return true
	})
}

// matchesStrangers reports whether the rule of a refusal would match its request from any client.
func (z *zoneRun) matchesStrangers(f *sampleEffect) bool {
	return !slices.ContainsFunc(strangers, func(client netip.Addr) bool {
		return !slices.Contains(asStranger(z.After, f.visit.request, client).matched, f.rule)
	})
}

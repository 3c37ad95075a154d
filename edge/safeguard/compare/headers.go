package compare

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/restrictive"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// A report names up to listedHeaders headers, with up to listedNameBytes of each.
const listedHeaders, listedNameBytes = 8, 64

// addHeaders adds one effect for each backend that lists its different response headers, and one for
// each header that a client needs, or that becomes restrictive. Reports have no values, which may be secrets.
func (p *plan) addHeaders(all findings) {
	type backend struct{ host, cause string }
	differences, groups := map[backend]map[string]bool{}, map[backend][]*group{}
	for _, c := range p.cases {
		// The headers of an error or of another page say nothing about the backend's usual ones.
		if !c.timed() || c.harm != nil || c.old[0].Status != c.now[0].Status {
			continue
		}
		key, was, now := backend{c.group.host, c.group.cause}, c.old[0].Header, c.now[0].Header
		var broken map[string]string
		if c.group.backend {
			broken = replay.BackendBreaks(&c.now[0].Request, runner.Scheme(&c.now[0].Request), was, now)
		}
		for _, name := range p.backendHeaders(c) {
			if problem := broken[name]; problem != "" {
				e := p.effect(key.host, &harm{harmHeader + name, c.old[0].String(), problem}, key.cause)
				e.Kind, e.Example = evidence.KindHeader, c.example()
				all.add(e, c.group)
			} else if h := restrictive.Find(name); h != nil && h.Tightens(was[name], now[name]) {
				e := replay.Restriction(p.change.Name(), h, c.group.cause)
				e.Before = "responses of the new backend"
				all.add(e)
			} else if how := c.headerDifference(name); how != "" {
				if differences[key] == nil {
					differences[key] = map[string]bool{}
				}
				differences[key][name[:min(len(name), listedNameBytes)]+" "+how] = true
				groups[key] = append(groups[key], c.group)
			}
		}
	}
	for key, found := range differences {
		list := slices.Sorted(maps.Keys(found))
		if len(list) > listedHeaders {
			list = append(list[:listedHeaders], "and more")
		}
		e := p.effect(key.host, &harm{differentHeaders, "forwarded", "response headers differ: " + strings.Join(list, ", ")}, key.cause)
		e.Kind, e.Harmful = evidence.KindHeader, false
		all.add(e, groups[key]...)
	}
}

// backendHeaders returns the names of the headers in either response, except those that the zone's
// configuration edits. Replay reports those.
func (p *plan) backendHeaders(c *urlCase) []string {
	names := maps.Clone(c.old[0].Header)
	if names == nil {
		names = http.Header{}
	}
	maps.Copy(names, c.now[0].Header)
	for _, rule := range c.rules {
		if rule.Phase == zone.PhaseTransformResponse {
			names.Del(rule.Parameters.Name)
		}
	}
	if p.change.Before.TLS.HSTS != p.change.After.TLS.HSTS {
		names.Del("Strict-Transport-Security")
	}
	return slices.Collect(maps.Keys(names))
}

// headerDifference returns "added", "removed", "changed" or "".
func (c *urlCase) headerDifference(name string) string {
	was, now := c.old[0].Header[name], c.now[0].Header[name]
	varies := func(f *fetched) bool { return !slices.Equal(f.Header[name], was) }
	switch {
	case name == "Content-Length", name == "Date", slices.ContainsFunc(c.old, varies), slices.Equal(was, now):
		return ""
	case was == nil:
		return "added"
	case now == nil:
		return "removed"
	case name == "Age", name == "Etag", name == "Expires", name == "Last-Modified", name == "Set-Cookie":
		return "" // two copies of one application differ in these
	}
	return "changed"
}

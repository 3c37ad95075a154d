package traffic

import (
	"net"
	"reflect"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// Handling determines which requests a change handles differently. Only those can be blamed on it.
type Handling struct {
	change Change
	all    bool // the change affects requests before any rule runs
	tls    bool // it can affect a handshake
	// onlyTimeouts means that it can cut requests short, but not alter them.
	onlyTimeouts bool
	// The names of the pools and load balancers that differ, and of the addresses that can.
	pools            map[string]bool
	balancers, moved nameSet
	sites            siteEdits
}

// nameSet holds domain names. A wildcard stands for all names below its parent.
type nameSet map[string]bool

func (s nameSet) has(name string) bool {
	for pattern, more := name, len(s) > 0; more; pattern = "*." + name {
		if s[pattern] {
			return true
		}
		_, name, more = strings.Cut(name, ".")
	}
	return false
}

// HandlingOf prepares the comparison of requests under c.
func HandlingOf(c Change) *Handling {
	if c.Before == nil || c.After == nil || c.replacesZone() {
		return &Handling{change: c, all: true}
	}
	was, now := c.Before.Config, c.After.Config
	edits := c.Edits()
	h := &Handling{change: c, pools: map[string]bool{}, balancers: nameSet{}, moved: c.movedNames(), sites: siteEdits{}}
	h.all = !reflect.DeepEqual(was.Ceilings, now.Ceilings)
	h.tls = c.changesTLS(edits)
	h.onlyTimeouts = len(edits) > 0 && c.editsOnlyTimeouts()
	for name, p := range now.Pools {
		h.pools[name] = resolvesThrough(p, h.moved)
	}
	for _, e := range edits {
		if e.Row.Affects.Any(settings.Forwarding) {
			h.addEdit(e)
		}
	}
	return h
}

// addEdit records which requests an edit affects.
func (h *Handling) addEdit(e zonediff.Option) {
	switch row := e.Row; {
	case e.Pool != "":
		h.pools[e.Pool] = true
	case row.Concerns == settings.Balanced:
		h.balancers[e.Site.String()] = true
	case showsInDecision(row):
		// differsFrom finds exactly the requests that it affects.
	case e.Scope == settings.Zone:
		h.all = true
	default:
		h.sites.add(e, h.change.After.Config.LoadBalancers[e.Site])
	}
}

// showsInDecision reports whether the results of decision.Decide show the effect of an option. Replay
// evaluates only those results, the client's identity and sampled durations.
func showsInDecision(row *settings.Setting) bool {
	return row.Replay == settings.Evaluated && row.Concerns != settings.Timed && !row.Affects.Any(settings.Client)
}

// resolvesThrough reports whether the address of one of p's origins has one of the names.
func resolvesThrough(p zone.Pool, names nameSet) bool {
	return slices.ContainsFunc(p.Origins, func(o zone.Origin) bool {
		host, _, _ := net.SplitHostPort(o.Address)
		return names.has(strings.TrimSuffix(host, "."))
	})
}

// movedNames returns the names that can resolve to other addresses after the change.
func (c Change) movedNames() nameSet {
	differs, moved := map[zone.Record]bool{}, nameSet{}
	for _, r := range slices.Concat(c.Before.Config.Records, c.After.Config.Records) {
		r.TTL, r.ZeroTTL = 0, false
		differs[r] = !differs[r]
	}
	for r, changed := range differs {
		subtree := uint16(r.Type) == dns.TypeDNAME || uint16(r.Type) == dns.TypeNS
		if changed && (subtree || r.Type.Proxiable()) {
			moved[r.Name.String()] = true
		}
		if changed && subtree {
			moved["*."+r.Name.String()] = true
		}
	}
	for grown, hops := len(moved) > 0, 0; grown && hops < maxAliasHops; hops++ {
		grown = false
		for _, r := range c.After.Config.Records {
			if (r.Type == zone.TypeCNAME || r.Type == zone.TypeALIAS) && !moved[r.Name.String()] && moved.has(r.Target().String()) {
				moved[r.Name.String()], grown = true, true
			}
		}
	}
	return moved
}

// maxAliasHops is the longest chain of aliases that a resolver follows.
const maxAliasHops = 16

// Affects reports whether the change can affect the node's own request r, or its handshake.
func (h *Handling) Affects(r *Request) bool {
	if h.all || (r.TLSVersion != 0 && h.tls) {
		return true
	}
	return h.differs(ownRequest(r, h.change.Name()))
}

// ownRequest prepares a request that the node has made up for the rules of a zone.
func ownRequest(r *Request, zoneName string) *decision.Request {
	request := decision.Request{Request: rules.Request{
		Host: r.Host, Method: r.Method, Path: r.Path, Query: r.Query, Scheme: "http", Version: "1.1", Header: r.Header, Client: r.Peer,
		SNI: r.SNI, Zone: zoneName, Authority: r.Host, Target: r.Target(), Original: r.Target(),
	}}
	if r.TLSVersion != 0 {
		request.Scheme, request.TLSVersion = "https", "1.3"
	}
	return &request
}

// differs reports whether the change handles r differently. It does not modify r.
func (h *Handling) differs(r *decision.Request) bool {
	return h.all || h.differsFrom(r, evaluate(h.change.After, r, nil))
}

// evaluate decides on a copy of r.
func evaluate(z *edge.Zone, r *decision.Request, o decision.Observer) decision.Forwarding {
	f := decision.Forwarding{Zone: z, Decision: new(decision.Decision), Request: new(r.Clone())}
	f.Request.DryRun = true
	decision.Decide(f.Decision, z, f.Request, o)
	return f
}

// differsFrom is like differs, given the handling of r after the change.
func (h *Handling) differsFrom(r *decision.Request, now decision.Forwarding) bool {
	if h.all {
		return true
	}
	was := evaluate(h.change.Before, r, nil)
	a, b := was.Decision, now.Decision
	switch {
	case a.Outcome != b.Outcome || a.Status != b.Status || a.Location != b.Location:
		return true
	case a.Outcome != decision.Forward:
		return false
	case !decision.SameBackend(was, now) || !decision.SameRequest(was, now) || a.Cache.Bypass != b.Cache.Bypass || a.Cache.Policy != b.Cache.Policy:
		return true
	case h.sites.affect(h.change, r), a.MaxBody != b.MaxBody && r.ContentLength < 0:
		return true
	case !h.sameAuth(a.Auth, b.Auth), !h.sameAuth(decision.FallbackAuth(a), decision.FallbackAuth(b)):
		return true
	case !b.ReachesOrigin():
		return false
	}
	// Weights, health checks and timeouts decide whether an origin gets the request, and for how long.
	old, _ := a.Pools(was.Zone, r.Host)
	pools, record := b.Pools(now.Zone, r.Host)
	return !slices.Equal(old, pools) || slices.ContainsFunc(pools, func(name string) bool { return h.pools[name] }) ||
		b.Pool == "" && h.balancers.has(r.Host) || record.Target != "" && h.moved.has(record.Target)
}

func (h *Handling) sameAuth(was, now []*rules.Rule) bool {
	return slices.EqualFunc(was, now, func(x, y *rules.Rule) bool {
		return !h.pools[y.Parameters.Pool] && reflect.DeepEqual(x.Parameters, y.Parameters)
	})
}

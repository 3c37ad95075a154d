package traffic

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/internal/config/balancer"
	"github.com/guardyn-edge/guardyn/zone"
)

// Change holds one zone's configuration before and after a change. Before is nil for a new zone,
// and After is nil for a removed one.
type Change struct{ Before, After *edge.Zone }

// Changes returns the zones that differ between two views, sorted by name.
func Changes(before, after *edge.View) []Change {
	var all []Change
	after.Changed(before, func(was, now *edge.Zone) { all = append(all, Change{was, now}) })
	slices.SortFunc(all, func(a, b Change) int { return cmp.Compare(a.Name(), b.Name()) })
	return all
}

// Zone returns After, or Before if the change removes the zone.
func (c Change) Zone() *edge.Zone { return cmp.Or(c.After, c.Before) }

// Name returns the zone's name.
func (c Change) Name() string { return c.Zone().Config.Name.String() }

// replacesZone reports whether After is another zone with the same name as Before.
func (c Change) replacesZone() bool {
	return c.Before != nil && c.After != nil && c.Before.Config.ID != c.After.Config.ID
}

// changesObjects reports whether the zone was added or removed, or differs in anything other than
// its records, SOA, checks, and settings for replay, comparisons and events.
func (c Change) changesObjects() bool {
	if c.Before == nil || c.After == nil {
		return true
	}
	strip := func(z zone.Zone) zone.Zone {
		z.Records, z.Settings.SOA, z.Settings.Checks, z.Settings.NoReplay = nil, zone.SOA{}, nil, false
		z.Settings.NoCompare, z.Settings.NoEvents, z.Settings.EventClientAddresses = false, false, false
		return z
	}
	return !reflect.DeepEqual(strip(*c.Before.Config), strip(*c.After.Config))
}

// affectedHosts returns the hosts whose requests need a comparison by Handling. If that applies to
// every host of the zone, hosts is nil and all is true.
func (c Change) affectedHosts() (hosts map[string]bool, all bool) {
	if c.changesObjects() {
		return nil, true
	}
	moved := c.movedNames()
	hosts = map[string]bool{}
	for _, p := range c.After.Config.Pools {
		if resolvesThrough(p, moved) {
			return nil, true
		}
	}
	for _, r := range slices.Concat(c.Before.Config.Records, c.After.Config.Records) {
		switch {
		case !r.Proxied || !moved.has(r.Name.String()):
		case r.Name.IsWildcard():
			return nil, true
		default:
			hosts[r.Name.String()] = true
		}
	}
	return hosts, false
}

// servesHTTP reports whether the zone has a proxied name or a site.
func (c Change) servesHTTP() bool {
	z := c.Zone().Config
	return len(balancer.Sites(z)) > 0 || slices.ContainsFunc(z.Records, func(r zone.Record) bool { return r.Proxied })
}

// changesTLS reports whether the change can affect a handshake.
func (c Change) changesTLS() bool {
	a, b := c.Before, c.After
	return a == nil || b == nil || a.TLS.MinVersion != b.TLS.MinVersion || !slices.Equal(a.TLS.Ciphers, b.TLS.Ciphers) ||
		!maps.Equal(a.Config.TLSHosts, b.Config.TLSHosts)
}

// changesResponses reports whether the change edits the settings or the rules that apply to responses.
func (c Change) changesResponses() bool {
	if c.Before == nil || c.After == nil {
		return true
	}
	relevant := func(z *zone.Zone) []any {
		s := z.Settings
		s.SOA, s.Checks = zone.SOA{}, nil
		siteHeaders := map[zone.Name]any{}
		for host, b := range z.LoadBalancers {
			if headers := balancer.ResponseHeaders(b); len(headers) > 0 {
				siteHeaders[host] = headers
			}
		}
		return []any{s, z.Rulesets[zone.PhaseTransformResponse], siteHeaders}
	}
	return !reflect.DeepEqual(relevant(c.Before.Config), relevant(c.After.Config))
}

func sameZone(a, b *edge.Zone) bool {
	return a == b || a != nil && b != nil && reflect.DeepEqual(a.Config, b.Config)
}

// Label returns the name under which traffic for name is reported. Names that are not in the
// configuration come from clients, so they are reported together as "*." and the zone's name.
func (c Change) Label(before *edge.View, name string) string {
	if configures(before.ZoneFor(name), name) || configures(c.After, name) {
		return name
	}
	return "*." + c.Name()
}

// LossCause returns the cause to report when name is no longer served. Replay and the trial both
// use it, so that a loss seen in the trial can be matched to its prediction.
func (c Change) LossCause(before *edge.View, name string) string {
	if c.After == nil {
		return "the zone was removed"
	}
	return c.Label(before, name)
}

// NameOf converts a name from wire format.
func NameOf(wire []byte) string {
	name, _, _ := dns.UnpackDomainName(wire, 0) // the DNS server has validated it
	return strings.TrimSuffix(name, ".")
}

// configures reports whether z, which may be nil, has records or a load balancer for exactly name.
func configures(z *edge.Zone, name string) bool {
	if z == nil {
		return false
	}
	var buf [rrset.MaxName]byte
	wire, ok := rrset.AppendWire(buf[:0], name)
	at := len(wire) - len(z.Apex())
	if !ok || at < 0 || string(wire[at:]) != z.Apex() {
		return false
	}
	if _, ok := z.Records.Lookup(wire[:at]); ok || z.Pools.Balancer(name) == nil {
		return ok
	}
	parsed, _ := zone.ParseName(name)
	_, ok = z.Config.LoadBalancers[parsed]
	return ok
}

// Answer classifies a DNS response.
type Answer string

// Kinds of DNS responses.
const (
	Answered  Answer = "answered"
	Delegated Answer = "delegated"
	NoData    Answer = "empty answer"
	NXDomain  Answer = "NXDOMAIN"
	Refused   Answer = "REFUSED"
	AliasLoop Answer = "alias loop"
	// DeadTargets is an MX, NS or SRV answer in which every target is a hosted name without an address.
	DeadTargets Answer = "no target has an address"
	// ServerFailure is the response for an alias or proxied name whose addresses are unknown.
	ServerFailure Answer = "SERVFAIL"
)

// Positive reports whether the response leads a resolver to records.
func (a Answer) Positive() bool { return a == Answered || a == Delegated }

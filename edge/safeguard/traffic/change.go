package traffic

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// Change holds one zone's configuration before and after a change. Before is nil for a new zone,
// and After is nil for a removed one.
type Change struct {
	Before, After *edge.Zone

	// edits is nil in a literal, for which each call of Edits compares the zones.
	edits func() zonediff.Options
}

// changeOf returns a change that compares its zones only once, however many safeguards call Edits.
func changeOf(before, after *edge.Zone) Change {
	c := Change{Before: before, After: after}
	c.edits = sync.OnceValue(c.Edits)
	return c
}

// Changes returns the zones that differ between two views, sorted by name.
func Changes(before, after *edge.View) []Change {
	var all []Change
	after.Changed(before, func(was, now *edge.Zone) { all = append(all, changeOf(was, now)) })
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

// Edits returns the options that differ, or none if the zone was added or removed. The caller must not
// modify them.
func (c Change) Edits() zonediff.Options {
	if c.edits != nil {
		return c.edits()
	}
	if c.Before == nil || c.After == nil {
		return nil
	}
	return zonediff.OptionsBetween(c.Before.Config, c.After.Config)
}

// changesObjects reports whether the zone was added or removed, or differs in anything other than
// its records and the options that HTTP visitors do not notice.
func (c Change) changesObjects(edits zonediff.Options) bool {
	if c.Before == nil || c.After == nil || edits.Affect(settings.HTTP) {
		return true
	}
	others := func(z zone.Zone) zone.Zone {
		z.Records = nil
		z.Pools = zone.Pools{}
		z.LoadBalancers = zone.LoadBalancers{}
		z.Settings = zone.Settings{}
		return z
	}
	return !reflect.DeepEqual(others(*c.Before.Config), others(*c.After.Config))
}

// servesHTTP reports whether the zone has a proxied name or a site.
func (c Change) servesHTTP() bool {
	z := c.Zone().Config
	return balancer.Sites(z).Len() > 0 || balancer.HasProxiedRecord(z)
}

// changesTLS reports whether the change can affect a handshake.
func (c Change) changesTLS(edits zonediff.Options) bool {
	if c.Before == nil || c.After == nil || edits.Affect(settings.Handshake) {
		return true
	}
	return !c.Before.Config.TLSHosts.Equal(c.After.Config.TLSHosts)
}

// ChangesResponses reports whether responses can differ although their requests are handled as before.
func (c Change) ChangesResponses() bool { return c.changesResponses(c.Edits()) }

// changesResponses reports whether the change edits the options or the rules that apply to responses.
func (c Change) changesResponses(edits zonediff.Options) bool {
	if c.Before == nil || c.After == nil || edits.Affect(settings.Response) {
		return true
	}
	const phase = zone.PhaseTransformResponse
	return !reflect.DeepEqual(c.Before.Config.Rulesets.At(phase), c.After.Config.Rulesets.At(phase))
}

func sameZone(a, b *edge.Zone) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Config.Equal(b.Config)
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
	ok = z.Config.LoadBalancers.Has(parsed)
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

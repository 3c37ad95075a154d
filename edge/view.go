// Package edge compiles a verified snapshot into the immutable view that a node serves from. Each
// view shares unchanged data with the previous one.
package edge

import (
	"sync/atomic"

	"github.com/gaissmai/bart"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/function"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/ratelimit"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// View is the compiled form of a snapshot, created by Compile. It is immutable and safe for
// concurrent use. Each request or query loads one view from [Live] and uses it throughout.
type View struct {
	snapshot   *snapshot.Snapshot
	generation uint64
	epoch      uint64
	service    rrset.Addresses
	programs   *rules.Programs
	monitor    *pool.Monitor
	secrets    Secrets
	managed    *Managed
	functions  *function.Engine
	index      index
	external   ExternalTargets
	aliasZones []*Zone      // the zones that have aliases
	updates    *viewUpdates // nil in a result of WithUpdates

	isolateTLS  bool
	tlsFailures *[]TLSFailure
}

// Live holds the current view. The zero value is empty. It is safe for concurrent use.
type Live struct{ view atomic.Pointer[View] }

// Load returns the current view, or nil before the first Store.
func (l *Live) Load() *View { return l.view.Load() }

// Store makes v the current view. Requests in progress continue with the previous one.
func (l *Live) Store(v *View) { l.view.Store(v) }

// Version returns the snapshot's version.
func (v *View) Version() uint64 { return v.snapshot.Meta().Version }

// Epoch returns the epoch of the activation that v serves.
func (v *View) Epoch() uint64 { return v.epoch }

// Generation returns the generation of the activation that v serves.
func (v *View) Generation() uint64 { return v.generation }

// Serial returns the SOA serial of zones without a state: the generation plus 2^24 for each epoch after the
// first. The serial therefore increases (RFC 1982) even when a database restore lowers the
// generation.
func (v *View) Serial() uint32 {
	return zonedns.GenerationSerial(v.epoch, v.generation)
}

// SerialOf returns the SOA serial of a zone with the given state, which may be nil.
func (v *View) SerialOf(s *zonedns.Served) uint32 {
	if s == nil {
		return v.Serial()
	}
	return s.Head.SerialAt(v.epoch, v.generation)
}

// ContentHash returns the snapshot's content hash as 64 lower-case hex digits.
func (v *View) ContentHash() string { return v.snapshot.ContentHash() }

// Snapshot returns the snapshot that v was compiled from. It is the base for parsing the next one.
func (v *View) Snapshot() *snapshot.Snapshot { return v.snapshot }

// Len returns the number of zones.
func (v *View) Len() int { return v.index.n }

// Changed calls f for each zone that differs between old and v. before is nil for an added zone and
// after is nil for a removed one. old may be nil. Only index buckets that changed are scanned, each
// holding about a thousandth of the zones.
func (v *View) Changed(old *View, f func(before, after *Zone)) {
	var before index
	if old != nil {
		before = old.index
	}
	v.index.changed(&before, f)
}

// Service returns the node's service addresses as DNS records for proxied names.
func (v *View) Service() *rrset.Addresses { return &v.service }

// ZoneFor returns the closest enclosing zone of name, or nil. The name must be lower case, use
// A-labels and have no trailing dot. ZoneFor does not allocate.
func (v *View) ZoneFor(name string) *Zone {
	var buf [rrset.MaxName]byte
	wire, ok := rrset.AppendWire(buf[:0], name)
	if !ok {
		return nil
	}
	z, _ := v.index.find(wire)
	return z
}

// Host returns the zone that serves HTTP for host. It is equivalent to ZoneFor.
func (v *View) Host(host string) *Zone { return v.ZoneFor(host) }

// ZoneForWire is like ZoneFor for a lower-case wire-format name, including the root label (RFC 1035
// §3.1). offset is where the zone's apex begins in name.
func (v *View) ZoneForWire(name []byte) (z *Zone, offset int) { return v.index.find(name) }

// Zone is a compiled zone. Views share unchanged zones, so its fields must not be modified.
type Zone struct {
	// Config is the zone's configuration from the snapshot.
	Config *zone.Zone
	// Records holds the compiled DNS data.
	Records *rrset.Zone
	// Rules is nil when the zone has no rules and no lists.
	Rules *rules.Set
	// MaxBody is the request_body ceiling in bytes. Rate is the request_rate ceiling.
	MaxBody int64
	Rate    ratelimit.Rate
	// Requests enforces the request_rate ceiling. All views that contain the zone share it.
	Requests *ratelimit.Meter
	// Handling counts the zone's in-flight requests. Like Requests, it is shared between views.
	Handling *atomic.Int64
	// Pools is nil when the zone has no pools.
	Pools *pool.Set
	// Sites holds the options of the load balancers, for this module's proxy. It is nil if there are none.
	Sites *sites.Set
	// Steering holds the DNS-only load balancers, for this module's DNS server. It is nil if there are none.
	Steering *steeringSet
	// TrustedProxies holds the trusted_proxies prefixes. It is nil if the setting is empty.
	TrustedProxies *bart.Lite
	// Cache is the cache policy before rules are applied, or nil if caching is disabled.
	Cache *cache.Policy
	// TLS holds the zone's certificates and TLS settings.
	TLS TLS
	// Functions maps names to compiled functions. It is nil if the zone has none.
	Functions map[string]*function.Function

	apex    string // wire format
	traffic atomic.Value
	owners  *fair.Owners
	owner   fair.Memo
	updates atomic.Pointer[zoneUpdates]
}

// Owner returns who the zone's use of shared resources is charged to. The result can change while
// the zone is served, so release a resource with the value that acquired it. Its Workspace is empty
// until the node has the zone's record, and always in an installation with one workspace.
func (z *Zone) Owner() fair.Owner { return z.owner.Of(z.owners, z.Config.ID) }

// TrafficState returns the slot in which the node's traffic recorder caches its state for the zone.
// It saves a map lookup for each request and query.
func (z *Zone) TrafficState() *atomic.Value { return &z.traffic }

// Apex returns the zone's name in wire format.
func (z *Zone) Apex() string { return z.apex }

// Origin is the target of a proxied name's records. It receives the name's requests unless a load
// balancer or rule overrides it.
type Origin = rrset.Origin

// ProxiedOrigin returns the origin of a proxied name, matched exactly or by wildcard (RFC 4592). ok
// is false if the name is not proxied, does not exist or is delegated. name must be in the zone and
// have the form required by [View.ZoneFor]. It does not allocate.
func (z *Zone) ProxiedOrigin(name string) (o Origin, ok bool) {
	var buf [rrset.MaxName]byte
	wire, ok := rrset.AppendWire(buf[:0], name)
	if !ok || len(wire) < len(z.apex) {
		return Origin{}, false
	}
	at := len(wire) - len(z.apex)
	if string(wire[at:]) != z.apex {
		return Origin{}, false
	}
	m := z.Records.Match(wire[:at])
	if m.Kind != rrset.Exact && m.Kind != rrset.Wildcard {
		return Origin{}, false
	}
	return z.Records.Origin(m.Node)
}

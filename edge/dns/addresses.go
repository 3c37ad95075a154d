package dns

import (
	"bytes"
	"encoding/binary"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
)

// fleetTTL is the TTL, in seconds, of proxied names in a zone with fleet_addresses.
const fleetTTL = 30

// addresses returns a node's A or AAAA set, which for a proxied name or a DNS-only load balancer
// depends on health. The result is valid until the next call.
func (r *responder) addresses(v *edge.View, z *edge.Zone, node int, rrtype uint16) (rrset.Set, bool) {
	if z.Records.Proxied(node) {
		return r.service(v, z, rrtype)
	}
	if set, ok := r.steer(z, node, rrtype); ok {
		return set, true
	}
	return z.Records.Set(node, rrtype)
}

func (r *responder) steer(z *edge.Zone, node int, rrtype uint16) (rrset.Set, bool) {
	return z.Steering.Pick(node, rrtype, binary.BigEndian.Uint16(r.query.message))
}

// service returns the addresses of z's proxied names. The result is valid until the next call.
func (r *responder) service(v *edge.View, z *edge.Zone, rrtype uint16) (rrset.Set, bool) {
	own, ok := v.Service().Set(rrtype)
	if !z.Config.Settings.FleetAddresses || rrtype != mdns.TypeA && rrtype != mdns.TypeAAAA {
		return own, ok
	}
	// The node's own addresses are included, because it is evidently running.
	set := withTTL(r.fleetBuf, own, fleetTTL)
	if r.states.Fenced() {
		set.Data, set.Count = set.Data[:0], 0
	}
	if fleet := r.states.Fleet(); fleet != nil {
		for _, a := range fleet.Addresses {
			address := a.As16()
			data := address[:]
			if a.Is4() {
				data = address[12:]
			}
			if a.Is4() == (rrtype == mdns.TypeA) && !hasAddress(own, data) {
				set = appendRecord(set, rrtype, fleetTTL, data)
			}
		}
	}
	if set.Count == 0 { // a fenced node is better than none
		set = withTTL(set.Data, own, fleetTTL)
	}
	r.fleetBuf = set.Data
	return set, set.Count > 0
}

func hasAddress(set rrset.Set, address []byte) bool {
	for at := 0; at < len(set.Data); at += packedHeader + len(address) {
		if bytes.HasPrefix(set.Data[at+packedHeader:], address) {
			return true
		}
	}
	return false
}

// hasService reports whether z's proxied names have an address of either family.
func (r *responder) hasService(v *edge.View, z *edge.Zone) bool {
	_, ipv4 := r.service(v, z, mdns.TypeA)
	_, ipv6 := r.service(v, z, mdns.TypeAAAA)
	return ipv4 || ipv6
}

// followHealth replaces the fixed addresses that an alias leads to with the target's current ones.
func (r *responder) followHealth(v *edge.View, f *edge.Flattened) {
	z := f.Zone
	if z == nil || f.External || z.Steering == nil && !z.Config.Settings.FleetAddresses {
		return
	}
	rel, ok := under(f.Name, z.Apex())
	if !ok {
		return
	}
	switch m := z.Records.Match(rel); {
	case m.Kind != rrset.Exact && m.Kind != rrset.Wildcard:
	case z.Records.Proxied(m.Node):
		if z.Config.Settings.FleetAddresses && r.hasService(v, z) {
			f.Set, _ = r.service(v, z, r.query.qtype)
			f.TTL, f.Err = min(f.TTL, fleetTTL), nil
		}
	case f.Err == nil:
		if set, ok := r.steer(z, m.Node, r.query.qtype); ok {
			f.Set, f.TTL = set, min(f.TTL, set.TTL())
		}
	}
}

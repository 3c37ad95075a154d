// Package zonelookup finds the records of a normalised zone that answer for a name. It makes no query.
package zonelookup

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

// MaxChain limits how many CNAMEs are followed within a zone.
const MaxChain = 16

// Index looks up names in one zone. It is not safe for concurrent use.
type Index struct {
	zone  *zone.Zone
	names map[zone.Name]bool // nil until Exists needs it
}

// New returns an Index of z, which must be normalised and must not change.
func New(z *zone.Zone) *Index { return &Index{zone: z} }

// Saved returns the records that the zone lists for a name.
func (x *Index) Saved(n zone.Name) []zone.Record {
	rs := x.zone.Records
	start, ok := slices.BinarySearchFunc(rs, n, func(r zone.Record, n zone.Name) int { return r.Name.Compare(n) })
	if !ok {
		return nil
	}
	end := start
	for end < len(rs) && rs[end].Name == n {
		end++
	}
	return rs[start:end]
}

// Exact returns the records of a name, with those that a DNS-only load balancer implies.
func (x *Index) Exact(n zone.Name) []zone.Record {
	if implied := balancer.ImpliedAt(x.zone, n); implied != nil {
		return append(implied, x.Saved(n)...)
	}
	return x.Saved(n)
}

// Lookup returns the records that answer a query for n: its own, or those of the wildcard at its
// closest encloser (RFC 4592 §3.3.1).
func (x *Index) Lookup(n zone.Name) []zone.Record {
	if rs := x.Exact(n); rs != nil || x.Exists(n) {
		return rs
	}
	for p := n.Parent(); p.Under(x.zone.Name); p = p.Parent() {
		if x.Exists(p) {
			star, err := zone.ParseName("*." + p.String())
			if err != nil {
				return nil
			}
			return x.Exact(star)
		}
	}
	return nil
}

// Exists reports whether n has records or is an empty non-terminal.
func (x *Index) Exists(n zone.Name) bool {
	if x.names == nil {
		x.names = map[zone.Name]bool{x.zone.Name: true}
		add := func(p zone.Name) {
			for ; p.Under(x.zone.Name) && !x.names[p]; p = p.Parent() {
				x.names[p] = true
			}
		}
		for i := range x.zone.Records {
			add(x.zone.Records[i].Name)
		}
		for _, host := range balancer.DNSOnly(x.zone) {
			add(host)
		}
	}
	return x.names[n]
}

// Delegated reports whether the zone has NS records at n, or between n and its own apex.
func (x *Index) Delegated(n zone.Name) bool {
	for ; n != x.zone.Name && n.Under(x.zone.Name); n = n.Parent() {
		if hasType(x.Saved(n), zone.TypeNS) {
			return true
		}
	}
	return false
}

// Renamed reports whether an ancestor of n has a DNAME record.
func (x *Index) Renamed(n zone.Name) bool {
	for p := n.Parent(); p.Under(x.zone.Name); p = p.Parent() {
		if hasType(x.Exact(p), zone.TypeDNAME) {
			return true
		}
	}
	return false
}

func hasType(rs []zone.Record, t zone.RRType) bool {
	return slices.ContainsFunc(rs, func(r zone.Record) bool { return r.Type == t })
}

// IsServedCNAME reports whether r appears in answers as a CNAME, which applies to every query type.
func (x *Index) IsServedCNAME(r zone.Record) bool {
	return r.Type == zone.TypeCNAME && !r.Proxied && r.Name != x.zone.Name
}

// ChainEnd is how a chain of records ends.
type ChainEnd int

// The ends of a chain.
const (
	EndsInZone ChainEnd = iota
	LeavesZone          // at an external name, a delegation or a DNAME
	NeverEnds           // it loops or has more than MaxChain records
)

// Follow returns the records that answer for n, after following those that isLink selects.
func (x *Index) Follow(n zone.Name, isLink func(zone.Record) bool) ([]zone.Record, ChainEnd) {
	for range MaxChain {
		if !n.Under(x.zone.Name) || x.Delegated(n) || x.Renamed(n) {
			return nil, LeavesZone
		}
		rs := x.Lookup(n)
		link := slices.IndexFunc(rs, isLink)
		if link < 0 {
			return rs, EndsInZone
		}
		n = rs[link].Target()
	}
	return nil, NeverEnds
}

// IsHostLink reports whether r gives a host the addresses of another name, without proxying it. A name
// such as _dmarc or s1._domainkey is not a host (RFC 8552).
func IsHostLink(r zone.Record) bool {
	if r.Proxied || (r.Type != zone.TypeCNAME && r.Type != zone.TypeALIAS) {
		return false
	}
	return !strings.Contains("."+r.Name.String(), "._")
}

// Set returns the records that the zone lists for a name and type. The caller owns the result.
func (x *Index) Set(n zone.Name, t zone.RRType) []zone.Record {
	return slices.DeleteFunc(slices.Clone(x.Saved(n)), func(r zone.Record) bool { return r.Type != t })
}

// Sets yields the zone's record sets, which must not be modified.
func (x *Index) Sets(yield func([]zone.Record) bool) {
	for rest := x.zone.Records; len(rest) > 0; {
		end := 1
		for end < len(rest) && rest[end].Name == rest[0].Name && rest[end].Type == rest[0].Type {
			end++
		}
		if !yield(rest[:end]) {
			return
		}
		rest = rest[end:]
	}
}

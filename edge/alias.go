package edge

import (
	"errors"
	"iter"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/rrset"
)

// maxAliasChain limits the names that are looked up to flatten one alias.
const maxAliasChain = 16

// ExternalTargets supplies the addresses of alias targets that no zone of a view answers for.
type ExternalTargets interface {
	// Addresses returns the A or AAAA set of a lower-case wire-format name, and the TTL to serve it
	// with. The set may be empty. ok is false if it is unknown. Addresses must not block or retain name.
	Addresses(name []byte, rrtype uint16) (set rrset.Set, ttl uint32, ok bool)
}

var (
	errAliasChain   = errors.New("the chain of aliases loops or is too long")
	errAliasMissing = errors.New("the target does not exist in its hosted zone")
	errAliasUnknown = errors.New("the node has no answer from its resolver")
	errNoService    = errors.New("the target is proxied, and the node has no addresses for proxied names")
)

// Flattened is the answer of an alias for one address type.
type Flattened struct {
	// Set is empty if the target has no address of the type. TTL replaces the TTL of its records.
	Set rrset.Set
	TTL uint32
	// Err is set if the addresses are unknown. The alias must not then get an empty answer.
	Err error
	// Name is the last name of the chain, in wire format. External reports whether it is resolved
	// outside the view.
	Name     []byte
	External bool
	// Zone is the last zone that the chain entered, or nil if it entered none.
	Zone *Zone
}

// Flatten returns the A or AAAA records of an alias. It follows the target on every call, because
// views share unchanged zones and the target's zone may have changed. It uses buf for names that a
// DNAME produces, and does not allocate.
func (v *View) Flatten(a *rrset.Alias, rrtype uint16, buf *[rrset.MaxName]byte) (f Flattened) {
	f.Name, f.TTL = a.Target, a.Record.EffectiveTTL()
	if !a.Serves(rrtype) {
		return f
	}
	for range maxAliasChain {
		z, offset := v.index.find(f.Name)
		if z == nil {
			return v.flattenExternal(f, rrtype)
		}
		f.Zone = z
		records := z.Records
		switch m := records.Match(f.Name[:offset]); {
		case m.Kind == rrset.Referral:
			return v.flattenExternal(f, rrtype)
		case m.Kind == rrset.NXDomain:
			f.Err = errAliasMissing
			return f
		case m.Kind == rrset.Redirect:
			name, ttl, ok := records.Substitute(buf, f.Name, offset, m.Node)
			if !ok {
				f.Err = errAliasMissing
				return f
			}
			f.Name, f.TTL = name, min(f.TTL, ttl)
		case records.Proxied(m.Node):
			f.Set, _ = v.service.Set(rrtype)
			f.TTL = min(f.TTL, rrset.ProxiedTTL)
			_, ipv4 := v.service.Set(dns.TypeA)
			if _, ipv6 := v.service.Set(dns.TypeAAAA); !ipv4 && !ipv6 {
				f.Err = errNoService
			}
			return f
		default:
			if next := records.AliasFor(m.Node, rrtype); next != nil {
				f.Name, f.TTL = next.Target, min(f.TTL, next.Record.EffectiveTTL())
				continue
			}
			if cname, ok := records.Set(m.Node, dns.TypeCNAME); ok {
				f.Name, f.TTL = cname.Target(), min(f.TTL, cname.TTL())
				continue
			}
			if set, ok := records.Set(m.Node, rrtype); ok {
				f.Set, f.TTL = set, min(f.TTL, set.TTL())
			}
			return f
		}
	}
	f.Err = errAliasChain
	return f
}

func (v *View) flattenExternal(f Flattened, rrtype uint16) Flattened {
	f.External, f.Err = true, errAliasUnknown
	if v.external != nil {
		if set, ttl, ok := v.external.Addresses(f.Name, rrtype); ok {
			f.Set, f.TTL, f.Err = set, min(f.TTL, ttl), nil
		}
	}
	return f
}

// AliasState tells where an alias currently leads.
type AliasState struct {
	*rrset.Alias
	// Zone is the zone that has the alias.
	Zone *Zone
	// External is the name, in wire format, that the node must resolve. It is empty if there is none.
	External string
	// Err is set if none of the types that the alias serves is known.
	Err error
}

// Aliases returns the state of every alias in v.
func (v *View) Aliases() iter.Seq[AliasState] { return v.AliasesOf(v.aliasZones...) }

// AliasesOf is like Aliases for the given zones of v.
func (v *View) AliasesOf(zones ...*Zone) iter.Seq[AliasState] {
	return func(yield func(AliasState) bool) {
		var buf [rrset.MaxName]byte
		for _, z := range zones {
			aliases := z.Records.Aliases()
			for i := range aliases {
				s := AliasState{Alias: &aliases[i], Zone: z}
				for _, rrtype := range [...]uint16{dns.TypeA, dns.TypeAAAA} {
					if !s.Serves(rrtype) {
						continue
					}
					f := v.Flatten(s.Alias, rrtype, &buf)
					if f.External && s.External == "" {
						s.External = string(f.Name)
					}
					if s.Err = f.Err; f.Err == nil {
						break
					}
				}
				if !yield(s) {
					return
				}
			}
		}
	}
}

// collectAliasZones lists the zones of v that have aliases. added holds the zones compiled for v.
func (v *View) collectAliasZones(old *View, added []*Zone) {
	var before index
	if old != nil {
		before = old.index
		v.aliasZones = slices.DeleteFunc(slices.Clone(old.aliasZones), func(z *Zone) bool { return v.index.of(z.Config) != z })
	}
	for _, z := range added {
		if len(z.Records.Aliases()) > 0 && before.of(z.Config) != z {
			v.aliasZones = append(v.aliasZones, z)
		}
	}
}

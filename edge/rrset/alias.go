package rrset

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

// Alias is a name whose A and AAAA records are those of its target. See [zone.Record.Flattened].
type Alias struct {
	Record *zone.Record
	// Target is the record's target in lower-case wire format. It must not be modified.
	Target []byte
	node   int
	only   uint16 // the only type that it serves, or 0
}

// Serves reports whether the alias supplies the records of a type, which is A or AAAA.
func (a *Alias) Serves(rrtype uint16) bool { return a.only == 0 || a.only == rrtype }

// IsAlias reports whether a node has an [Alias].
func (z *Zone) IsAlias(node int) bool { return z.nodes[node].flags&flagAlias != 0 }

// AliasFor returns the alias that supplies a node's A or AAAA records, or nil.
func (z *Zone) AliasFor(node int, rrtype uint16) *Alias {
	if !z.IsAlias(node) {
		return nil
	}
	for i := z.firstAlias(node); i < len(z.aliases) && z.aliases[i].node == node; i++ {
		if z.aliases[i].Serves(rrtype) {
			return &z.aliases[i]
		}
	}
	return nil
}

func (z *Zone) firstAlias(node int) int {
	i, _ := slices.BinarySearchFunc(z.aliases, node, func(a Alias, node int) int { return cmp.Compare(a.node, node) })
	return i
}

// Aliases returns the aliases that no delegation or DNAME hides. The caller must not modify them.
func (z *Zone) Aliases() []Alias { return z.aliases }

// addAlias makes a node the alias that r describes.
func (c *Compiler) addAlias(node int32, r *zone.Record) error {
	n := &c.nodes[node]
	if n.barrier != none || n.flags&flagAlias != 0 && zone.AliasType(*r) == 0 {
		return nil
	}
	target, ok := appendTarget(nil, r.Content[strings.LastIndexByte(r.Content, ' ')+1:])
	if !ok {
		return recordError(r, errors.New("the target is not a host name"))
	}
	n.flags |= flagAlias
	c.aliases = append(c.aliases, Alias{Record: r, Target: target, node: int(node), only: uint16(zone.AliasType(*r))})
	return nil
}

// Substitute applies the DNAME of a [Redirect] match to name, in which the apex begins at offset
// (RFC 6672 §2.2). It writes the result to buf, which may hold name. ok is false if it is too long.
func (z *Zone) Substitute(buf *[MaxName]byte, name []byte, offset, node int) (to []byte, ttl uint32, ok bool) {
	set, _ := z.Set(node, dns.TypeDNAME)
	below := name[:offset-int(z.nodes[node].keyLen)]
	if len(below)+len(set.Target()) > MaxName {
		return nil, 0, false
	}
	return append(append(buf[:0], below...), set.Target()...), set.TTL(), true
}

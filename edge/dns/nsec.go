package dns

import (
	"bytes"
	"encoding/binary"
	"slices"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
)

// compactNSEC returns the NSEC record for the name at message offset owner, which r.match describes
// (RFC 9824 §3). It covers no other name. The result is valid until the next call.
//
// A resolver may use the record to deny other types (RFC 8198), so the bitmap lists each type that
// could get an answer, from any node, before the record expires. It omits the type being denied.
func (r *responder) compactNSEC(z *edge.Zone, owner int, denied uint16) rrset.Set {
	name, types := r.ownerName(owner), r.signing.types[:0]
	switch m := r.match; m.Kind {
	case rrset.NXDomain:
		types = append(types, mdns.TypeNXNAME)
	case rrset.Referral: // the record is sent only if there is no DS
		types = append(types, mdns.TypeNS)
	default:
		if isChallengeName(name) || len(challengesOf(z, r.state)[string(name)]) > 0 {
			types = append(types, mdns.TypeTXT)
		}
		types = slices.DeleteFunc(appendServedTypes(types, z, r.keys, m), func(t uint16) bool { return t == denied })
	}
	var next [rrset.MaxName + 1]byte
	r.signing.types = append(types, mdns.TypeRRSIG, mdns.TypeNSEC)
	set := nsecSet(r.signing.made[:0], z, successor(next[:0], name, len(z.Apex()), r.match.Kind != rrset.Referral), r.signing.types)
	r.signing.made = set.Data
	return set
}

// nsecSet builds an NSEC record in buf. It sorts types.
func nsecSet(buf []byte, z *edge.Zone, next []byte, types []uint16) rrset.Set {
	buf = append(appendRecord(rrset.Set{Data: buf}, mdns.TypeNSEC, z.Records.NegativeTTL(), nil).Data, next...)
	slices.Sort(types)
	window := -1 // the offset of the current block (RFC 4034 §4.1.2)
	for _, t := range types {
		if window < 0 || buf[window] != byte(t>>8) {
			window, buf = len(buf), append(buf, byte(t>>8), 0)
		}
		for ; buf[window+1] <= byte(t)/8; buf[window+1]++ {
			buf = append(buf, 0)
		}
		buf[len(buf)-1] |= 0x80 >> (t % 8)
	}
	binary.BigEndian.PutUint16(buf[packedHeader-2:], uint16(len(buf)-packedHeader))
	return rrset.Set{Data: buf, Count: 1}
}

// successor appends the first possible name after name in canonical order (RFC 4471 §3.1.2). Unless
// descend is set, it skips the names below name. The apex follows the last name of a zone.
func successor(dst, name []byte, apexLen int, descend bool) []byte {
	const maxLabel = 63
	if descend && len(name)+2 <= rrset.MaxName {
		return append(append(dst, 1, 0), name...)
	}
	for len(name) > apexLen {
		label, parent := name[1:1+name[0]], name[1+name[0]:]
		if len(label) < maxLabel && len(name) < rrset.MaxName {
			return append(append(append(append(dst, name[0]+1), label...), 0), parent...)
		}
		for bytes.HasSuffix(label, []byte{0xff}) {
			label = label[:len(label)-1]
		}
		if len(label) > 0 {
			dst = append(append(dst, byte(len(label))), label...)
			if dst[len(dst)-1]++; dst[len(dst)-1] == 'A' {
				dst[len(dst)-1] = 'Z' + 1 // upper case sorts as lower case
			}
			return append(dst, parent...)
		}
		name = parent
	}
	return append(dst, name...)
}

// misplaced reports whether a type at an exact or wildcard match would mislead validators. A DS needs
// a delegation (RFC 4035 §2.4), and a wildcard can neither delegate nor redirect (RFC 4592 §4).
func misplaced(m rrset.Match, rrtype uint16) bool {
	return rrtype == mdns.TypeDS || m.Kind == rrset.Wildcard && (rrtype == mdns.TypeNS || rrtype == mdns.TypeDNAME)
}

// appendServedTypes appends the types that may have an answer at an exact or wildcard match, other
// than challenges, NSEC and RRSIG. keys is nil if the zone is unsigned. A type may appear twice.
func appendServedTypes(types []uint16, z *edge.Zone, keys *zoneKeys, m rrset.Match) []uint16 {
	if m.Node == noNode {
		return types
	}
	for _, rrtype := range addressTypes {
		if z.Records.Proxied(m.Node) || z.Records.AliasFor(m.Node, rrtype) != nil {
			types = append(types, rrtype)
		}
	}
	generated := keys != nil && m.Node == 0
	types = slices.DeleteFunc(z.Records.AppendTypes(types, m.Node), func(t uint16) bool {
		return misplaced(m, t) || generated && isKeyType(t)
	})
	for i := 0; generated && i < len(keyTypes); i++ {
		if keys.sets[i].Count > 0 {
			types = append(types, keyTypes[i])
		}
	}
	return types
}

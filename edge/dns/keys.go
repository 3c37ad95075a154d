package dns

import (
	"encoding/binary"
	"encoding/hex"
	"slices"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// maxKeyTTL caps the TTL of the key sets, which otherwise have that of the SOA.
const maxKeyTTL = zonedns.KeyTTL

// keyTypes are the types that are generated at the apex of a signed zone. They replace saved records.
var keyTypes = [...]uint16{mdns.TypeDNSKEY, mdns.TypeCDS, mdns.TypeCDNSKEY}

func isKeyType(rrtype uint16) bool { return slices.Contains(keyTypes[:], rrtype) }

// zoneKeys holds the keys of a signed zone.
type zoneKeys struct {
	// signers is empty if the node can decrypt no key. The first one signs the zone's records.
	signers []signingKey
	// sets has the set of each of keyTypes, without TTLs.
	sets [len(keyTypes)]rrset.Set
}

func newZoneKeys(s *zonedns.Served) *zoneKeys {
	k := new(zoneKeys)
	for _, signer := range s.Signers {
		k.signers = append(k.signers, newSigningKey(zonedns.Apex(s.Name), signer))
	}
	add := func(rrtype uint16, rdata []byte) {
		set := &k.sets[slices.Index(keyTypes[:], rrtype)]
		*set = appendDistinct(*set, rrtype, 0, rdata)
	}
	for _, key := range s.DNSSEC.Keys {
		add(mdns.TypeDNSKEY, key.RData())
	}
	for _, key := range s.DNSSEC.ProviderKeys {
		add(mdns.TypeDNSKEY, key.RData())
	}
	forParent, remove := s.DNSSEC.ForParent()
	if remove { // RFC 8078 §4
		add(mdns.TypeCDS, []byte{0, 0, 0, 0, 0})
		add(mdns.TypeCDNSKEY, []byte{0, 0, 3, 0, 0})
	}
	for _, key := range forParent {
		ds := key.DS(s.Name)
		rdata, _ := hex.AppendDecode(append(binary.BigEndian.AppendUint16(nil, ds.Tag), ds.Algorithm, ds.DigestType), []byte(ds.Digest))
		add(mdns.TypeCDS, rdata)
		add(mdns.TypeCDNSKEY, key.RData())
	}
	return k
}

// set builds the set of one of keyTypes in buf. It may be empty.
func (k *zoneKeys) set(buf []byte, z *edge.Zone, rrtype uint16) rrset.Set {
	return withTTL(buf, k.sets[slices.Index(keyTypes[:], rrtype)], min(z.Records.SOA().TTL(), maxKeyTTL))
}

// signersOf returns the keys that sign a set. Every key signs the key sets, because the parent may
// have the DS of any of them.
func (k *zoneKeys) signersOf(name []byte, set rrset.Set) []signingKey {
	if len(name) == len(k.signers[0].apex) && isKeyType(typeOf(set)) {
		return k.signers
	}
	return k.signers[:1]
}

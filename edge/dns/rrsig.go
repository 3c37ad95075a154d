package dns

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	day = 24 * 60 * 60
	// maxSignedTTL caps TTLs in signed answers and transfers, so that signatures outlive them.
	maxSignedTTL = 7 * day
	// rrsigFields is the length of an RRSIG's data before the signer's name.
	rrsigFields = 18
)

// signature is an ECDSA P-256 signature (RFC 6605 §4).
type signature [64]byte

// signingKey is a private key of one zone.
type signingKey struct {
	private *ecdsa.PrivateKey
	apex    string
	tag     uint16
	// id identifies the key and the zone in the signature cache.
	id [16]byte
}

func newSigningKey(apex string, s zonedns.Signer) signingKey {
	id := sha256.Sum256(append([]byte(apex), s.RData()...))
	return signingKey{private: s.Private, apex: apex, tag: s.Tag(), id: [16]byte(id[:])}
}

// rrsig describes a signature over a set. The name is in lower case. ttl is the original TTL, which
// is at least the TTL that the set is served with. Times are Unix seconds modulo 2^32.
type rrsig struct {
	key         *signingKey
	name        []byte
	set         rrset.Set
	ttl         uint32
	from, until uint32
}

func (s *rrsig) size() int { return rrsigFields + len(s.key.apex) + len(signature{}) }

// appendHead appends the data of the RRSIG record up to the signature (RFC 4034 §3.1).
func (s *rrsig) appendHead(dst []byte) []byte {
	var labels byte
	for at := 0; s.name[at] != 0; at += 1 + int(s.name[at]) {
		labels++
	}
	if s.name[0] == 1 && s.name[1] == '*' {
		labels--
	}
	dst = append(dst, s.set.Data[2], s.set.Data[3], mdns.ECDSAP256SHA256, labels)
	for _, n := range [...]uint32{s.ttl, s.until, s.from} {
		dst = binary.BigEndian.AppendUint32(dst, n)
	}
	return append(binary.BigEndian.AppendUint16(dst, s.key.tag), s.key.apex...)
}

// sign signs the canonical form of the set (RFC 4034 §3.1.8.1). The result is deterministic (RFC 6979).
func (s *rrsig) sign() (out signature) {
	rrtype := typeOf(s.set)
	records := recordData(nil, rrset.Set{Data: slices.Clone(s.set.Data)})
	for _, rdata := range records {
		lowerNames(rrtype, rdata)
	}
	slices.SortFunc(records, bytes.Compare)
	h := sha256.New()
	buf := s.appendHead(make([]byte, 0, 512))
	for _, rdata := range slices.CompactFunc(records, bytes.Equal) {
		buf = append(appendFields(append(buf, s.name...), rrtype, s.ttl, len(rdata)), rdata...)
		h.Write(buf)
		buf = buf[:0]
	}
	der, err := s.key.private.Sign(nil, h.Sum(buf), crypto.SHA256)
	if err != nil {
		panic(err) // the key was validated when it was decrypted
	}
	// der is a sequence of two integers, and every length takes one byte.
	der = der[2:]
	for half := range slices.Chunk(out[:], len(out)/2) {
		n := bytes.TrimLeft(der[2:2+der[1]], "\x00")
		copy(half[len(half)-len(n):], n)
		der = der[2+der[1]:]
	}
	return out
}

func typeOf(set rrset.Set) uint16 { return binary.BigEndian.Uint16(set.Data[2:]) }

// lowerNames converts the names in a record's data to lower case, for the types that RFC 4034 §6.2
// lists and a zone can hold.
func lowerNames(rrtype uint16, rdata []byte) {
	at, names := 0, 1
	switch rrtype {
	case mdns.TypeNS, mdns.TypeMD, mdns.TypeMF, mdns.TypeCNAME, mdns.TypeMB, mdns.TypeMG, mdns.TypeMR, mdns.TypePTR, mdns.TypeDNAME:
	case mdns.TypeSOA, mdns.TypeMINFO, mdns.TypeRP:
		names = 2
	case mdns.TypeMX, mdns.TypeAFSDB, mdns.TypeRT, mdns.TypeKX:
		at = 2
	case mdns.TypePX:
		at, names = 2, 2
	case mdns.TypeSRV:
		at = 6
	case mdns.TypeNAPTR: // the name follows two numbers and three strings
		at = 4
		for i := 0; i < 3 && at < len(rdata); i++ {
			at += 1 + int(rdata[at])
		}
	default:
		return
	}
	// A length is at most 63, so it cannot be mistaken for a letter.
	for end := at; names > 0 && end < len(rdata); end += 1 + int(rdata[end]) {
		if rdata[end] != 0 {
			continue
		}
		for names--; at < end; at++ {
			if c := rdata[at]; 'A' <= c && c <= 'Z' {
				rdata[at] += 'a' - 'A'
			}
		}
	}
}

package dns

import (
	"crypto/rand"
	"encoding/binary"
	"net/netip"
	"sync"

	"github.com/dchest/siphash"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// The lengths of the parts of a COOKIE option (RFC 7873 §4, RFC 9018 §4).
const (
	clientCookieLen = 8
	cookieLen       = clientCookieLen + 16 // with a server cookie of version 1
	// A server cookie of another implementation may have any length between these.
	shortestCookie, longestCookie = clientCookieLen + 8, clientCookieLen + 32
)

// The ages of a server cookie, in seconds, at which it becomes valid, is renewed and expires
// (RFC 9018 §4.3).
const cookieEarliest, cookieRenewal, cookieExpiry = -300, 1800, 3600

// processSecrets serve until the node has the secrets of its fleet.
var processSecrets = sync.OnceValue(func() *zonedns.CookieSecrets {
	s := new(zonedns.CookieSecrets)
	rand.Read(s.Current[:])
	return s
})

// cookie is the data of a COOKIE option: the client cookie, then a version, three reserved bytes, a
// timestamp and a hash.
type cookie [cookieLen]byte

// answer sets c to the response to the option that a client sent. It reports whether that option
// has a valid server cookie, which proves that the client receives packets at its address.
func (c *cookie) answer(sent []byte, secrets *zonedns.CookieSecrets, from netip.Addr, now uint32) (valid bool) {
	if secrets == nil {
		secrets = processSecrets()
	}
	copy(c[:], sent)
	if len(sent) == cookieLen && c[8] == 1 {
		if age := int32(now - binary.BigEndian.Uint32(c[12:])); cookieEarliest <= age && age <= cookieExpiry {
			hash := binary.LittleEndian.Uint64(c[16:])
			if valid = hash == c.hash(&secrets.Current, from); valid && age < cookieRenewal {
				return true
			}
			valid = valid || secrets.Previous != [16]byte{} && hash == c.hash(&secrets.Previous, from)
		}
	}
	binary.BigEndian.PutUint64(c[8:], 1<<56|uint64(now))
	binary.LittleEndian.PutUint64(c[16:], c.hash(&secrets.Current, from))
	return valid
}

// hash implements RFC 9018 §4.4.
func (c *cookie) hash(secret *[16]byte, from netip.Addr) uint64 {
	var buf [32]byte
	address := from.As16()
	input := append(buf[:0], c[:16]...)
	if from.Is4() {
		input = append(input, address[12:]...)
	} else {
		input = append(input, address[:]...)
	}
	return siphash.Hash(binary.LittleEndian.Uint64(secret[:]), binary.LittleEndian.Uint64(secret[8:]), input)
}

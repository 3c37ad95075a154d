package rrset

import (
	"encoding/base64"
	"encoding/binary"
	"net/netip"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

// headerLen is the length of a packed record before RDATA, when its owner is a compression pointer.
const headerLen = 12

// appendHeader appends a record's owner pointer, type, class IN, TTL and RDLENGTH.
func appendHeader(dst []byte, rrtype uint16, ttl uint32, rdlength int) []byte {
	dst = append(dst, 0xc0, 12)
	dst = binary.BigEndian.AppendUint16(dst, rrtype)
	dst = binary.BigEndian.AppendUint16(dst, dns.ClassINET)
	dst = binary.BigEndian.AppendUint32(dst, ttl)
	return binary.BigEndian.AppendUint16(dst, uint16(rdlength))
}

// appendRDATA appends a record's uncompressed RDATA. It packs simple values of common types
// directly and uses the DNS library for the rest.
func (c *Compiler) appendRDATA(dst []byte, r *zone.Record) ([]byte, error) {
	switch uint16(r.Type) {
	case dns.TypeA:
		if a, err := netip.ParseAddr(r.Content); err == nil && a.Is4() {
			b := a.As4()
			return append(dst, b[:]...), nil
		}
	case dns.TypeAAAA:
		if a, err := netip.ParseAddr(r.Content); err == nil && a.Is6() && a.Zone() == "" {
			b := a.As16()
			return append(dst, b[:]...), nil
		}
	case dns.TypeNS, dns.TypeCNAME, dns.TypePTR, dns.TypeDNAME:
		if plainName(r.Content) {
			if wire, ok := AppendWire(dst, r.Content); ok {
				return wire, nil
			}
		}
	case dns.TypeTXT:
		if strings.IndexByte(r.Content, '\\') < 0 && !r.HasStringBoundaries() {
			return AppendStrings(dst, r.Content), nil
		}
	case dns.TypeDHCID: // half of the records in the zone of a DHCP server
		if wire, err := base64.StdEncoding.AppendDecode(dst, []byte(r.Content)); err == nil {
			return wire, nil
		}
	case dns.TypeMX:
		preference, target, _ := strings.Cut(r.Content, " ")
		if n, err := strconv.ParseUint(preference, 10, 16); err == nil && plainName(target) {
			if wire, ok := AppendWire(binary.BigEndian.AppendUint16(dst, uint16(n)), target); ok {
				return wire, nil
			}
		}
	}
	rr, err := r.RR()
	if err != nil {
		return dst, err
	}
	return c.appendPacked(dst, rr)
}

// AppendStrings appends s as one or more character-strings of up to 255 bytes (RFC 1035 §3.3.14).
func AppendStrings(dst []byte, s string) []byte {
	for {
		n := min(len(s), 255)
		dst = append(append(dst, byte(n)), s[:n]...)
		if s = s[n:]; s == "" {
			return dst
		}
	}
}

// plainName reports whether AppendWire can encode the normalised name s.
func plainName(s string) bool {
	return s != "." && strings.IndexByte(s, '\\') < 0 && strings.IndexByte(s, ' ') < 0
}

// appendPacked appends the RDATA of rr as the DNS library packs it.
func (c *Compiler) appendPacked(dst []byte, rr dns.RR) ([]byte, error) {
	rr.Header().Name = "."
	if n := dns.Len(rr) + 16; len(c.pack) < n {
		c.pack = make([]byte, n)
	}
	n, err := dns.PackRR(rr, c.pack, 0, nil, false)
	if err != nil {
		return dst, err
	}
	// The root owner name is one byte shorter than a compression pointer.
	return append(dst, c.pack[headerLen-1:n]...), nil
}

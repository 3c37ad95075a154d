// Package svcb decides how HTTPS and SVCB records (RFC 9460) are served for proxied names. Such a
// record usually describes the origin, so it could reveal the origin or lead clients past the nodes.
// Nodes use the result to answer queries, and builds use it to warn.
//
// Names are in lower-case wire format, and RDATA must be well formed.
package svcb

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
	"strconv"
)

// Changes is a set of differences between a saved record and the served one.
type Changes uint8

// The first two changes omit the record. The others remove parameters.
const (
	OtherTarget Changes = 1 << iota // the target is not proxied
	OtherPort                       // nodes do not listen on the port
	Hints                           // ipv4hint and ipv6hint
	Protocols                       // alpn values that nodes do not offer
	ECH                             // nodes do not have the origin's keys
)

// Omitted reports whether the record is not served at all.
func (c Changes) Omitted() bool { return c&(OtherTarget|OtherPort) != 0 }

// SvcParamKeys (RFC 9460 §14.3.2).
const (
	keyMandatory = iota
	keyALPN
	keyNoDefaultALPN
	keyPort
	keyIPv4Hint
	keyECH
	keyIPv6Hint
)

const httpsPort = 443

// Proxied reports whether name resolves to the nodes, and returns its origin's addresses if known.
type Proxied func(name []byte) (origins []netip.Addr, ok bool)

// Service is what the records of one RRset describe.
type Service struct {
	owner   []byte
	web     bool // clients use HTTP
	port    uint16
	proxied bool
	origins []netip.Addr
}

// NewService describes the RRset at owner, which CNAME records may have led to from question. https
// is false for the type SVCB.
func NewService(question, owner []byte, https bool, proxied Proxied) Service {
	host, port, scheme := splitPrefix(question)
	s := Service{owner: owner, port: port, web: https || len(scheme) == 0 || isWeb(scheme)}
	if s.origins, s.proxied = proxied(host); !s.proxied && !bytes.Equal(question, owner) {
		host, _, _ = splitPrefix(owner)
		s.origins, s.proxied = proxied(host)
	}
	return s
}

// WebHost returns the host of a name such as _8443._https.example.com, or nil for any other name.
func WebHost(name []byte) []byte {
	if host, _, scheme := splitPrefix(name); isWeb(scheme) {
		return host
	}
	return nil
}

func isWeb(scheme []byte) bool { return string(scheme) == "https" || string(scheme) == "http" }

// splitPrefix removes the optional port and scheme labels from name (RFC 9460 §2.3).
func splitPrefix(name []byte) (host []byte, port uint16, scheme []byte) {
	port = httpsPort
	for i := 0; i < 2 && scheme == nil && name[0] > 1 && name[1] == '_'; i++ {
		label := name[2 : 1+name[0]]
		if label[0] > '9' {
			scheme = label
		} else if n, err := strconv.ParseUint(string(label), 10, 16); err == nil {
			port = uint16(n)
		}
		name = name[1+name[0]:]
	}
	return name, port, scheme
}

// Append appends the served form of a record's RDATA to dst. It appends nothing to omit the record.
func (s *Service) Append(dst, rdata []byte, proxied Proxied) ([]byte, Changes) {
	end := targetEnd(rdata)
	target, params := rdata[2:end+1], parameters(rdata[end+1:])
	if len(target) == 1 {
		if binary.BigEndian.Uint16(rdata) == 0 {
			return append(dst, rdata...), 0 // the service does not exist (RFC 9460 §2.5.1)
		}
		target = s.owner
	}
	_, toNodes := proxied(target)
	var remove Changes
	switch port := params.get(keyPort); {
	case s.web && s.proxied && !toNodes:
		return dst, OtherTarget
	case s.web && toNodes && len(port) == 2 && !slices.Contains([]uint16{httpsPort, s.port}, binary.BigEndian.Uint16(port)):
		return dst, OtherPort
	case s.web && toNodes:
		remove = Hints | Protocols | ECH
	case toNodes, s.proxied && (bytes.Equal(target, s.owner) || params.hintsAt(s.origins)):
		remove = Hints // nodes do not forward this protocol, so it may use another host
	default:
		return append(dst, rdata...), 0
	}
	return params.appendWithout(append(dst, rdata[:end+1]...), remove)
}

// WithoutHints returns a copy of a record's RDATA that has no address hints.
func WithoutHints(rdata []byte) []byte {
	end := targetEnd(rdata)
	out, _ := parameters(rdata[end+1:]).appendWithout(slices.Clone(rdata[:end+1]), Hints)
	return out
}

// targetEnd returns the offset of the root label of a record's target.
func targetEnd(rdata []byte) int {
	end := 2
	for rdata[end] != 0 {
		end += 1 + int(rdata[end])
	}
	return end
}

// parameters holds SvcParams in wire format.
type parameters []byte

func (p parameters) all(yield func(key uint16, value []byte) bool) {
	for len(p) >= 4 {
		end := min(4+int(binary.BigEndian.Uint16(p[2:])), len(p))
		if !yield(binary.BigEndian.Uint16(p), p[4:end]) {
			return
		}
		p = p[end:]
	}
}

func (p parameters) get(key uint16) []byte {
	for k, value := range p.all {
		if k == key {
			return value
		}
	}
	return nil
}

func (p parameters) hintsAt(addresses []netip.Addr) bool {
	for _, family := range [...]struct{ key, size uint16 }{{keyIPv4Hint, 4}, {keyIPv6Hint, 16}} {
		for hint := range slices.Chunk(p.get(family.key), int(family.size)) {
			if addr, _ := netip.AddrFromSlice(hint); slices.Contains(addresses, addr) {
				return true
			}
		}
	}
	return false
}

// appendWithout appends the parameters that remain, and reports which kinds it removed.
func (p parameters) appendWithout(dst []byte, remove Changes) (_ []byte, removed Changes) {
	noProtocol := len(appendOffered(dst, p.get(keyALPN))) == len(dst)
	reason := func(key uint16) Changes {
		switch {
		case key == keyIPv4Hint, key == keyIPv6Hint:
			return remove & Hints
		case key == keyECH:
			return remove & ECH
		case noProtocol && (key == keyALPN || key == keyNoDefaultALPN):
			return remove & Protocols
		}
		return 0
	}
	for key, value := range p.all {
		if reason(key) != 0 {
			removed |= reason(key)
			continue
		}
		dst = append(binary.BigEndian.AppendUint16(dst, key), 0, 0)
		start := len(dst)
		switch {
		case key == keyMandatory: // clients ignore a record that lacks a mandatory key (RFC 9460 §8)
			for k := range slices.Chunk(value, 2) {
				if len(k) == 2 && reason(binary.BigEndian.Uint16(k)) == 0 {
					dst = append(dst, k...)
				}
			}
			if len(dst) == start {
				dst = dst[:start-4]
				continue
			}
		case key == keyALPN && remove&Protocols != 0:
			if dst = appendOffered(dst, value); len(dst)-start < len(value) {
				removed |= Protocols
			}
		default:
			dst = append(dst, value...)
		}
		binary.BigEndian.PutUint16(dst[start-2:], uint16(len(dst)-start))
	}
	return dst, removed
}

// appendOffered appends the protocols of an alpn value that nodes offer.
func appendOffered(dst, alpn []byte) []byte {
	for len(alpn) > 0 {
		end := min(1+int(alpn[0]), len(alpn))
		if id := alpn[1:end]; string(id) == "h2" || string(id) == "http/1.1" {
			dst = append(dst, alpn[:end]...)
		}
		alpn = alpn[end:]
	}
	return dst
}

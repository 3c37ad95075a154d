// Package dnsupdate translates a dynamic update (RFC 2136) into the operations of a change set. It has
// no I/O.
package dnsupdate

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// Error is the response code of an update that changes nothing. A refusal is a *change.Reason instead.
type Error int

func (e Error) Error() string { return dns.RcodeToString[int(e)] }

const (
	errFormat  = Error(dns.RcodeFormatError)
	errNotZone = Error(dns.RcodeNotZone)
)

// Message is an UPDATE message for one zone.
type Message struct {
	prerequisites, updates []dns.RR
}

// ReadsZone reports whether the result of m depends on which records exist. It does if m has
// prerequisites, or deletes all types of a name.
func (m *Message) ReadsZone() bool {
	deletesName := func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeANY }
	return len(m.prerequisites) > 0 || slices.ContainsFunc(m.updates, deletesName)
}

// Parse decodes an UPDATE message and checks its zone section (RFC 2136 §3.1). Any error is an Error.
func Parse(wire []byte, apex zone.Name) (*Message, error) {
	var m dns.Msg
	if err := m.Unpack(wire); err != nil || m.Response || m.Opcode != dns.OpcodeUpdate {
		return nil, errFormat
	}
	// The library accepts a message that ends early, which would apply part of an update.
	for i, n := range []int{len(m.Question), len(m.Answer), len(m.Ns)} {
		if int(binary.BigEndian.Uint16(wire[4+2*i:])) != n {
			return nil, errFormat
		}
	}
	if len(m.Question) != 1 || m.Question[0].Qtype != dns.TypeSOA {
		return nil, errFormat
	}
	if q := m.Question[0]; q.Qclass != dns.ClassINET || zoneimport.Owner(&dns.RR_Header{Name: q.Name}) != apex {
		return nil, Error(dns.RcodeNotAuth)
	}
	return &Message{m.Answer, m.Ns}, nil
}

// isMeta reports whether t is a query or meta type (RFC 6895 §3.1). The number of ALIAS is reserved.
func isMeta(t zone.RRType) bool {
	return t == 0 || uint16(t) == dns.TypeOPT || t >= 128 && t <= 255 || t == zone.TypeALIAS
}

// recordOf returns a received record in normal form, with a TTL of 0 if its top bit is set (RFC 2181
// §8). The error says why no zone can have the record.
func recordOf(name zone.Name, rr dns.RR) (r zone.Record, err error) {
	h := rr.Header()
	r = zone.Record{Name: name, Type: zone.RRType(h.Rrtype), TTL: h.Ttl}
	if h.Ttl == 0 || h.Ttl > zone.MaxTTL {
		r.TTL, r.ZeroTTL = 0, true
	}
	if r.Content, err = zoneimport.Generic(rr); err == nil {
		r, err = r.Normalize(name)
	}
	if err != nil {
		return r, fmt.Errorf("%s: %w", change.Item{Name: name.String(), Type: zone.RRType(h.Rrtype)}, err)
	}
	return r, nil
}

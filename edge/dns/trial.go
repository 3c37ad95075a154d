package dns

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
)

// trialTTL caps, in seconds, the TTL of answers that an unconfirmed trial has changed.
const trialTTL = 10

// probeBit is the reserved Z bit in the fourth header byte. The node sets it in queries to itself.
const probeBit = 0x40

// record samples the query that r has resolved against v, and compares it for running rollouts.
func (r *responder) record(t *traffic.Recorder, v *edge.View, from netip.Addr) {
	q := &r.query
	if q.message[3]&probeBit != 0 {
		return
	}
	if r.zone != nil {
		traffic.RecordQuery(t, from, r.zone, r.node, q.name, q.qtype)
	}
	if r.last != nil && r.last != r.zone && !r.zone.Config.Settings.NoReplay {
		traffic.QueryFrom(t, from, r.last, 0, q.name, q.qtype) // through an alias, the answer also depends on that zone
	}
	watches := traffic.WatchesOf(t, r.zone)
	for _, w := range watches {
		r.recordFor(w, v, from)
	}
	if r.last == nil || r.last == r.zone {
		return
	}
	for _, w := range traffic.WatchesOf(t, r.last) {
		if !slices.Contains(watches, w) {
			r.recordFor(w, v, from)
		}
	}
}

func (r *responder) recordFor(w *traffic.Watch, v *edge.View, from netip.Addr) {
	q := &r.query
	z := w.ForQuery(r.zone, q.name)
	if z == nil && r.last != r.zone {
		z = w.ForQuery(r.last, r.name)
	}
	provisional := w.Provisional(v) && (z != nil || len(r.chain) > 0 || r.flattened)
	counted := z != nil && z.Active(v)
	failed := counted && !r.classify().Positive()
	if provisional || failed {
		if differs := r.resolveShadow(w.Before, v); differs && provisional {
			r.capTTLs()
		}
	}
	lost := failed && r.shadow.classify().Positive()
	if lost && !w.Introduced(v) { // a later change may have removed the answer
		r.resolveShadow(w.After, v)
		lost = !r.shadow.classify().Positive()
	}
	if counted {
		z.CountQuery(q.name, from, lost)
	}
}

// resolveShadow answers r's question from before, and reports whether the answer differs from the
// one that r has from after.
func (r *responder) resolveShadow(before, after *edge.View) (differs bool) {
	if r.shadow == nil {
		r.shadow = new(responder)
	}
	s := r.shadow
	if cap(s.message.buf) < r.message.limit {
		s.message.buf = make([]byte, 0, r.message.limit)
	}
	s.query, s.states, s.serials = r.query, r.states, after
	s.message.begin(&s.query, s.message.buf, r.message.limit)
	s.resolve(before.WithUpdates(r.states)) // what an update changes is no effect of the rollout
	s.signing.reset()
	s.zone, s.last, s.name, s.serials = nil, nil, nil, nil // do not keep old zones alive
	return s.message.rcode != r.message.rcode || !bytes.Equal(s.message.buf, r.message.buf)
}

func (r *responder) classify() traffic.Answer {
	switch m := &r.message; {
	case m.rcode == mdns.RcodeNameError:
		return traffic.NXDomain
	case m.rcode == mdns.RcodeServerFailure:
		return traffic.ServerFailure
	case m.rcode != mdns.RcodeSuccess:
		return traffic.Refused
	case r.looped:
		return traffic.AliasLoop
	case m.counts[authoritySection] == 0:
		return traffic.Answered
	}
	// The authority section has the SOA of a negative answer or the NS set of a referral.
	at := r.query.end
	for range r.message.counts[answerSection] {
		_, at = r.message.recordAt(at)
	}
	if fields, _ := r.message.recordAt(at); binary.BigEndian.Uint16(fields) == mdns.TypeSOA {
		return traffic.NoData
	}
	return traffic.Delegated
}

// recordAt returns the record at offset at from its type onwards, and the offset of the next record.
func (m *message) recordAt(at int) (fields []byte, next int) {
	at = skipName(m.buf, at)
	return m.buf[at:], at + 10 + int(binary.BigEndian.Uint16(m.buf[at+8:]))
}

// capTTLs limits every TTL in the answer. The TTL of the SOA limits negative caching (RFC 2308 §5).
func (r *responder) capTTLs() {
	r.signing.capped = r.signing.pending()
	r.message.rewriteTTLs(r.query.end, func(ttl uint32) uint32 { return min(ttl, trialTTL) })
}

// rewriteTTLs applies f to the TTL of each record from offset at onwards.
func (m *message) rewriteTTLs(at int, f func(uint32) uint32) {
	for at < len(m.buf) {
		var fields []byte
		fields, at = m.recordAt(at)
		binary.BigEndian.PutUint32(fields[4:], f(binary.BigEndian.Uint32(fields[4:])))
	}
}

// Comparer answers questions from two views without sending or counting anything. The zero value is
// ready to use. It is not safe for concurrent use.
type Comparer struct{ r responder }

// Compare classifies the answers of both views to a name in wire format, and reports whether they
// differ in anything but the SOA serial. It follows MX, NS and SRV targets as a client would.
func (c *Comparer) Compare(before, after *edge.View, name []byte, qtype uint16) (was, now traffic.Answer, differs bool) {
	r := &c.r
	if !c.resolve(after, name, qtype) {
		return traffic.Refused, traffic.Refused, false
	}
	differs = r.resolveShadow(before, after)
	was, now = r.shadow.classify(), r.classify()
	if qtype != mdns.TypeMX && qtype != mdns.TypeNS && qtype != mdns.TypeSRV {
		return was, now, differs
	}
	oldTargets, newTargets := r.shadow.message.targets(), r.message.targets()
	if c.allDead(before, oldTargets) {
		was = traffic.DeadTargets
	}
	if c.allDead(after, newTargets) {
		now = traffic.DeadTargets
	}
	return was, now, differs || was != now
}

// Answer returns the response of v to a name in wire format, or nil if the question is invalid.
func (c *Comparer) Answer(v *edge.View, name []byte, qtype uint16) *mdns.Msg {
	if !c.resolve(v, name, qtype) {
		return nil
	}
	m := &c.r.message
	return &mdns.Msg{MsgHdr: mdns.MsgHdr{Rcode: int(m.rcode)}, Answer: m.answers()}
}

// resolve answers a question from v. It returns false if the question is invalid.
func (c *Comparer) resolve(v *edge.View, name []byte, qtype uint16) bool {
	r := &c.r
	message := append(make([]byte, headerLen, headerLen+len(name)+4), name...)
	message = append(message, byte(qtype>>8), byte(qtype), 0, mdns.ClassINET)
	message[5] = 1 // QDCOUNT
	if r.query.parse(message) != proceed {
		return false
	}
	if r.message.buf == nil {
		r.message.buf = make([]byte, 0, tcpSize)
	}
	r.message.begin(&r.query, r.message.buf, tcpSize)
	r.resolve(v)
	return true
}

// Addressless reports whether v knows that a name in wire format has no address.
func (c *Comparer) Addressless(v *edge.View, name []byte) bool { return c.allDead(v, [][]byte{name}) }

// allDead reports whether there are targets, and v knows that none of them has an address.
func (c *Comparer) allDead(v *edge.View, targets [][]byte) bool {
	for _, name := range targets {
		for _, qtype := range []uint16{mdns.TypeA, mdns.TypeAAAA} {
			if !c.resolve(v, name, qtype) {
				return false
			}
			if a := c.r.classify(); a != traffic.NXDomain && a != traffic.NoData && a != traffic.AliasLoop {
				return false
			}
		}
	}
	return len(targets) > 0
}

// answers decodes the answer section. It returns nil if that fails.
func (m *message) answers() (records []mdns.RR) {
	at := skipName(m.buf, headerLen) + 4
	for range m.counts[answerSection] {
		rr, next, err := mdns.UnpackRR(m.buf, at)
		if err != nil {
			return nil
		}
		records, at = append(records, rr), next
	}
	return records
}

// targets returns the host names of the MX, NS and SRV records in the answer section, in wire format.
func (m *message) targets() (names [][]byte) {
	for _, rr := range m.answers() {
		var target string
		switch rr := rr.(type) {
		case *mdns.MX:
			target = rr.Mx
		case *mdns.NS:
			target = rr.Ns
		case *mdns.SRV:
			target = rr.Target
		default:
			continue
		}
		wire := make([]byte, rrset.MaxName)
		n, err := mdns.PackDomainName(target, wire, 0, nil, false)
		if err != nil {
			return nil
		}
		names = append(names, wire[:n])
	}
	return names
}

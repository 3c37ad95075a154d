package dns

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// maxChain is the maximum length of a CNAME chain in one answer.
const maxChain = 8

// refusedANY is the synthetic HINFO answer to ANY queries, with a one-hour TTL (RFC 8482 §4.2).
var refusedANY = rrset.Set{Count: 1, Data: []byte("\xc0\x0c" + "\x00\x0d" + "\x00\x01" + "\x00\x00\x0e\x10" + "\x00\x09" + "\x07RFC8482" + "\x00")}

// responder answers one query at a time. It reuses its buffers and does not allocate.
type responder struct {
	query    query
	message  message
	nsid     []byte
	bindings bindings
	fleetBuf []byte
	exchange
	// now is when the message arrived.
	now time.Time

	// name is the name being resolved: first the question name, then each CNAME target. owner is
	// its offset in the message.
	name    []byte
	nameBuf [rrset.MaxName]byte
	owner   int
	// chain holds the message offsets of the CNAME targets followed so far.
	chain []int
	buf   [maxChain]int
	// dnames lists the DNAME records already in the answer.
	dnames   []dnameOf
	dnameBuf [maxChain]dnameOf

	// zone and node identify the answer for response rate limiting. All nonexistent names in a zone
	// count as one name, as do all matches of a wildcard.
	zone *edge.Zone
	node int

	// last is the zone of the last name in the alias chain, and looped is set if the chain never ends.
	last   *edge.Zone
	looped bool
	// flattened is set if the answer ends in a flattened alias.
	flattened bool
	// shadow answers from the previous view during a rollout. It takes SOA serials from serials,
	// so that unchanged answers have identical bytes.
	shadow  *responder
	serials *edge.View

	// state is the entry in states of the zone being answered from. Either may be nil.
	states *zonedns.Table
	state  *zonedns.Served
	// match describes r.name in that zone. keys is nil unless the zone is signed, and signs is set if
	// the client also wants signatures.
	match   rrset.Match
	keys    *zoneKeys
	signs   bool
	signing signing
}

// dnameOf identifies a DNAME record by zone and node.
type dnameOf struct {
	zone *edge.Zone
	node int
}

// resolve answers the question from v (RFC 1034 §4.3.2, RFC 4592 §3.3, RFC 6672 §3.2). An ANY query
// stops at a configured CNAME but follows one synthesised from a DNAME. The AA bit applies to the
// first name in the answer (RFC 1035 §4.1.1) and is clear for referrals.
func (r *responder) resolve(v *edge.View) {
	r.name, r.owner, r.chain = r.query.name, headerLen, r.buf[:0]
	clear(r.dnames) // drop references to old zones
	r.dnames = r.dnameBuf[:0]
	r.zone, r.node, r.looped, r.flattened = nil, -1, false, false
	if r.signing.pending() {
		r.signing.reset()
	}
	for {
		z, offset, uncut := r.zoneFor(v)
		r.last = z
		if z == nil {
			if len(r.chain) == 0 {
				r.message.rcode = mdns.RcodeRefused
			}
			return
		}
		match := z.Records.Match(r.name[:offset])
		if r.zone == nil {
			r.zone = z
			if match.Kind != rrset.NXDomain {
				r.node = match.Node
			}
		}
		r.match, r.state, r.keys, r.signs = match, r.states.Get(z.Apex()), nil, false
		if r.state != nil && r.state.DNSSEC.Signed() && !r.enterSigned() {
			return
		}
		if uncut {
			r.message.authoritative, r.match.Kind = true, rrset.Referral
			r.deny(v, z, offset)
			return
		}
		if (z.TLS.ManagedHosts() > 0 || r.state != nil) && r.answerChallenge(v, z, match, offset) {
			return
		}
		var target int
		switch match.Kind {
		case rrset.NXDomain:
			r.message.authoritative = true
			r.message.rcode = mdns.RcodeNameError
			r.deny(v, z, offset)
		case rrset.Referral:
			if !match.At || r.query.qtype != mdns.TypeDS {
				r.refer(v, z, match.Node, offset)
				return
			}
			target = r.answer(v, z, match.Node, offset)
		case rrset.Redirect:
			target = r.redirect(z, match.Node, offset)
		default:
			if r.message.authoritative = true; r.keys != nil && r.answerDNSSEC(v, z, offset) {
				return
			}
			target = r.answer(v, z, match.Node, offset)
		}
		if target == 0 || r.message.truncated || !r.follow(target) {
			return
		}
	}
}

// zoneFor returns the authoritative zone for r.name and the offset of its apex in the name. DS
// queries use the parent zone if it is hosted here and has the delegation (RFC 4035 §3.1.4.1). A
// signed parent also answers if it lacks the delegation, which sets uncut. It must then prove that
// the child is insecure, or validators would reject the child's answers.
func (r *responder) zoneFor(v *edge.View) (z *edge.Zone, offset int, uncut bool) {
	z, offset = v.ZoneForWire(r.name)
	if z == nil || offset != 0 || r.query.qtype != mdns.TypeDS {
		return z, offset, false
	}
	label := 1 + int(r.name[0])
	parent, at := v.ZoneForWire(r.name[label:])
	if parent == nil {
		return z, offset, false
	}
	m := parent.Records.Match(r.name[:label+at])
	s := r.states.Get(parent.Apex())
	if uncut = m.Kind != rrset.Referral && s != nil && s.DNSSEC.Signed(); uncut || m.At {
		return parent, label + at, uncut
	}
	return z, offset, false
}

// answer adds the node's records for the question. It returns the message offset of a CNAME target
// to follow, or 0.
func (r *responder) answer(v *edge.View, z *edge.Zone, node, offset int) (target int) {
	r.message.authoritative = true
	qtype, records := r.query.qtype, z.Records
	set, ok := r.steer(z, node, qtype)
	if !ok {
		set, ok = records.Set(node, qtype)
	}
	if ok && (qtype == mdns.TypeHTTPS || qtype == mdns.TypeSVCB) {
		set = r.bindings.served(v, &r.query, r.name, set)
		ok = set.Count > 0
	}
	switch {
	case ok && qtype == mdns.TypeSOA:
		r.addSerial(v, z, answerSection, r.owner, set.TTL())
		return 0
	case ok:
		at := len(r.message.buf)
		if skip, names := targetOffset(qtype); r.addAnswer(z, set) && names {
			r.addTargets(v, z, at, set.Count, skip)
		}
		return 0
	case records.Proxied(node):
		set, ok = r.service(v, z, qtype)
		if !ok && (qtype == mdns.TypeA || qtype == mdns.TypeAAAA) && !r.hasService(v, z) {
			r.fail()
			return 0
		}
	case records.IsAlias(node) && (qtype == mdns.TypeA || qtype == mdns.TypeAAAA):
		if alias := records.AliasFor(node, qtype); alias != nil {
			r.flatten(v, z, alias, offset)
			return 0
		}
	default:
		if set, ok = records.Set(node, mdns.TypeCNAME); ok && qtype != mdns.TypeCNAME {
			at := len(r.message.buf) + recordOverhead(r.owner, r.message.buf)
			if r.addAnswer(z, set) && qtype != mdns.TypeANY {
				return at
			}
			return 0
		}
	}
	if !ok && qtype == mdns.TypeANY && !records.Empty(node) {
		set, ok = refusedANY, true
	}
	if ok {
		r.addAnswer(z, set)
		return 0
	}
	r.deny(v, z, offset)
	return 0
}

// fail replaces the answer, and any CNAME that led to it, with SERVFAIL. A resolver then tries
// another node, whereas it would cache an empty answer (RFC 2308 §5).
func (r *responder) fail() {
	r.message.begin(&r.query, r.message.buf, r.message.limit)
	r.message.rcode = mdns.RcodeServerFailure
	r.signing.reset()
}

// recordOverhead returns the number of bytes before RDATA in a record whose owner name is at the
// given offset.
func recordOverhead(owner int, buf []byte) int {
	if owner > maxPointer {
		return nameLen(buf[owner:]) + 10
	}
	return 12
}

// redirect adds a DNAME and its synthesised CNAME (RFC 6672 §3.2). It returns the message offset of
// the target to follow, or 0.
func (r *responder) redirect(z *edge.Zone, node, offset int) (target int) {
	r.message.authoritative = true
	set, ok := z.Records.Set(node, mdns.TypeDNAME)
	if !ok {
		return 0
	}
	below := r.suffix(offset, z.Records.Depth(node))
	if r.owner+below > maxPointer {
		r.message.truncated = true
		return 0
	}
	if !r.redirected(z, node) && !r.addSigned(z, answerSection, set, r.owner+below) {
		return 0
	}
	dname := set.Data
	to := set.Target()
	n := below + len(to)
	if n > rrset.MaxName {
		r.message.rcode = mdns.RcodeYXDomain
		return 0
	}
	var cname [12 + rrset.MaxName]byte
	record := append(cname[:0], 0xc0, 12, 0, byte(mdns.TypeCNAME), 0, byte(mdns.ClassINET))
	record = append(record, dname[6:10]...)
	record = binary.BigEndian.AppendUint16(record, uint16(n))
	record = append(append(record, r.name[:below]...), to...)
	at := len(r.message.buf) + recordOverhead(r.owner, r.message.buf)
	if !r.message.addSet(answerSection, rrset.Set{Data: record, Count: 1}, r.owner) {
		return 0
	}
	if r.query.qtype == mdns.TypeCNAME {
		return 0
	}
	return at
}

// redirected marks a node's DNAME as added and reports whether it already was. A chain can pass the
// same DNAME twice, but an RRset may appear only once (RFC 2181 §5).
func (r *responder) redirected(z *edge.Zone, node int) bool {
	d := dnameOf{z, node}
	if slices.Contains(r.dnames, d) {
		return true
	}
	r.dnames = append(r.dnames, d)
	return false
}

// follow continues resolution at the name at message offset target. It returns false if the chain
// is too long or loops.
func (r *responder) follow(target int) bool {
	name := r.message.buf[target : target+nameLen(r.message.buf[target:])]
	r.looped = bytes.Equal(name, r.query.name) ||
		slices.ContainsFunc(r.chain, func(at int) bool { return bytes.HasPrefix(r.message.buf[at:], name) })
	if r.looped || target > maxPointer || len(r.chain) == maxChain-1 {
		return false
	}
	r.chain = append(r.chain, target)
	r.name = append(r.nameBuf[:0], name...)
	r.owner = target
	return true
}

// refer adds a delegation's NS set and glue (RFC 1034 §4.3.2 step 3b).
func (r *responder) refer(v *edge.View, z *edge.Zone, node, offset int) {
	set, ok := z.Records.Set(node, mdns.TypeNS)
	if !ok {
		return
	}
	at := len(r.message.buf)
	owner := r.owner + r.suffix(offset, z.Records.Depth(node))
	if r.message.addSet(authoritySection, set, owner) && (!r.signs || r.proveDelegation(z, node, owner)) {
		r.addGlue(v, z, at, owner, set.Count)
	}
}

// suffix returns the offset in r.name of its ancestor at the given depth below the apex.
func (r *responder) suffix(offset, depth int) int {
	labels := 0
	for at := 0; at < offset; at += 1 + int(r.name[at]) {
		labels++
	}
	at := 0
	for ; labels > depth; labels-- {
		at += 1 + int(r.name[at])
	}
	return at
}

// addSOA adds the SOA of a negative answer, with the negative caching TTL (RFC 2308 §3).
func (r *responder) addSOA(v *edge.View, z *edge.Zone, offset int) {
	r.addSerial(v, z, authoritySection, r.owner+offset, z.Records.NegativeTTL())
}

// addSerial adds the SOA with the zone's serial.
func (r *responder) addSerial(v *edge.View, z *edge.Zone, s section, owner int, ttl uint32) {
	soa, serial := z.Records.SOA(), cmp.Or(r.serials, v).SerialOf(r.state)
	if !r.message.addSet(s, soa, owner) {
		return
	}
	// Locate the TTL from the end, because the owner name may or may not be compressed.
	binary.BigEndian.PutUint32(r.message.buf[len(r.message.buf)-len(soa.Data)+6:], ttl)
	completeSOA(r.message.buf, serial, r.state)
	if r.signs {
		at := len(r.message.buf)
		r.signing.made = append(r.signing.made[:0], soa.Data...)
		completeSOA(r.signing.made, serial, r.state)
		r.reserve(z, s, rrset.Set{Data: r.signing.made, Count: 1}, owner, false)
		r.message.rewriteTTLs(at, func(uint32) uint32 { return ttl })
	}
}

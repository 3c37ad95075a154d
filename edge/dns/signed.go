package dns

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
)

// An answer is signed in two steps. Resolving it reserves a blank RRSIG record after each set, and
// sign fills those in once the TTLs are final. A trial therefore compares answers, NSEC records
// included, without paying for signatures.

// signing holds the blank signatures of one answer, and reusable buffers.
type signing struct {
	blanks []blank
	// content holds the names and sets of blanks.
	content []byte
	// capped is set if a trial has capped the answer's TTLs.
	capped bool
	// denied is set if an NSEC record with NXNAME stands for the answer's NXDOMAIN.
	denied bool

	made, scratch []byte
	types         []uint16
}

// blank is a signature that an answer has space for.
type blank struct {
	rrsig
	zone *edge.Zone
	// at is the message offset of the RRSIG's data.
	at int
	// synthesised is set if the name is not in the zone, so that clients can ask for any number.
	synthesised bool
}

func (s *signing) reset() {
	clear(s.blanks) // drop references to old zones
	s.blanks, s.content, s.capped, s.denied = s.blanks[:0], s.content[:0], false, false
}

// enterSigned prepares to answer from a signed zone. It returns false if the answer is an error.
func (r *responder) enterSigned() bool {
	r.keys, r.signs = derive(r.state).keys, r.query.dnssecOK
	if len(r.keys.signers) == 0 {
		r.fail()
		return false
	}
	r.message.compactOK = r.signs && r.query.compactOK
	return true
}

// answerDNSSEC answers a question for a type that signing generates or restricts, and reports whether
// it did. r.match is an exact or wildcard match in a signed zone.
func (r *responder) answerDNSSEC(v *edge.View, z *edge.Zone, offset int) bool {
	switch qtype := r.query.qtype; {
	case qtype == mdns.TypeNSEC || qtype == mdns.TypeRRSIG:
		r.deny(v, z, offset)
	case offset == 0 && isKeyType(qtype):
		set := r.keys.set(r.signing.made, z, qtype)
		if r.signing.made = set.Data; set.Count == 0 {
			r.deny(v, z, offset)
		} else {
			r.addAnswer(z, set)
		}
	case misplaced(r.match, qtype):
		if _, saved := z.Records.Set(r.match.Node, qtype); !saved {
			return false
		}
		r.deny(v, z, offset)
	default:
		return false
	}
	return true
}

// deny completes an answer for a name that has no records of the requested type, or does not exist.
func (r *responder) deny(v *edge.View, z *edge.Zone, offset int) {
	if r.keys == nil {
		r.addSOA(v, z, offset)
		return
	}
	q, missing := &r.query, r.match.Kind == rrset.NXDomain
	r.signing.denied = missing && r.signs && !q.compactOK
	// An NSEC record cannot deny itself or its signature. One RRSIG may stand for all (RFC 8482 §7).
	explicit := !missing || r.signing.denied
	switch {
	case explicit && q.qtype == mdns.TypeNSEC:
		r.addAnswer(z, r.compactNSEC(z, r.owner, 0))
	case explicit && q.qtype == mdns.TypeRRSIG:
		r.reserve(z, answerSection, r.compactNSEC(z, r.owner, 0), r.owner, r.synthesised())
	default:
		if r.addSOA(v, z, offset); r.signs {
			r.addSigned(z, authoritySection, r.compactNSEC(z, r.owner, q.qtype), r.owner)
		}
	}
}

// proveDelegation adds a delegation's DS set, or the NSEC record that denies it (RFC 4035 §3.1.4).
func (r *responder) proveDelegation(z *edge.Zone, node, owner int) bool {
	set, ok := z.Records.Set(node, mdns.TypeDS)
	if !ok {
		set = r.compactNSEC(z, owner, mdns.TypeDS)
	}
	return r.addSigned(z, authoritySection, set, owner)
}

// addAnswer adds a set for the name being resolved to the answer section.
func (r *responder) addAnswer(z *edge.Zone, set rrset.Set) bool {
	return r.addSigned(z, answerSection, set, r.owner)
}

// addSigned adds the set of r.match, followed by its signatures if the answer has any.
func (r *responder) addSigned(z *edge.Zone, s section, set rrset.Set, owner int) bool {
	if r.keys != nil {
		set = singleDNAME(set)
	}
	return r.message.addSet(s, set, owner) && (!r.signs || r.reserve(z, s, set, owner, r.synthesised()))
}

func (r *responder) synthesised() bool {
	return r.match.Kind == rrset.NXDomain || r.match.Kind == rrset.Wildcard
}

// reserve adds blank RRSIG records for a set, and reports whether they fit. The set's TTL becomes
// the original TTL, so the TTL in the message may be lowered afterwards.
func (r *responder) reserve(z *edge.Zone, in section, set rrset.Set, owner int, synthesised bool) bool {
	s, name := &r.signing, r.ownerName(owner)
	start := len(s.content)
	s.content = append(append(s.content, name...), set.Data...)
	name, set.Data = s.content[start:][:len(name)], s.content[start+len(name):]
	keys := r.keys.signersOf(name, set)
	for i := range keys {
		b := blank{rrsig: rrsig{key: &keys[i], name: name, set: set, ttl: set.TTL()}, zone: z, synthesised: synthesised}
		var zeros [rrsigFields + rrset.MaxName + len(signature{})]byte
		record := appendRecord(rrset.Set{Data: s.scratch[:0]}, mdns.TypeRRSIG, b.ttl, zeros[:b.size()])
		s.scratch = record.Data
		// Signatures in the additional section are optional (RFC 4035 §3.1.1).
		if in == additionalSection && !r.message.addOptional(in, record, owner) || in != additionalSection && !r.message.addSet(in, record, owner) {
			return false
		}
		b.at = len(r.message.buf) - b.size()
		s.blanks = append(s.blanks, b)
	}
	return true
}

// ownerName returns the lower-case form of the uncompressed name at a message offset.
func (r *responder) ownerName(at int) []byte {
	if at < r.query.end {
		return r.query.name[at-headerLen:]
	}
	return r.message.buf[at:][:nameLen(r.message.buf[at:])]
}

// pending reports whether the answer needs sign.
func (s *signing) pending() bool { return len(s.content) > 0 || s.denied }

// sign fills in the blank signatures. If that exceeds the signing limits, the answer is truncated
// over UDP and fails over TCP.
func (r *responder) sign(c *Config, from netip.Addr, via transport) {
	s, m := &r.signing, &r.message
	defer s.reset()
	if s.denied {
		m.rcode = mdns.RcodeSuccess
	}
	if m.truncated {
		return
	}
	maxTTL := uint32(maxSignedTTL)
	if s.capped {
		maxTTL = trialTTL
	}
	m.rewriteTTLs(r.query.end, func(ttl uint32) uint32 { return min(ttl, maxTTL) })
	request := signingRequest{from: from, via: via, verified: r.query.verified, now: uint32(r.now.Unix())}
	for i := range s.blanks {
		b := &s.blanks[i]
		b.ttl = min(b.ttl, maxTTL)
		s.scratch = binary.BigEndian.AppendUint32(append(s.scratch[:0], b.key.id[:]...), b.ttl)
		s.scratch = append(append(s.scratch, b.name...), b.set.Data...)
		sum := sha256.Sum256(s.scratch)
		sig, ok := c.signer.signature(contentID(sum[:]), b, &request)
		if !ok {
			if m.truncated = via == overUDP; !m.truncated {
				r.fail()
			}
			return
		}
		copy(m.buf[b.at+b.size()-len(sig):], sig[:])
		b.appendHead(m.buf[:b.at])
	}
}

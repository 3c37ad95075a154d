package dns

import (
	"net/netip"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	// udpSize is the advertised and maximum UDP payload size. It avoids IP fragmentation (DNS Flag
	// Day 2020).
	udpSize = 1232
	// tcpSize is the maximum size of a DNS message over TCP.
	tcpSize = 1<<16 - 1
	// draftSize is the maximum size of a UDP answer before its names are compressed.
	draftSize = 8192
)

// transport is the protocol that a query arrived on.
type transport uint8

const (
	overUDP transport = iota
	overTCP
)

// task is work that a message needs before it has a response.
type task uint8

const (
	noTask task = iota
	updateTask
	transferTask
)

// exchange is what a responder knows about one message besides its question and answer.
type exchange struct {
	// transaction is set if the response needs a TSIG record.
	transaction *transaction
	// task is the work to do for the zone with the state served.
	task   task
	served *zonedns.Served
	event  zonedns.Event
}

// respond builds the answer to message in buf, which needs a capacity of draftSize or tcpSize. It
// returns nil if there is nothing to send, or if it has set r.task. The whole answer comes from a
// single view. The caller sets r.now.
func (r *responder) respond(c *Config, from netip.Addr, via transport, message, buf []byte) []byte {
	q := &r.query
	r.zone, r.node, r.exchange = nil, -1, exchange{}
	verdict := q.parse(message)
	if verdict == ignore {
		return nil
	}
	if q.sentCookie != nil {
		q.verified = q.cookie.answer(q.sentCookie, c.State.CookieSecrets(), from, uint32(r.now.Unix()))
	}
	if q.opcode() == mdns.OpcodeUpdate && c.State == nil {
		verdict = notImplemented
	}
	q.room -= optSize(q, r.nsid)
	limit := q.room
	if via == overUDP {
		q.room, limit = q.room-tcpSize+min(q.udpSize, udpSize), draftSize
	}
	if verdict != proceed {
		q.end = headerLen
	}
	r.message.begin(q, buf, limit)
	switch {
	case q.edns && q.version > 0:
		r.message.rcode = mdns.RcodeBadVers
	case verdict == proceed:
		if r.lookUp(c, from, via); r.task != noTask {
			return nil
		}
	case verdict == formatError:
		r.message.rcode = mdns.RcodeFormatError
	case verdict == notImplemented:
		r.message.rcode = mdns.RcodeNotImplemented
	case len(q.sentCookie) > clientCookieLen && !q.verified:
		r.message.rcode = mdns.RcodeBadCookie
	}
	return r.finish()
}

// finish returns the response with its OPT and TSIG records.
func (r *responder) finish() []byte {
	response := r.message.end(&r.query, r.nsid)
	if r.transaction != nil {
		return r.transaction.sign(response, r.now)
	}
	return response
}

// reject sets an error, and returns false.
func (r *responder) reject(rcode int, event zonedns.Event, reason string) bool {
	r.message.rcode, r.message.reason, r.event = rcode, reason, event
	return false
}

// lookUp sets the answer's records and rcode.
func (r *responder) lookUp(c *Config, from netip.Addr, via transport) {
	q := &r.query
	view := c.Live.Load()
	r.states = c.State
	special := q.qtype == mdns.TypeAXFR || q.qtype == mdns.TypeIXFR || q.opcode() == mdns.OpcodeUpdate
	switch {
	case view == nil || c.State.Awaiting():
		r.message.rcode = mdns.RcodeServerFailure
	case (special || q.tsig != 0) && r.handleByState(c, view, via):
	case q.qclass == mdns.ClassCHAOS && c.tellsVersion(q, from):
		r.addVersion(view)
	case q.qclass == mdns.ClassCHAOS && r.answerCheck(view):
	case q.qclass != mdns.ClassINET || special:
		r.message.rcode = mdns.RcodeRefused
	case q.qtype == 0 || q.qtype == mdns.TypeTKEY || q.qtype == mdns.TypeTSIG ||
		q.qtype == mdns.TypeMAILA || q.qtype == mdns.TypeMAILB:
		r.message.rcode = mdns.RcodeNotImplemented
	case q.qtype == mdns.TypeNXNAME: // RFC 9824 §3.5
		r.message.rcode = mdns.RcodeFormatError
	default:
		r.resolve(view.Updated())
		if c.Traffic != nil {
			r.record(c.Traffic, view, from)
		}
		if r.signing.pending() {
			r.sign(c, from, via)
		}
		r.message.rotateAddresses(q) // after record, which compares answers byte by byte
	}
}

// handleByState checks a signature, an update or a transfer against the State of the zone that it
// concerns. It returns false if the message remains to be answered as an ordinary query.
func (r *responder) handleByState(c *Config, v *edge.View, via transport) (handled bool) {
	q := &r.query
	if c.State == nil {
		return false // this server does not implement TSIG
	}
	z, offset := v.ZoneForWire(q.name)
	if z != nil && q.qclass == mdns.ClassINET {
		r.zone, r.served = z, c.State.Get(z.Apex())
	}
	if q.tsig != 0 {
		if !r.authenticate(z, r.served) {
			return true
		}
		q.room -= r.transaction.size()
		r.message.room = q.room
	}
	switch {
	case q.opcode() == mdns.OpcodeUpdate:
		r.checkUpdate(c, offset == 0)
	case r.served == nil, q.qtype != mdns.TypeAXFR && q.qtype != mdns.TypeIXFR:
		return false
	case r.checkTransfer(via, offset == 0, v.SerialOf(r.served)):
		r.message.authoritative = true
		if r.message.addSet(answerSection, z.Records.SOA(), headerLen) {
			completeSOA(r.message.buf, v.SerialOf(r.served), r.served)
		}
	}
	return true
}

// refuse replaces the current answer with an empty, truncated one, prompting a retry over TCP.
// Response rate limiting calls this a slip.
func (r *responder) refuse() []byte {
	if r.message.rcode == mdns.RcodeFormatError || r.message.rcode == mdns.RcodeNotImplemented {
		return nil // a retry would get the same error
	}
	r.message.truncated, r.message.reason = true, ""
	return r.finish()
}

// versionName is the wire-format CHAOS name for querying the live configuration version.
const versionName = "\x07version\x07guardyn\x00"

// tellsVersion reports whether q is a version query from an allowed client.
func (c *Config) tellsVersion(q *query, from netip.Addr) bool {
	return string(q.name) == versionName && contains(c.AllowVersion, from)
}

func contains(prefixes []netip.Prefix, a netip.Addr) bool {
	for _, p := range prefixes {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// addVersion answers version.guardyn. with one TXT string each for the version, generation and
// content hash.
func (r *responder) addVersion(v *edge.View) {
	r.message.authoritative = true
	if r.query.qtype != mdns.TypeTXT && r.query.qtype != mdns.TypeANY {
		return
	}
	r.message.addSet(answerSection, versionSet(v), headerLen)
}

package dns

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"hash"
	"slices"
	"strings"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxFudge is the largest difference between a client's clock and the node's, in seconds. It also
// bounds how long an update can be replayed.
const maxFudge = 300

// macAlgorithms maps the algorithm of an AccessKey to its hash function.
var macAlgorithms = map[string]func() hash.Hash{
	"hmac-sha256": sha256.New, "hmac-sha384": sha512.New384, "hmac-sha512": sha512.New,
}

// tsig is a TSIG record (RFC 8945 §4.2). The DNS library signs only messages that it packs itself,
// and unpacks every record of a request before it checks the MAC, so the server does not use it here.
type tsig struct {
	key, algorithm string // in lower case, with a final dot
	signed         int64  // in Unix seconds
	fudge          uint16
	mac            []byte
	originalID     uint16
	err            uint16
	other          []byte
}

// parseTSIG parses the record at offset at, which query.parse has found to end the message.
func parseTSIG(message []byte, at int) (t tsig, ok bool) {
	key, at, err := mdns.UnpackDomainName(message, at)
	if err != nil || at+10 > len(message) ||
		binary.BigEndian.Uint16(message[at+2:]) != mdns.ClassANY || binary.BigEndian.Uint32(message[at+4:]) != 0 {
		return t, false
	}
	algorithm, at, err := mdns.UnpackDomainName(message, at+10)
	if err != nil || at+10 > len(message) {
		return t, false
	}
	timers, rest := binary.BigEndian.Uint64(message[at:]), message[at+10:]
	n := int(binary.BigEndian.Uint16(message[at+8:]))
	if n+6 > len(rest) || n+6+int(binary.BigEndian.Uint16(rest[n+4:])) != len(rest) {
		return t, false
	}
	return tsig{
		key: strings.ToLower(key), algorithm: strings.ToLower(algorithm), signed: int64(timers >> 16), fudge: uint16(timers),
		mac: slices.Clone(rest[:n]), originalID: binary.BigEndian.Uint16(rest[n:]),
		err: binary.BigEndian.Uint16(rest[n+2:]), other: slices.Clone(rest[n+6:]),
	}, true
}

func appendName(b []byte, name string) []byte {
	var buf [rrset.MaxName + 1]byte
	n, _ := mdns.PackDomainName(name, buf[:], 0, nil, false) // the name came from a message
	return append(b, buf[:n]...)
}

func appendCounted(b, data []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(data))), data...)
}

func (t *tsig) appendTimers(b []byte) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(t.signed)<<16|uint64(t.fudge))
}

// variables returns the fields that the MAC of a request or first response covers (RFC 8945 §4.3.3).
func (t *tsig) variables() []byte {
	b := append(appendName(nil, t.key), 0, mdns.ClassANY, 0, 0, 0, 0)
	b = t.appendTimers(appendName(b, t.algorithm))
	return appendCounted(binary.BigEndian.AppendUint16(b, t.err), t.other)
}

// appendRecord appends t in wire format.
func (t *tsig) appendRecord(b []byte) []byte {
	data := appendCounted(t.appendTimers(appendName(nil, t.algorithm)), t.mac)
	data = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(data, t.originalID), t.err)
	b = append(appendName(b, t.key), 0, byte(mdns.TypeTSIG), 0, mdns.ClassANY, 0, 0, 0, 0)
	return appendCounted(b, appendCounted(data, t.other))
}

// transaction is a signed request and the state for signing the responses to it.
type transaction struct {
	// request is the TSIG record of the request, and content is the message that it signs.
	request tsig
	content []byte
	// key and hmac are nil unless the MAC of the request is right.
	key  *zonedns.AccessKey
	hmac hash.Hash
	// err is the TSIG error of the response.
	err uint16
	// mac is that of the latest response. A transfer moves it to prior once it has sent the response.
	mac, prior []byte
}

// accessKey returns the key of z with the given name, unless it has expired. s may be nil.
func accessKey(z *edge.Zone, s *zonedns.Served, name zone.Name, now time.Time) *zonedns.AccessKey {
	if s == nil {
		return nil
	}
	if k := s.AccessKey(name); k != nil && s.Zone == z.Config.ID && !k.Expired(now) {
		return k
	}
	return nil
}

// authenticate checks the request's TSIG record in the order of RFC 8945 §5.2, and sets
// r.transaction if the response needs one. If it returns false, it has set the error.
func (r *responder) authenticate(z *edge.Zone, s *zonedns.Served) bool {
	q := &r.query
	request, ok := parseTSIG(q.message, q.tsig)
	if !ok || q.misplacedTSIG {
		return r.reject(mdns.RcodeFormatError, zonedns.BadRecord, "")
	}
	t := &transaction{request: request}
	fail := func(err uint16, event zonedns.Event) bool {
		t.err, r.transaction = err, t
		return r.reject(mdns.RcodeNotAuth, event, "")
	}
	name, _ := zone.ParseName(request.key) // no key has the zero name
	key := accessKey(z, s, name, r.now)
	if key == nil || key.Algorithm+"." != request.algorithm || macAlgorithms[key.Algorithm] == nil {
		return fail(mdns.RcodeBadKey, zonedns.BadKey)
	}
	if s.Secrets[name] == nil {
		return r.reject(mdns.RcodeServerFailure, zonedns.BadKey, "this node cannot decrypt the key")
	}
	h := hmac.New(macAlgorithms[key.Algorithm], s.Secrets[name])
	if n := len(request.mac); n > h.Size() || n < h.Size()/2 {
		return r.reject(mdns.RcodeFormatError, zonedns.BadRecord, "")
	}
	t.content = slices.Clone(q.message[:q.tsig])
	binary.BigEndian.PutUint16(t.content, request.originalID)
	binary.BigEndian.PutUint16(t.content[10:], binary.BigEndian.Uint16(t.content[10:])-1)
	h.Write(t.content)
	h.Write(request.variables())
	if !hmac.Equal(h.Sum(nil)[:len(request.mac)], request.mac) {
		return fail(mdns.RcodeBadSig, zonedns.BadSignature)
	}
	t.key, t.hmac = key, h
	switch skew := r.now.Unix() - request.signed; {
	case max(skew, -skew) > int64(min(request.fudge, maxFudge)):
		return fail(mdns.RcodeBadTime, zonedns.BadTime)
	case len(request.mac) < h.Size():
		return fail(mdns.RcodeBadTrunc, zonedns.BadTruncation)
	}
	r.transaction = t
	return true
}

// size returns the length of the TSIG record of a successful response.
func (t *transaction) size() int { return len(t.request.appendRecord(nil)) - len(t.request.other) }

// sign appends a TSIG record to a response. The record has no MAC if the request had a wrong key or
// MAC (RFC 8945 §5.3.2).
func (t *transaction) sign(response []byte, now time.Time) []byte {
	out := tsig{
		key: t.request.key, algorithm: t.request.algorithm, signed: now.Unix(), fudge: maxFudge,
		originalID: binary.BigEndian.Uint16(response), err: t.err,
	}
	if t.err == mdns.RcodeBadTime { // the client must be able to verify the response (§5.2.3)
		out.signed, out.other = t.request.signed, out.appendTimers(nil)[:6]
		out.fudge = t.request.fudge
	}
	if t.hmac != nil {
		prior, variables := t.request.mac, out.variables()
		if t.prior != nil { // §5.3.1
			prior, variables = t.prior, out.appendTimers(nil)
		}
		t.hmac.Reset()
		t.hmac.Write(appendCounted(nil, prior))
		t.hmac.Write(response)
		t.hmac.Write(variables)
		out.mac = t.hmac.Sum(nil)
	}
	binary.BigEndian.PutUint16(response[10:], binary.BigEndian.Uint16(response[10:])+1)
	t.mac = out.mac
	return out.appendRecord(response)
}

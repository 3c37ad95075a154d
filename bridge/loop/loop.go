// Package loop recognises the messages that a bridge has already forwarded.
//
// Every route adds a gdn-origin property, or mark, of the form
//
//	BRIDGE/ROUTE@TOPICS~INOUT:FROMTO
//
// TOPICS is a hash of the route's filter and template. FROM and TO are the keys of its sessions. A
// bridge acts only on its own marks: an address in another bridge's document says nothing about
// which broker it names.
//
// IN and OUT are fingerprints of the message before and after the route. Programs copy a request's
// properties to their replies, and the fingerprints reveal such copied marks, which then count only
// towards MaxHops. Earlier releases read and write the fingerprints in the same place, or omit them.
package loop

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// MaxHops is the number of marks beyond which a message is not forwarded.
const MaxHops = 16

// hashLength is the length of a shortHash.
const hashLength = 12

// Bridge identifies one bridge's sessions in marks.
type Bridge struct {
	name, member, machine string

	// brokers maps the key of each session that the bridge has run to its broker.
	brokers atomic.Pointer[map[string]string]
}

// New returns a Bridge without sessions.
func New(name, member string) *Bridge {
	b := &Bridge{name: name, member: member, machine: thisMachine()}
	b.brokers.Store(&map[string]string{})
	return b
}

// Add records the sessions of d. Earlier ones stay known, because their echoes may still arrive.
// Calls must not overlap.
func (b *Bridge) Add(d *document.Document) {
	brokers := maps.Clone(*b.brokers.Load())
	for _, s := range d.Sessions {
		brokers[b.key(d, s)] = brokerOf(s)
	}
	b.brokers.Store(&brokers)
}

// key identifies a session on every member and across restarts. It includes everything that can
// distinguish bridges from one template, above all the client ID, which a broker keeps unique.
func (b *Bridge) key(d *document.Document, s document.Session) string {
	client := s.ClientID
	if d.Bridge.Mode != document.Clustered {
		client = strings.ReplaceAll(client, document.Member, b.member)
	}
	parts := []string{b.name, s.URL, s.Listen, client}
	if isLoopback(s.URL) {
		parts = append(parts, b.machine)
	}
	return shortHash(append(parts, d.Bridge.Cluster.Members...)...)
}

// brokerOf returns a value that is equal for the sessions of one document that reach the same
// broker. It is empty for HTTP sessions.
func brokerOf(s document.Session) string {
	const defaultWebSocketPath = "/mqtt"
	u, err := url.Parse(s.URL)
	if err != nil || s.Kind == document.HTTP || u.Path == defaultWebSocketPath {
		return s.Endpoint()
	}
	return s.Endpoint() + u.Path
}

func isLoopback(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	host := strings.TrimSuffix(u.Hostname(), ".")
	ip := net.ParseIP(host)
	return ip.IsLoopback() || ip.IsUnspecified() || strings.HasSuffix("."+host, ".localhost")
}

// thisMachine identifies the host across restarts. Either part may be unavailable.
var thisMachine = sync.OnceValue(func() string {
	name, _ := os.Hostname()
	id, _ := os.ReadFile("/etc/machine-id")
	return name + " " + string(id)
})

func shortHash(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:hashLength/2])
}

// Path writes and checks the marks of one route.
type Path struct {
	bridge           *Bridge
	forward, letters marker
	target           string // its broker; empty if that is also the source, or is not a broker
}

// marker holds the fixed parts of the marks for one destination.
type marker struct {
	head, keys string
	prefix     string // that a webhook's URL adds to the topic
}

// Path returns the Path of r, which is a route of d.
func (b *Bridge) Path(d *document.Document, r document.Route) Path {
	from, _ := d.Session(r.From.Session)
	to, _ := d.Session(r.To.Session)
	dead, _ := d.Session(r.DeadLetter.Session)
	towards := func(s document.Session, topics ...string) marker {
		m := marker{head: b.name + "/" + r.ID + "@" + shortHash(topics...), keys: b.key(d, from) + b.key(d, s)}
		if u, err := url.Parse(s.URL); err == nil && s.Kind == document.HTTP {
			m.prefix = strings.TrimPrefix(strings.TrimSuffix(u.Path, "/")+"/", "/")
		}
		return m
	}
	p := Path{
		bridge:  b,
		forward: towards(to, r.From.Topic.String(), r.To.Topic.String()),
		letters: towards(dead, r.From.Topic.String()),
	}
	if brokerOf(to) != brokerOf(from) {
		p.target = brokerOf(to)
	}
	return p
}

// Mark returns the property for out, which the route has made from a message with fingerprint in.
func (p *Path) Mark(in Fingerprint, out *session.Message) session.Property {
	return p.forward.mark(in, out)
}

// MarkDeadLetter is like Mark for a dead letter.
func (p *Path) MarkDeadLetter(in Fingerprint, out *session.Message) session.Property {
	return p.letters.mark(in, out)
}

func (m *marker) mark(in Fingerprint, message *session.Message) session.Property {
	out := FingerprintOf(m.prefix+message.Topic, message.Payload)
	value := m.head + "~" + string(in[:]) + string(out[:]) + ":" + m.keys
	return session.Property{Name: document.OriginProperty, Value: value}
}

// IsMark reports whether p is a mark. HTTP changes the case of its name.
func IsMark(p session.Property) bool { return strings.EqualFold(p.Name, document.OriginProperty) }

// LastRoute returns the ID of the route that published a message, or "" if that was not this bridge.
func (b *Bridge) LastRoute(properties []session.Property) string {
	for _, p := range slices.Backward(properties) {
		if !IsMark(p) {
			continue
		}
		rest, ours := strings.CutPrefix(p.Value, b.name+"/")
		if !ours {
			return ""
		}
		route, _, _ := strings.Cut(rest, "@")
		return route
	}
	return ""
}

// Verdict is the result of Path.Check.
type Verdict int

// Verdicts.
const (
	// Forward means that the message is not known to be looping.
	Forward Verdict = iota
	// Echo means that this bridge took the message from the route's target broker.
	Echo
	// Returned means that this route has forwarded the message, and other routes brought it back.
	Returned
	// AtLimit means that this is the first route to find more than MaxHops marks.
	AtLimit
	// BeyondLimit means that the message was made from the dead letter of one that was AtLimit.
	BeyondLimit
)

// Check examines the marks of a message with the given fingerprint.
func (p *Path) Check(properties []session.Property, message Fingerprint) Verdict {
	hops, copied, next := 0, false, string(message[:])
	for _, property := range slices.Backward(properties) {
		if !IsMark(property) {
			continue
		}
		hops++
		head, in, out, keys := split(property.Value)
		// A mark belongs to this message while each route's output is the next one's input.
		if known := out != "" && next != ""; known && out != next {
			copied = true
		}
		next = in
		switch {
		case copied:
		case p.startsAtTarget(keys):
			return Echo
		case p.forward.wrote(head, keys):
			return Returned
		case p.letters.wrote(head, keys) && hops > 1: // otherwise an operator has sent it again
			return Returned
		}
	}
	switch {
	case hops > MaxHops+1:
		return BeyondLimit
	case hops > MaxHops:
		return AtLimit
	}
	return Forward
}

func (m *marker) wrote(head, keys string) bool { return head == m.head && keys == m.keys }

// startsAtTarget reports whether keys names two of this bridge's sessions, of which the first is at
// the route's target broker.
func (p *Path) startsAtTarget(keys string) bool {
	if p.target == "" || len(keys) != 2*hashLength {
		return false
	}
	brokers := *p.bridge.brokers.Load()
	_, ours := brokers[keys[hashLength:]]
	return ours && brokers[keys[:hashLength]] == p.target
}

// split returns the parts of a mark. They are empty if it has no fingerprints.
func split(value string) (head, in, out, keys string) {
	const n = len(Fingerprint{})
	i := strings.LastIndexByte(value, '~')
	rest := value[i+1:]
	if i < 0 || len(rest) <= 2*n || rest[2*n] != ':' {
		return "", "", "", ""
	}
	return value[:i], rest[:n], rest[n : 2*n], rest[2*n+1:]
}

// Fingerprint is a hash of a message's topic and payload, in hexadecimal.
type Fingerprint [8]byte

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// FingerprintOf treats dots and slashes alike, because some brokers turn one into the other.
func FingerprintOf(topic string, payload []byte) (f Fingerprint) {
	const fnvPrime = 16777619
	sum := crc32.Update(1, castagnoli, payload)
	for _, c := range []byte(topic) {
		if c == '.' {
			c = '/'
		}
		sum = (sum ^ uint32(c)) * fnvPrime
	}
	var raw [4]byte
	binary.BigEndian.PutUint32(raw[:], sum)
	hex.Encode(f[:], raw[:])
	return f
}

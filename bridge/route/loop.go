package route

import (
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// path detects messages that have already passed this route or that came from its target broker.
//
// Every route adds a gdn-origin property of the form BRIDGE/ROUTE@WIRING:SCOPE@BROKER. Names are
// not unique across bridges, so WIRING is a hash of the route's addresses and topics. BROKER is a
// hash of the source's address, and SCOPE separates brokers that share an address. Older bridges
// write BRIDGE/ROUTE@BROKER and compare only the prefix and suffix, so the formats interoperate.
type path struct {
	hop         session.Property
	target      string // "@BROKER"; empty if the target is the source broker or is not a broker
	targetScope string // ":SCOPE"
}

func pathOf(d *document.Document, r document.Route, origin, machine string) path {
	from, _ := d.Session(r.From.Session)
	to, _ := d.Session(r.To.Session)
	fromScope, toScope := scope(from, machine), scope(to, machine)
	wiring := shortHash(from.Listen, r.From.Topic.String(), to.URL, to.Listen, toScope, r.To.Topic.String())
	p := path{hop: session.Property{
		Name:  document.OriginProperty,
		Value: origin + "/" + r.ID + "@" + wiring + ":" + fromScope + "@" + broker(from),
	}}
	if to.Endpoint() != "" && (to.Endpoint() != from.Endpoint() || toScope != fromScope) {
		p.target, p.targetScope = "@"+broker(to), ":"+toScope
	}
	return p
}

// broker returns a short hash that identifies the session's broker. Bridges that use the same host
// and port get the same value.
func broker(s document.Session) string {
	at := s.Endpoint()
	if at == "" {
		at = "http " + s.ID
	}
	return shortHash(at)
}

// scope separates brokers with the same host and port: by machine for a loopback address, and by
// WebSocket path. It is empty if neither applies.
func scope(s document.Session, machine string) string {
	u, err := url.Parse(s.URL)
	if err != nil {
		return ""
	}
	if u.Path == "/mqtt" { // the default
		u.Path = ""
	}
	host := strings.TrimSuffix(u.Hostname(), ".")
	switch ip := net.ParseIP(host); {
	case ip.IsLoopback(), ip.IsUnspecified(), strings.HasSuffix("."+host, ".localhost"):
		return shortHash(machine, u.Path)
	case u.Path != "":
		return shortHash(u.Path)
	}
	return ""
}

// thisMachine identifies the host across restarts. Either part may be unavailable.
var thisMachine = sync.OnceValue(func() string {
	name, _ := os.Hostname()
	id, _ := os.ReadFile("/etc/machine-id")
	return name + " " + string(id)
})

func shortHash(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:6])
}

// passed reports whether forwarding a message with these properties would form a loop or exceed
// maxHops.
func (p path) passed(properties []session.Property) bool {
	hops := 0
	for _, h := range properties {
		if !strings.EqualFold(h.Name, document.OriginProperty) {
			continue
		}
		if hops++; hops > maxHops || h.Value == p.hop.Value || p.startsAtTarget(h.Value) {
			return true
		}
	}
	return false
}

func (p path) startsAtTarget(hop string) bool {
	rest, ok := strings.CutSuffix(hop, p.target)
	return ok && p.target != "" && (strings.HasSuffix(rest, p.targetScope) || !strings.Contains(rest, "@"))
}

// countLoop counts a looped message. Two-way routes see one for every message that they forward, so
// it logs at most once a minute.
func (r *Route) countLoop(d *session.Delivery) {
	now := r.cfg.Now()
	r.mu.Lock()
	r.counts.looped++
	total, due := r.counts.looped, now.Sub(r.loopLogged) >= time.Minute
	if due {
		r.loopLogged = now
	}
	r.mu.Unlock()
	if due {
		r.cfg.Log.Info("dropped a looping message: it already passed through this route or its target broker, or exceeded the hop limit",
			"route", r.cfg.Route.ID, "topic", d.Topic, "looped", total)
	}
}

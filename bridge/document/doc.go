// Package document parses, validates and compares message bridge configurations.
//
// Parsing is strict and reports all problems at once. A parsed document has one normal form and is
// identified by the hash of that form. Compare classifies a change and lists the sessions and
// routes that it restarts.
package document

import (
	"net/url"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/expression"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// Document limits.
const (
	// MaxBytes is the maximum document size. It fits in one item of the most limited source
	// backend.
	MaxBytes      = 350 << 10
	MaxSessions   = 200
	MaxRoutes     = 2000
	MaxInFlight   = 65535     // MQTT 5.0 §3.1.2.11.3
	MaxVersion    = 1<<53 - 1 // largest integer that is safe in every JSON parser
	MaxProperties = 64        // per route, counted separately for set and remove
	MaxTextBytes  = 2048      // for URLs, addresses, client IDs, file and property names
	MaxListItems  = 16        // for failover_urls and tls.alpn
	MaxTimeout    = time.Hour // for bridge.shutdown_timeout
)

// Document is a configuration in normal form: defaults are filled in, and sessions and routes are
// sorted by ID. Create one with Parse and do not modify it.
type Document struct {
	Version  uint64 // optimistic locking counter; not part of the digest
	Bridge   Bridge
	Sessions []Session
	Routes   []Route

	// durableByDefault has the no_local field, as written, of each durable session that omits clean_start.
	durableByDefault map[string]*bool
}

// Mode selects whether one process or several run the document.
type Mode string

// Deployment modes.
const (
	Standalone Mode = "standalone" // one process, with live reload
	Clustered  Mode = "clustered"  // several members, which share brokers and identities
)

// Rollout selects how a clustered bridge applies changes.
type Rollout string

// Rollout modes.
const (
	Refuse      Rollout = "refuse"      // no live changes; restart the cohort instead
	Coordinated Rollout = "coordinated" // all members together, through the barrier
)

// Bridge holds the process-wide settings.
type Bridge struct {
	Mode            Mode
	ShutdownTimeout time.Duration // maximum time from signal to exit
	DrainTimeout    time.Duration // part of ShutdownTimeout allowed for in-flight messages
	LogLevel        string        // debug, info, warn or error
	Cluster         Cluster       // zero unless Mode is Clustered
}

// Cluster configures how members agree on changes.
type Cluster struct {
	Rollout       Rollout
	Members       []string      // the roster, sorted
	ConfirmWindow time.Duration // if 0, a committed change is final
	Soak          time.Duration // required uninterrupted healthy time; needs ConfirmWindow
	Deadline      time.Duration // time limit for voting
}

// Kind is the transport that a session uses.
type Kind string

// Session kinds.
const (
	MQTT Kind = "mqtt"
	HTTP Kind = "http"
	NATS Kind = "nats"
)

// Style returns the topic syntax used by sessions of this kind.
func (k Kind) Style() topic.Style {
	if k == NATS {
		return topic.NATS
	}
	return topic.MQTT
}

// Protocol is a version of MQTT.
type Protocol string

// Supported MQTT versions. Version 3.1.1 has no user properties, reason codes or session expiry.
const (
	MQTT5   Protocol = "5.0"
	MQTT311 Protocol = "3.1.1"
)

// Session is a connection on which routes receive or send messages.
type Session struct {
	ID          string
	Kind        Kind
	URL         string // broker or POST target; lower-case host, explicit port, no credentials
	Listen      string // HOST:PORT on which an HTTP session accepts POSTs and serves events
	Credentials File   // optional; see docs/reference/bridge-configuration.md
	TLS         TLS

	// ClientID is the MQTT client ID or the NATS connection name. Any {member} placeholder is
	// replaced with the member ID when the session starts.
	ClientID string

	// MQTT settings, which are zero for other kinds.
	Protocol      Protocol
	CleanStart    bool
	SessionExpiry time.Duration // whole seconds, or NeverExpires
	KeepAlive     time.Duration // whole seconds; 0 disables keep-alive
	// QoS2Window is how many unfinished QoS 2 messages an MQTT 3.1.1 broker accepts. 0 means 1.
	QoS2Window int
	// QueueLimit is how many messages an MQTT broker queues for the session. 0 means that it is not stated.
	QueueLimit int

	// Exclusive restricts an MQTT or NATS session to the member that holds its lease. The other
	// members stay on standby.
	Exclusive bool

	// FailoverURLs are further addresses of the same MQTT or NATS broker, in order of preference.
	FailoverURLs List

	// Will is the MQTT last will, or the zero value if there is none.
	Will Will
	// NoLocal lets an MQTT 5 session ask the broker not to send back messages that loop detection
	// would discard.
	NoLocal bool

	// NATS settings, which are zero for other kinds.
	Core        bool   // use core NATS instead of JetStream
	Domain      string // JetStream domain
	InboxPrefix string // prefix of reply subjects; empty means _INBOX

	// PublishRate limits the messages that an MQTT or NATS session sends per second. 0 means no
	// limit.
	PublishRate int
	// ConnectInterval is the least time between an MQTT or NATS session's connection attempts.
	ConnectInterval time.Duration
}

// NeverExpires is the SessionExpiry "never" (MQTT 5.0 §3.1.2.11.2).
const NeverExpires = time.Duration(0xFFFFFFFF) * time.Second

// Member is the placeholder for the member ID in a client ID.
const Member = "{member}"

// OriginProperty is the user property or header that bridges use to detect loops. Routes cannot set
// it. A route that removes it forwards messages wherever they have been.
const OriginProperty = "gdn-origin"

// Endpoint identifies the session's broker, so sessions with the same broker have the same
// endpoint. It returns "" for HTTP sessions.
func (s Session) Endpoint() string {
	if s.Kind == HTTP {
		return ""
	}
	return s.endpointAt(s.URL)
}

func (s Session) endpointAt(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return string(s.Kind) + " " + u.Host
}

// Durable reports whether the broker retains the session's subscriptions and queued messages while
// it is disconnected.
func (s Session) Durable() bool { return s.Kind == MQTT && !s.CleanStart && s.SessionExpiry > 0 }

// File is the path of a secret or certificate, without the "file:" prefix used in the document. A
// relative path is resolved against the process's secrets directory.
type File string

// TLS holds a session's TLS settings. The files are in PEM format. The zero value trusts the
// system's root certificates.
type TLS struct {
	CA          File
	Certificate File
	Key         File
	ServerName  string // defaults to the URL's host
	ALPN        List   // application protocols to offer, in order of preference
}

// Route moves messages from one session to another.
type Route struct {
	ID        string
	From      From
	Filter    *expression.Filter // nil accepts every message
	Transform Transform
	To        To
	// InFlight limits the messages that the target has not confirmed yet. A value of 1 forwards one
	// message at a time. Any value but DefaultInFlight also limits an MQTT 5 source's receive maximum.
	InFlight int
	// HealthMargin is how far the rate of permanently rejected messages may rise during a trial
	// before the route counts as not converged. The unit is 0.01%.
	HealthMargin int
	DeadLetter   DeadLetter
}

// From is where a route's messages come from.
type From struct {
	Session  string
	Topic    topic.Filter
	QoS      int    // maximum MQTT QoS requested: 0, 1 or 2
	Share    string // shared subscription or queue group; empty if not shared
	Stream   string // JetStream stream; if empty, it is looked up by subject
	Start    Start  // where a new JetStream consumer begins
	Consumer string // existing JetStream consumer; if empty, the bridge creates one
}

// To is where a route's messages go.
type To struct {
	Session string
	Topic   topic.Template
	QoS     int // MQTT only: 0, 1 or 2
	Retain  Retain
	Escape  bool // NATS only: percent-encode source levels that a subject cannot contain
}

// Retain controls the MQTT retain flag of forwarded messages.
type Retain string

// Retain modes.
const (
	RetainKeep  Retain = "keep" // copy the incoming flag
	RetainSet   Retain = "set"
	RetainClear Retain = "clear"
)

// Transform describes how a route modifies messages. The zero value changes nothing.
type Transform struct {
	Set     []Property          // sorted by name; applied in order, after Remove
	Remove  []string            // sorted names of properties
	Payload *expression.Payload // nil leaves the payload unchanged
}

// Property is a user property (MQTT 5.0 §3.3.2.3.7) or header that a route sets.
type Property struct {
	Name  string
	Value topic.Template
}

// DeadLetter is the destination for messages that the target permanently rejects. If neither
// Session nor File is set, the member stores them in its state directory.
type DeadLetter struct {
	Session string
	Topic   topic.Template // used with Session
	File    string         // messages are appended as JSON lines
}

// IsZero reports whether no dead-letter destination is configured.
func (d DeadLetter) IsZero() bool { return d.Session == "" && d.File == "" }

// Session returns the session with the given ID.
func (d *Document) Session(id string) (Session, bool) {
	for _, s := range d.Sessions {
		if s.ID == id {
			return s, true
		}
	}
	return Session{}, false
}

// Route returns the route with the given ID.
func (d *Document) Route(id string) (Route, bool) {
	for _, r := range d.Routes {
		if r.ID == id {
			return r, true
		}
	}
	return Route{}, false
}

// Digest identifies a document's content, excluding its version. It is "sha256:" followed by the
// hexadecimal hash of the normal form's RFC 8785 encoding.
type Digest string

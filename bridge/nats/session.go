// Package nats implements bridge sessions for NATS. With JetStream, it receives messages through
// durable consumers and publishes them to streams. In core mode it uses plain subscriptions, and a
// message is delivered once the server has read it.
//
// Unless a route names an existing consumer, its consumer is named after the bridge and the route,
// so all members share it and divide its messages. It outlives its route, so a restored route
// resumes where it stopped. So does a restored filter, because each filter has its own consumer.
//
// nats.go discovers the servers of a cluster and reconnects. The session restarts its goroutines
// for each connection, and resends unconfirmed messages itself to preserve their order.
//
// # Order
//
// The server redelivers unacknowledged messages only after the consumer's ack wait, and delivers
// new ones until then. After an interruption, a session therefore requests the lost ones at once.
// Where it cannot, an unshared session waits until they are due.
//
// # Limits
//
// Each consumer has at most in_flight unacknowledged messages (MaxAckPending). The sending routes
// limit unconfirmed publishes. A session uses six goroutines plus two per consuming route, in
// addition to those of nats.go.
package nats

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Session timeouts.
const (
	connectTimeout = 10 * time.Second // to dial and complete the handshake
	callTimeout    = 5 * time.Second  // for a JetStream API request
	ackWait        = 15 * time.Second // redelivery delay; extended while in flight
	pingInterval   = 15 * time.Second // see silenceTimeout
	lastWords      = time.Second      // to return in-flight messages at shutdown
)

// Session is one session with a NATS server. It implements session.Session.
type Session struct {
	cfg      session.Config
	name     string
	files    *clientconn.SecretFiles
	dial     dialFunc
	attempts clientconn.Attempts
	ackWait  time.Duration

	redeliveryRange   uint64
	unansweredTimeout time.Duration
	streamsHidden     atomic.Bool // the user may not query streams

	mu        sync.Mutex
	state     bridge.SessionState
	since     time.Time
	err       string
	refused   bool // the latest attempt to connect was denied
	loss      session.LatestLoss
	overflows uint64
	connects  uint64
	closed    bool
	conn      *connection // nil while disconnected
	subs      map[string]*consumer
	former    map[*consumer]bool // consumers of removed routes with unsettled messages
	acks      []ack              // waiting to be sent
	ackWake   chan struct{}
	out       outbox

	lastAsync      error      // the latest error that heard has handled
	lastSubscriber *consumer  // the latest consumer to subscribe
	subscribing    sync.Mutex // lets one core consumer subscribe at a time; lock it before mu
}

var _ session.Session = (*Session)(nil)

// New creates a session and loads its credentials and certificates. It does not connect.
func New(cfg session.Config) (*Session, error) {
	d := cfg.Session
	files, err := clientconn.OpenSecrets(cfg)
	if err != nil {
		return nil, err
	}
	s := &Session{
		cfg: cfg, files: files, name: strings.ReplaceAll(d.ClientID, document.Member, cfg.Member), ackWait: ackWait, state: bridge.Connecting, since: cfg.Now(),
		subs: map[string]*consumer{}, former: map[*consumer]bool{}, ackWake: make(chan struct{}, 1), out: newOutbox(),
		redeliveryRange: maxRedeliveryRange, unansweredTimeout: unansweredTimeout, dial: dialTCP, attempts: clientconn.Attempts{Interval: d.ConnectInterval},
	}
	s.out.pace = clientconn.NewLimiter(d.PublishRate, func() { signal(s.out.wake) })
	if _, err := s.securityOptions(files.Read()); err != nil {
		return nil, fmt.Errorf("session %s: %w", d.ID, err)
	}
	return s, nil
}

// Run implements session.Session.
func (s *Session) Run(ctx context.Context) {
	s.underWay(true) // routes may never settle the previous run's messages
	s.cfg.Keep(ctx, s.runClient, s.becomes)
}

// begins marks the session as connected and starts its consumers.
func (s *Session) begins(c *connection) {
	s.cfg.Log.Info("session is connected", "session", s.cfg.Session.ID, "server", c.nc.ConnectedAddr(), "name", s.name)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn, s.state, s.since, s.err = c, bridge.Connected, s.cfg.Now(), ""
	s.connects++
	s.refused = false
	for _, sub := range s.subs {
		s.begin(sub)
	}
}

// becomes updates the session state. A nil err leaves the last error unchanged.
func (s *Session) becomes(state bridge.SessionState, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != state {
		s.state, s.since = state, s.cfg.Now()
	}
	if err != nil {
		s.err, s.refused = err.Error(), clientconn.IsDenied(err) || errors.Is(err, nats.ErrAuthorization)
	}
}

func (s *Session) note(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err.Error()
}

// Ordered implements session.Session.
func (*Session) Ordered() bool { return true }

// Close implements session.Session.
func (s *Session) Close() {
	s.mu.Lock()
	s.closed = true
	left := s.out.drop()
	s.mu.Unlock()
	for _, o := range left {
		o.Done(session.ErrStopped)
	}
}

// Status implements session.Session.
func (s *Session) Status() bridge.SessionStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := bridge.SessionStatus{
		ID: s.cfg.Session.ID, Kind: document.NATS, State: s.state, Since: s.since, LastError: s.err, Connects: s.connects, Overflows: s.overflows,
		Subscriptions: []bridge.SubscriptionStatus{}, Refused: s.refused && s.state == bridge.Connecting, Loss: s.loss.Detail(s.cfg.Now()),
	}
	st.Converged = s.state == bridge.Connected
	if !st.Converged {
		st.Detail = "not connected"
		if s.err != "" {
			st.Detail += ": " + s.err
		}
	}
	for _, c := range s.sorted() {
		sub := bridge.SubscriptionStatus{Filter: c.sub.Filter.String(), Asked: 1, Granted: 1, Error: c.err}
		what := "consumer"
		if s.cfg.Session.Core {
			what, sub.Asked, sub.Granted = "subscription", 0, 0
		}
		if !c.ready {
			sub.Granted = -1
			if st.Converged {
				st.Converged, st.Detail = false, fmt.Sprintf("the %s for %s is not ready", what, sub.Filter)
				if c.err != "" {
					st.Detail += ": " + c.err
				}
			}
		}
		if c.ready && s.conn != nil && !s.cfg.Session.Core {
			sub.Route, sub.Backlog, sub.Late = c.route, c.backlog.messages, c.backlog.late(s.cfg.Now())
		}
		st.Subscriptions = append(st.Subscriptions, sub)
	}
	if stall := s.out.stall(); st.Converged && stall != "" {
		st.Converged, st.Detail = false, stall
	}
	return st
}

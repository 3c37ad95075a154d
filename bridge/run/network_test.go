package run_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// network simulates a source broker and its targets in virtual time. Like MQTT, the source limits
// unacknowledged messages and accepts acknowledgements only in order. Words in a target's URL or
// topic select its behaviour: "denied", "hangup", "silent", "slow" and "unreachable". So do "wrong"
// and "unreachable" in the name of a credentials file, and "outsider", who may not read. The user
// "no-WORD" may not read the topics that contain WORD.
type network struct {
	mu          sync.Mutex
	source      *simulated // the connected source session
	window      int        // the least that the source grants
	published   []session.Message
	settled     map[int]bool
	acked, next int      // indexes into published
	arrived     []string // payloads, in order of arrival at a target
	witness     func(*session.Message)
	revoked     atomic.Value // the name of a credentials file that no longer passes a probe
}

func newNetwork() *network { return &network{settled: map[int]bool{}} }

func (n *network) session(cfg session.Config) (session.Session, error) {
	return &simulated{n: n, cfg: cfg, sinks: map[string]session.Sink{}}, nil
}

func numbered(i int) string { return fmt.Sprintf(`{"n": %d}`, i) }

func (n *network) publish(topic, payload string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.published = append(n.published, session.Message{Topic: topic, Payload: []byte(payload), QoS: 1})
	if n.witness != nil {
		n.witness(&n.published[len(n.published)-1])
	}
}

// probe fails for the word "closed" in a URL.
func (n *network) probe(_ context.Context, cfg session.Config, depth clientconn.ProbeDepth) error {
	revoked := depth > clientconn.Address && n.revoked.Load() == string(cfg.Session.Credentials)
	if revoked || strings.Contains(cfg.Session.URL, "closed") {
		return errors.New("refused")
	}
	return nil
}

func (n *network) listen(ctx context.Context, _ session.Config, _ []string, sink func(*session.Message)) error {
	n.mu.Lock()
	n.witness = sink
	n.mu.Unlock()
	<-ctx.Done()
	return ctx.Err()
}

// send publishes and delivers numbered messages.
func (n *network) send(messages int) {
	for i := range messages {
		n.publish("in/x", numbered(i))
	}
	n.flush()
}

// flush delivers as many messages as the source's window allows.
func (n *network) flush() {
	for {
		n.mu.Lock()
		for n.settled[n.acked] {
			n.acked++
		}
		i := n.next
		if n.source == nil || i == len(n.published) || i-n.acked >= max(n.window, n.source.cfg.Window()) {
			n.mu.Unlock()
			return
		}
		n.next++
		m, sinks := n.published[i], slices.Collect(maps.Values(n.source.sinks))
		n.mu.Unlock()
		for _, sink := range sinks {
			sink(session.NewDelivery(m, func() {
				n.mu.Lock()
				defer n.mu.Unlock()
				n.settled[i] = true
			}))
		}
	}
}

func (n *network) delivered() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.arrived)
}

// simulated is a session on a network.
type simulated struct {
	n     *network
	cfg   session.Config
	sinks map[string]session.Sink
	// hungUp is set while the latest message is one on which the target closes the connection.
	hungUp atomic.Bool
}

func (*simulated) Close()        {}
func (*simulated) Ordered() bool { return true }

func (s *simulated) Run(ctx context.Context) {
	if !s.cfg.IsTarget() && !strings.Contains(s.cfg.Session.URL, "target") && s.Status().Converged {
		s.n.mu.Lock()
		s.n.source, s.n.next = s, s.n.acked
		s.n.mu.Unlock()
	}
	<-ctx.Done()
	s.n.mu.Lock()
	if s.n.source == s {
		s.n.source = nil
	}
	s.n.mu.Unlock()
	if strings.Contains(s.cfg.Session.URL, "silent") {
		<-time.After(3 * time.Second)
	}
}

func (s *simulated) Subscribe(route string, sub session.Subscription, sink session.Sink) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	s.sinks[route] = func(d *session.Delivery) {
		user := string(s.cfg.Session.Credentials)
		word, limited := strings.CutPrefix(user, "no-")
		if strings.Contains(user, "outsider") || (limited && strings.Contains(d.Topic, word)) {
			d.Settle()
		} else if _, matches := sub.Filter.Match(d.Topic); matches {
			sink(d)
		}
	}
}

func (s *simulated) Unsubscribe(_ context.Context, route string) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	delete(s.sinks, route)
}

func (s *simulated) Status() bridge.SessionStatus {
	status := bridge.SessionStatus{ID: s.cfg.Session.ID, State: bridge.Connected, Converged: true}
	settings := s.cfg.Session.URL + string(s.cfg.Session.Credentials)
	status.Refused = strings.Contains(settings, "wrong")
	if status.Refused || strings.Contains(settings, "unreachable") || s.hungUp.Load() {
		status.State, status.Converged, status.LastError, status.Detail = bridge.Connecting, false, "failed", "not connected"
	}
	return status
}

func (s *simulated) Send(o *session.Outgoing) {
	is := func(word string) bool { return strings.Contains(s.cfg.Session.URL+o.Topic, word) }
	s.hungUp.Store(is("hangup"))
	switch {
	case is("silent"), is("unreachable"), is("hangup"):
	case is("denied"):
		o.Done(&session.Refusal{Reason: "not authorized"})
	default:
		s.n.mu.Lock()
		s.n.arrived = append(s.n.arrived, string(o.Payload))
		s.n.mu.Unlock()
		if is("slow") {
			time.AfterFunc(time.Second, func() { o.Done(nil) })
		} else {
			o.Done(nil)
		}
	}
}

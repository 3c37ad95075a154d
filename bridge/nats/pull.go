package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Pull request settings. A request stays open at the server, which sends messages, or heartbeats
// while idle.
const (
	pullBatch     = 10000 // messages per request; MaxAckPending limits those in flight
	pullExpires   = 30 * time.Second
	pullHeartbeat = 5 * time.Second
)

// ackPrefix starts the reply subject of every stream message, which distinguishes it from a server
// control message. Headers are not a reliable test, because any publisher can imitate them in an
// empty message. The client library would treat that as a control message and never deliver it.
const ackPrefix = "$JS.ACK."

// pull reads from a consumer until ctx ends or the server reports an error. When ctx ends, it first
// passes buffered messages to the route.
func (s *Session) pull(ctx context.Context, nc *nats.Conn, stream string, c *consumer) error {
	inbox, done := nc.NewInbox(), make(chan struct{})
	words, used := make(chan *nats.Msg, 16), make(chan struct{}, 1)
	var left atomic.Int64 // messages remaining in the current request
	var heard atomic.Bool // traffic arrived since the last heartbeat check
	sub, err := nc.Subscribe(inbox, func(m *nats.Msg) {
		heard.Store(true)
		if !strings.HasPrefix(m.Reply, ackPrefix) {
			select {
			case words <- m:
			default: // equivalent control messages are already queued
			}
			return
		}
		s.deliver(c, m)
		if left.Add(-1) == 0 {
			used <- struct{}{}
		}
	})
	if err != nil {
		return err
	}
	sub.SetClosedHandler(func(string) { close(done) })
	if !sub.IsValid() { // closed before the handler was installed
		return nats.ErrConnectionClosed
	}
	defer func() {
		_ = sub.Unsubscribe() // fails if already drained or disconnected
		<-done
	}()
	if err := sub.SetPendingLimits(-1, -1); err != nil { // MaxAckPending already limits the buffer
		return err
	}
	// Drain buffered messages to the route. Otherwise they would be redelivered after newer ones.
	leave := context.AfterFunc(ctx, func() { _ = sub.Drain() })
	defer leave()
	request := fmt.Appendf(nil, `{"batch":%d,"expires":%d,"idle_heartbeat":%d}`, pullBatch, pullExpires, pullHeartbeat)
	look := time.NewTicker(2 * pullHeartbeat)
	defer look.Stop()
	for {
		if left.Load() <= 0 && ctx.Err() == nil {
			left.Store(pullBatch)
			if err := nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+stream+"."+durable(c.sub.Name), inbox, request); err != nil {
				return err
			}
		}
		select {
		case <-used:
		case m := <-words:
			over, err := ended(m)
			if err != nil {
				return err
			}
			if over {
				left.Store(0)
			}
		case <-look.C:
			if heard.Swap(false) {
				s.consumes(c, true, nil)
				continue
			}
			s.consumes(c, false, errors.New("no heartbeat from the server; sending a new pull request"))
			left.Store(0)
		case <-done:
			if ctx.Err() != nil {
				return nil
			}
			return errors.New("the subscription has ended")
		}
	}
}

// ended reports whether a control message ends the pull request. An error means that the consumer
// must restart.
func ended(m *nats.Msg) (bool, error) {
	code, text := m.Header.Get("Status"), m.Header.Get("Description")
	switch code {
	case "100": // heartbeat
		return false, nil
	case "404", "408": // the request expired
		return true, nil
	case "409":
		if strings.EqualFold(text, "batch completed") {
			return true, nil
		}
	}
	return true, fmt.Errorf("the server rejected the pull request: %s (%s)", text, code)
}

// deliver passes one message to the route.
func (s *Session) deliver(c *consumer, m *nats.Msg) {
	meta, err := m.Metadata()
	if err != nil {
		s.note(fmt.Errorf("received a message without valid stream metadata: %w", err))
		return
	}
	at, t := place{meta.Sequence.Stream, meta.Timestamp}, &taken{m.Reply}
	s.mu.Lock()
	if again := c.open[at]; again != nil {
		again.reply = t.reply // redelivered while still in flight
		s.mu.Unlock()
		return
	}
	c.open[at] = t
	s.mu.Unlock()
	out := session.Message{Topic: m.Subject, Payload: m.Data, QoS: 1}
	for name, values := range m.Header {
		for _, v := range values {
			switch {
			case strings.EqualFold(name, "Content-Type"):
				out.ContentType = v
			case !owned(name):
				out.Properties = append(out.Properties, session.Property{Name: name, Value: v})
			}
		}
	}
	slices.SortStableFunc(out.Properties, func(a, b session.Property) int { return strings.Compare(a.Name, b.Name) })
	ends := func(how string) func() {
		return func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if c.open[at] != t {
				return // already returned to the server
			}
			delete(c.open, at)
			s.forget(c)
			s.acks = append(s.acks, ack{t.reply, how})
			select {
			case s.ackWake <- struct{}{}:
			default:
			}
		}
	}
	d := session.NewReturnable(out, ends(ackDone), ends(ackBack))
	c.delivering.Lock()
	defer c.delivering.Unlock()
	c.sink(d)
}

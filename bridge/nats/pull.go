package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Pull request settings. A request stays open at the server, which sends messages, or heartbeats
// while idle.
//
// On a slow link, messages can take longer than the ack wait to arrive. A request therefore expires
// before that, so that the server has none to send them again with. Its end arrives after its last
// message, and the session then cancels the redeliveries before it sends the next request.
const (
	pullBatch   = 10000 // most messages per request; MaxAckPending limits those in flight
	pullExpires = 30 * time.Second
	// leastPullExpires limits the traffic caused by a consumer with a very short ack wait.
	leastPullExpires = time.Second
	pullHeartbeat    = 5 * time.Second
	// replicatedHeartbeat is shorter, because a leader change can drop a request without notice.
	replicatedHeartbeat = time.Second
)

// ackPrefix starts the reply subject of every stream message, which distinguishes it from a server
// control message. Headers are not a reliable test, because any publisher can imitate them in an
// empty message. The client library would treat that as a control message and never deliver it.
const ackPrefix = "$JS.ACK."

// pullLimits holds the parameters of one consumer's pull requests.
type pullLimits struct {
	batch              int
	expires, heartbeat time.Duration
}

func pullLimitsOf(info *jetstream.ConsumerInfo) pullLimits {
	beforeRedelivery := max(slices.Min(redeliveryDelays(info))/2, leastPullExpires)
	l := pullLimits{
		batch:     min(cmp.Or(info.Config.MaxRequestBatch, pullBatch), pullBatch),
		expires:   min(cmp.Or(info.Config.MaxRequestExpires, pullExpires), pullExpires, beforeRedelivery),
		heartbeat: pullHeartbeat,
	}
	if isReplicated(info) {
		l.heartbeat = replicatedHeartbeat
	}
	l.heartbeat = min(l.heartbeat, beforeRedelivery/2)
	return l
}

// late reports whether the messages of a request that took so long may be due for redelivery.
func (l pullLimits) late(took time.Duration) bool { return took > l.expires+l.expires/3 }

// resize returns the size of the request after one for batch messages. It finds the size that the link
// carries in a few seconds, because a server drops a client whose data waits longer than that.
func (l pullLimits) resize(batch int, took time.Duration, filled bool) int {
	switch {
	case l.late(took):
		return max(batch/2, 1)
	case filled && took < l.expires/3:
		return min(2*batch, l.batch)
	}
	return batch
}

// request encodes a pull request. The server allows a heartbeat of at most half the expiry.
func (l pullLimits) request(batch int) []byte {
	return fmt.Appendf(nil, `{"batch":%d,"expires":%d,"idle_heartbeat":%d}`, batch, l.expires, min(l.heartbeat, l.expires/2))
}

func (s *Session) pullSubject(info *jetstream.ConsumerInfo) string {
	prefix := jetstream.DefaultAPIPrefix
	if domain := s.cfg.Session.Domain; domain != "" {
		prefix = "$JS." + domain + ".API."
	}
	return prefix + "CONSUMER.MSG.NEXT." + info.Stream + "." + info.Name
}

// pull reads from a consumer until ctx ends or the server reports an error. Before it returns, it
// passes buffered messages to the route. Otherwise they would be redelivered after newer ones.
func (s *Session) pull(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo) error {
	serverLimitsWindow := info.Config.MaxAckPending > 0 && info.Config.MaxAckPending <= c.sub.InFlight
	// The server may still have a pull request from the previous connection. A shared consumer cannot
	// wait for it to expire, so it receives that request's messages too, unless they could exceed
	// in_flight.
	if c.inboxPrefix == "" || !s.cfg.Shared || !serverLimitsWindow {
		c.inboxPrefix = on.nc.NewInbox() + "."
	}
	c.pulls++
	inbox, allInboxes := c.inboxPrefix+strconv.Itoa(c.pulls), c.inboxPrefix+"*"
	limits, subject := pullLimitsOf(info), s.pullSubject(info)
	statuses, used, rejected := make(chan *nats.Msg, 16), make(chan struct{}, 1), s.watchSubject(c, allInboxes)
	recovered := make(chan struct{})
	var left atomic.Int64  // messages remaining in the current request
	var quiet atomic.Int32 // heartbeat checks since the latest traffic
	closed, finish, err := on.subscribe(allInboxes, "", func(m *nats.Msg) {
		<-recovered // an early acknowledgement would let a new message overtake the lost ones
		isControl := !strings.HasPrefix(m.Reply, ackPrefix)
		if isControl && m.Subject != inbox {
			return // about an earlier request
		}
		quiet.Store(0)
		if isControl {
			select {
			case statuses <- m:
			default: // equivalent control messages are already queued
			}
			return
		}
		s.deliver(c, m)
		if left.Add(-1) == 0 {
			signal(used)
		}
	})
	if err != nil {
		return err
	}
	defer finish()
	if s.cfg.Shared {
		s.recoverShared(ctx, on, c, info)
	}
	close(recovered)
	check := time.NewTicker(limits.heartbeat / 2)
	defer check.Stop()
	size, filled := 1, true
	var requested time.Time // zero unless a request is open
	for ctx.Err() == nil {
		var freed <-chan struct{}
		if left.Load() <= 0 {
			if !requested.IsZero() {
				took := time.Since(requested)
				if limits.late(took) {
					s.cancelRedeliveries(ctx, on, c, info)
				}
				size = limits.resize(size, took, filled)
			}
			requested, filled = time.Time{}, true
			quiet.Store(0)
			batch := size
			if !serverLimitsWindow {
				batch = min(batch, c.sub.InFlight-s.unsettled(c))
			}
			if left.Store(int64(batch)); batch <= 0 {
				freed = c.freed
			} else {
				requested = time.Now()
				if err := on.nc.PublishRequest(subject, inbox, limits.request(batch)); err != nil {
					return err
				}
			}
		}
		select {
		case <-used:
		case <-freed:
		case <-ctx.Done():
		case m := <-statuses:
			if over, err := ended(m); err != nil {
				return err
			} else if over {
				left.Store(0)
				filled = false
			}
		case <-check.C:
			// The heartbeat may only be waiting behind a large message. It is missing if it has not
			// arrived before the response to a ping. watchSilence ends a link without progress.
			const missed = 4
			if quiet.Add(1) < missed {
				continue
			}
			if err := on.catchUp(ctx); err != nil {
				return err
			}
			if quiet.Load() >= missed {
				return errors.New("no heartbeat from the server")
			}
		case err := <-rejected:
			return fmt.Errorf("subscribe to the reply subject: %w; check inbox_prefix", err)
		case <-closed:
			return errEnded
		}
	}
	return nil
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
	c.lastReply = m.Reply
	c.backlog.observe(meta.Sequence.Consumer, meta.NumPending, s.cfg.Now)
	c.deliveries.observe(meta, len(c.open)+1 >= c.sub.InFlight)
	c.skips.observe(meta)
	if again := c.open[at]; again != nil {
		again.reply = t.reply // redelivered while still in flight
		s.mu.Unlock()
		return
	}
	c.open[at] = t
	s.mu.Unlock()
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
			signal(s.ackWake)
			signal(c.freed)
		}
	}
	if c.handled(m.Subject, at.sequence) {
		ends(ackDone)()
		return
	}
	message := messageOf(m, 1)
	message.ID = at.id(meta.Stream)
	c.pass(session.NewReturnable(message, ends(ackDone), ends(ackBack)))
}

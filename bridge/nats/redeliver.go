package nats

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// holdPoll is the interval at which recoverLost checks for pending acknowledgements.
	holdPoll = 250 * time.Millisecond
	// maxHold limits how long a consumer with a long ack wait is delayed for the sake of order.
	maxHold = time.Minute
	// maxRedeliveryRange limits the range of stream sequence numbers that redeliver requests.
	maxRedeliveryRange = 1 << 14
	// serverLevelKey is a key in a consumer's metadata. If it is present, the server is NATS 2.11 or later.
	serverLevelKey = "_nats.level"
)

// recoverLost handles messages that the server counts as pending although this session does not
// hold them. Either they or their acknowledgements were lost. Until the server redelivers them,
// they occupy the consumer's window and newer messages overtake them. It also waits for the end of a
// pull request that a lost connection has left.
func (s *Session) recoverLost(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo) error {
	margin := max(info.Config.AckWait/8, time.Second) // the server's timer can run late
	due := time.After(min(info.Config.AckWait+margin, maxHold))
	for info.NumAckPending > s.unsettled(c) || c.hasStaleRequest(info) {
		// A pull request left by the previous connection would take the redeliveries.
		mayRequest := s.inRedeliveryRange(info) && info.NumWaiting == 0
		requested := mayRequest && s.redeliver(ctx, on, c, info)
		if requested && s.awaitQuorum(ctx, on, c, info) && coversAllDeliveries(ctx, on, info) {
			return nil
		}
		select {
		case <-time.After(holdPoll):
		case <-due:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
		var err error
		if info, err = on.consumerInfo(ctx, info.Stream, info.Name); err != nil {
			return err
		}
	}
	return nil
}

// hasStaleRequest reports whether the server still has a pull request from a lost connection. The server
// would deliver half of the new messages to that connection. If the route names its own consumer with
// from.consumer, the result is always false: the waiting requests may belong to other readers, and never end.
func (c *consumer) hasStaleRequest(info *jetstream.ConsumerInfo) bool {
	return c.sub.Consumer == "" && info.NumWaiting > 0
}

// coversAllDeliveries reports whether info still names the consumer's last delivery. A replicated
// consumer reports one only once a quorum has stored it. If info ended at message 8 and lacked 9, then 9
// can be at the front of the redelivery queue, because redeliver has moved the others to its end.
func coversAllDeliveries(ctx context.Context, on *connection, info *jetstream.ConsumerInfo) bool {
	now, err := on.consumerInfo(ctx, info.Stream, info.Name)
	return err == nil && now.Delivered.Stream == info.Delivered.Stream
}

// recoverShared replaces recoverLost for a shared consumer, whose pending messages other members may
// hold. Duplicates are justified only if this member was interrupted and the consumer is blocked.
func (s *Session) recoverShared(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo) {
	s.mu.Lock()
	interrupted := c.lastReply != "" && info.NumAckPending > len(c.open)
	s.mu.Unlock()
	blocked := info.Config.MaxAckPending > 0 && info.NumAckPending >= info.Config.MaxAckPending
	if interrupted && blocked && s.inRedeliveryRange(info) && info.Config.MaxDeliver <= 0 {
		s.redeliver(ctx, on, c, info)
	}
}

func (s *Session) inRedeliveryRange(info *jetstream.ConsumerInfo) bool {
	return info.Delivered.Stream-info.AckFloor.Stream <= s.redeliveryRange
}

// replyPrefix returns the part of a message's reply subject that identifies the consumer, or "". It
// is $JS.ACK.STREAM.CONSUMER, with a domain and an account before STREAM in the longer format.
func replyPrefix(reply string) string {
	switch tokens := strings.Split(reply, "."); {
	case len(tokens) == 9:
		return strings.Join(tokens[:4], ".")
	case len(tokens) >= 11:
		return strings.Join(tokens[:6], ".")
	}
	return ""
}

// ackSubjectPrefix returns the start of the subjects on which the consumer takes acknowledgements.
// Servers differ in that format, so it follows the last message received, if there is one.
func (s *Session) ackSubjectPrefix(c *consumer, info *jetstream.ConsumerInfo) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(replyPrefix(c.lastReply), ackPrefix+info.Stream+"."+info.Name)
}

// redeliver sends a NAK for each message above the acknowledgement floor that is not held. The
// server ignores those that are not pending, so this cannot skip a message or repeat an
// acknowledged one. It reports whether the server has processed them.
func (s *Session) redeliver(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo) bool {
	held := map[uint64]bool{}
	s.mu.Lock()
	for at := range c.open {
		held[at.sequence] = true
	}
	s.mu.Unlock()
	prefix := s.ackSubjectPrefix(c, info)
	reply := func(sequence uint64) string {
		// The tokens are: deliveries, stream sequence, consumer sequence, time and messages left.
		return fmt.Sprintf("%s.1.%d.%d.0.0", prefix, sequence, info.Delivered.Consumer)
	}
	// The server may have queued some for redelivery already. A delayed NAK takes a message out of
	// that queue, and a plain one appends it, which restores the stream's order.
	postpone := postponement(info)
	for sequence := info.AckFloor.Stream + 1; sequence <= info.Delivered.Stream; sequence++ {
		if held[sequence] {
			continue
		}
		if to := reply(sequence); on.nc.Publish(to, postpone) != nil || on.nc.Publish(to, []byte(ackBack)) != nil {
			return false
		}
	}
	// Pull requests have their own queue at the server, so wait until it has processed the NAKs.
	_, err := request(ctx, func(ctx context.Context) (*nats.Msg, error) {
		return on.nc.RequestWithContext(ctx, reply(info.Delivered.Stream+1), []byte(ackGoing))
	})
	return err == nil
}

// awaitQuorum waits until a replicated consumer has stored all that its leader has processed, and
// reports whether it has. A pull request before that can break the order in two ways:
//
//   - Deliveries that are not stored yet are missing from the consumer's report, so they get no NAK.
//   - The leader holds a message back until any record of it is stored. A delayed NAK is such a
//     record, so a late one releases its message ahead of those that wait for their own.
//
// The leader confirms an acknowledgement only once it is stored, after all earlier records. No
// message has the sequence 0, so this one changes nothing. Older servers may not confirm it.
func (s *Session) awaitQuorum(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo) bool {
	if !isReplicated(info) || info.Config.Metadata[serverLevelKey] == "" {
		return true
	}
	_, err := request(ctx, func(ctx context.Context) (*nats.Msg, error) {
		return on.nc.RequestWithContext(ctx, s.ackSubjectPrefix(c, info)+".1.0.0.0.0", []byte(ackDone))
	})
	return err == nil
}

// postponement returns a NAK that delays a message's redelivery by the consumer's ack wait.
func postponement(info *jetstream.ConsumerInfo) []byte {
	return fmt.Appendf(nil, `%s {"delay":%d}`, ackBack, info.Config.AckWait)
}

// cancelRedeliveries takes the messages that have arrived out of the server's redelivery queue, which
// marking them as in progress does not do. If it fails, they arrive twice.
func (s *Session) cancelRedeliveries(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo) {
	var replies []string
	s.mu.Lock()
	for _, t := range c.open {
		replies = append(replies, t.reply)
	}
	for _, a := range s.acks {
		if a.how == ackDone {
			replies = append(replies, a.reply)
		}
	}
	last := c.lastReply
	s.mu.Unlock()
	if last == "" {
		return
	}
	postpone := postponement(info)
	for _, reply := range replies {
		_ = on.nc.Publish(reply, postpone)
	}
	// Pull requests have their own queue at the server, so wait until it has processed these.
	limited, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	_, _ = on.nc.RequestWithContext(limited, last, []byte(ackGoing))
}

func (s *Session) unsettled(c *consumer) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(c.open)
}

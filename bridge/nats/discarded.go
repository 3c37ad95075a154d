package nats

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// A stream discards its oldest messages at its limits, whether or not a consumer has read them. The
// consumer then skips them silently. Until it does, the stream begins beyond its position. Afterwards,
// its deliveries have a gap in a part of the stream that is gone.

// deliveries follows the sequence numbers of a consumer's messages. Session.mu guards it.
type deliveries struct {
	latest nats.SequencePair
	behind bool   // further messages were waiting at the latest one, or the window was full
	gap    uint64 // the first sequence that the consumer skipped while behind since the latest check, or 0
}

func (d *deliveries) observe(m *nats.MsgMetadata, windowFull bool) {
	at := m.Sequence
	if at.Stream <= d.latest.Stream && m.NumDelivered > 1 {
		return
	}
	// Other members may have received the messages in between.
	skipped := at.Stream > d.latest.Stream && at.Stream-d.latest.Stream > at.Consumer-d.latest.Consumer
	if d.behind && skipped && d.gap == 0 {
		d.gap = d.latest.Stream + 1
	}
	d.latest, d.behind = at, m.NumPending > 0 || windowFull
}

// checkDiscarded reports messages that the stream has discarded before the route could read them. It
// can only say that they may be lost, because they need not have matched the route's filter. If
// reading is true, a consumer without a backlog is not behind, whatever its position.
func (s *Session) checkDiscarded(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo, reading bool) {
	s.mu.Lock()
	first := c.deliveries.gap
	c.deliveries.gap = 0
	s.mu.Unlock()
	if reading && info.NumPending == 0 && first == 0 {
		return
	}
	stream := s.streamInfo(ctx, on, info.Stream)
	if stream == nil || stream.State.FirstSeq == c.reportedFirst {
		return
	}
	gapIsGone := first > 0 && first < stream.State.FirstSeq && stream.Config.Retention == jetstream.LimitsPolicy
	if !gapIsGone {
		if !passedOver(stream, info) {
			return
		}
		// The consumer may have advanced since, and a work queue removes what it acknowledges.
		again, err := on.consumerInfo(ctx, info.Stream, info.Name)
		if err != nil || !passedOver(stream, again) {
			return
		}
		first = again.Delivered.Stream + 1
	}
	c.reportedFirst = stream.State.FirstSeq
	detail := fmt.Sprintf("messages may have been lost: stream %s discarded sequences %d to %d before route %s had read them all; "+
		"raise the stream's limits", info.Stream, first, stream.State.FirstSeq-1, c.route)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loss.Note(s.cfg.Now(), detail) {
		s.cfg.Log.Warn(detail, "session", s.cfg.Session.ID)
	}
}

// passedOver reports whether a stream's limits have removed messages beyond a consumer's position.
func passedOver(stream *jetstream.StreamInfo, consumer *jetstream.ConsumerInfo) bool {
	config, state := stream.Config, stream.State
	limited := config.MaxMsgs > 0 || config.MaxBytes > 0 || config.MaxAge > 0
	if config.Retention != jetstream.LimitsPolicy && !limited {
		return false // other consumers' acknowledgements have removed them
	}
	oldest := state.FirstTime
	if state.Msgs == 0 {
		oldest = state.LastTime
	}
	// Some servers report no position until the first delivery, even if the stream began later.
	startsLater := consumer.Delivered.Stream == 0 && consumer.Created.After(oldest)
	return !startsLater && state.FirstSeq > consumer.Delivered.Stream+1
}

// streamInfo returns a stream's state, or nil. It stops asking once the server has denied that.
func (s *Session) streamInfo(ctx context.Context, on *connection, name string) *jetstream.StreamInfo {
	if s.streamsHidden.Load() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	stream, err := on.js.Stream(limited, name)
	if err == nil {
		return stream.CachedInfo()
	}
	if errors.Is(on.nc.LastError(), nats.ErrPermissionViolation) && !s.streamsHidden.Swap(true) {
		s.cfg.Log.Warn("the user may not query streams, so messages that a stream discards go unreported",
			"session", s.cfg.Session.ID, "stream", name)
	}
	return nil
}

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
	behind bool // further messages were waiting at the latest one, or the window was full
	gap    gap  // the first since the latest check
}

// gap is a part of a stream that a consumer has skipped. With a filter that is normal, so it suggests a
// loss only if the stream no longer has the sequence evidence. The zero value is no gap.
type gap struct{ first, evidence uint64 }

func (d *deliveries) observe(m *nats.MsgMetadata, windowFull bool) {
	at := m.Sequence
	if at.Stream <= d.latest.Stream && m.NumDelivered > 1 {
		return
	}
	// Other members may have received the messages in between.
	skipped := at.Stream > d.latest.Stream && at.Stream-d.latest.Stream > at.Consumer-d.latest.Consumer
	switch first := d.latest.Stream + 1; {
	case !skipped || d.gap != gap{}:
	case d.behind:
		d.gap = gap{first, first}
	case m.NumPending > 0: // a burst, which may have pushed its own beginning out of the stream
		d.gap = gap{first, at.Stream - 1}
	}
	d.latest, d.behind = at, m.NumPending > 0 || windowFull
}

// checkBeforeReading reports messages that the stream has discarded while the consumer had no reader.
func (s *Session) checkBeforeReading(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo) {
	stream := s.streamInfo(ctx, on, info.Stream)
	if stream == nil {
		return
	}
	position := max(info.Delivered.Stream+1, stream.State.FirstSeq) - 1
	s.mu.Lock()
	c.deliveries = deliveries{latest: nats.SequencePair{Consumer: info.Delivered.Consumer, Stream: position}, gap: c.deliveries.gap}
	c.skips = skips{counting: readsWhole(stream, info), created: info.Created, latest: c.deliveries.latest, count: c.skips.count}
	s.mu.Unlock()
	if movedToStart(stream, info) {
		s.reportDiscarded(c, stream, info.AckFloor.Stream+1)
	} else {
		s.checkPosition(ctx, on, c, stream, info)
	}
}

// checkWhileReading reports messages that the stream has discarded while the route was behind.
func (s *Session) checkWhileReading(ctx context.Context, on *connection, c *consumer, info *jetstream.ConsumerInfo) {
	s.mu.Lock()
	skipped, missed := c.deliveries.gap, c.skips.count
	c.deliveries.gap, c.skips.count = gap{}, 0
	if at := info.Delivered; info.NumPending == 0 && at.Stream > c.deliveries.latest.Stream {
		c.deliveries.latest = nats.SequencePair{Consumer: at.Consumer, Stream: at.Stream} // it has passed other subjects
	}
	s.mu.Unlock()
	if info.NumPending == 0 && skipped == (gap{}) && missed == 0 {
		return
	}
	switch stream := s.streamInfo(ctx, on, info.Stream); {
	case stream == nil:
	case skipped != gap{} && skipped.evidence < stream.State.FirstSeq && stream.Config.Retention == jetstream.LimitsPolicy:
		s.reportDiscarded(c, stream, skipped.first)
	case missed > 0 && readsWhole(stream, info): // the stream may have gained subjects
		s.reportSkipped(c, stream, missed)
	case info.NumPending > 0:
		s.checkPosition(ctx, on, c, stream, info)
	}
}

// checkPosition reports a stream that begins beyond its consumer's position.
func (s *Session) checkPosition(ctx context.Context, on *connection, c *consumer, stream *jetstream.StreamInfo, info *jetstream.ConsumerInfo) {
	if !passedOver(stream, info) {
		return
	}
	// The consumer may have advanced since, and a work queue removes what it acknowledges.
	info, err := on.consumerInfo(ctx, info.Stream, info.Name)
	if err == nil && passedOver(stream, info) {
		s.reportDiscarded(c, stream, info.Delivered.Stream+1)
	}
}

// reportDiscarded can only say that messages may be lost, because they need not have matched the
// route's filter.
func (s *Session) reportDiscarded(c *consumer, stream *jetstream.StreamInfo, first uint64) {
	if stream.State.FirstSeq == c.reportedFirst || replacesValues(stream) {
		return
	}
	c.reportedFirst = stream.State.FirstSeq
	detail := fmt.Sprintf("messages may have been lost: stream %s discarded sequences %d to %d before route %s had read them all; "+
		"raise the stream's limits", stream.Config.Name, first, stream.State.FirstSeq-1, c.route)
	s.reportOverflow(detail)
}

func (s *Session) reportOverflow(detail string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overflows++
	if s.loss.Note(s.cfg.Now(), detail) {
		s.cfg.Log.Warn(detail, "session", s.cfg.Session.ID)
	}
}

// passedOver reports whether a stream's limits have removed messages beyond a consumer's position.
func passedOver(stream *jetstream.StreamInfo, consumer *jetstream.ConsumerInfo) bool {
	config := stream.Config
	limited := config.MaxMsgs > 0 || config.MaxBytes > 0 || config.MaxAge > 0
	if config.Retention != jetstream.LimitsPolicy && !limited {
		return false // other consumers' acknowledgements have removed them
	}
	// Some servers report no position until the first delivery, even if the stream began later.
	startsLater := consumer.Delivered.Stream == 0 && isYounger(consumer, stream)
	return !startsLater && stream.State.FirstSeq > consumer.Delivered.Stream+1
}

// movedToStart reports whether the server has moved an idle consumer to the start of a full stream
// without delivering anything. A burst does that while a stopped reader's pull request is still open.
func movedToStart(stream *jetstream.StreamInfo, consumer *jetstream.ConsumerInfo) bool {
	config, position := stream.Config, consumer.Delivered.Stream
	full := config.MaxBytes > 0 || (config.MaxMsgs > 0 && stream.State.Msgs >= uint64(config.MaxMsgs))
	skipped := consumer.NumAckPending == 0 && consumer.AckFloor.Stream < position
	atStart := consumer.NumPending > 0 && stream.State.FirstSeq == position+1
	return config.Retention == jetstream.LimitsPolicy && full && skipped && atStart && !isYounger(consumer, stream)
}

// isYounger reports whether a consumer was created after the stream's oldest message.
func isYounger(consumer *jetstream.ConsumerInfo, stream *jetstream.StreamInfo) bool {
	if stream.State.Msgs == 0 {
		return consumer.Created.After(stream.State.LastTime)
	}
	return consumer.Created.After(stream.State.FirstTime)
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

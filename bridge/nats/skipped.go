package nats

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// skips counts the messages that a consumer of a whole stream never received. If its deliveries 1 and 2
// have the stream sequences 1 and 37, the stream has discarded 35, although it still begins at 1. A limit
// for each subject does that. Session.mu guards it.
type skips struct {
	counting bool
	created  time.Time         // of the consumer; older gaps are no loss
	latest   nats.SequencePair // of the latest first delivery
	count    uint64            // since the latest check
}

func (k *skips) observe(m *nats.MsgMetadata) {
	at, latest := m.Sequence, k.latest
	if !k.counting || m.NumDelivered > 1 || at.Stream <= latest.Stream || at.Consumer <= latest.Consumer {
		return
	}
	k.latest = at
	// Deliveries to other members and redeliveries raise the consumer's sequence, so the count errs low.
	passed, delivered := at.Stream-latest.Stream, at.Consumer-latest.Consumer
	if positionKnown := latest.Consumer > 0; positionKnown && passed > delivered && m.Timestamp.After(k.created) {
		k.count += passed - delivered
	}
}

// readsWhole reports whether a consumer receives every message that its stream keeps.
func readsWhole(stream *jetstream.StreamInfo, consumer *jetstream.ConsumerInfo) bool {
	config, filter := stream.Config, consumer.Config.FilterSubject
	switch {
	case config.Retention != jetstream.LimitsPolicy || config.Mirror != nil || len(consumer.Config.FilterSubjects) > 0:
		return false
	case filter == "":
		return true
	case len(config.Sources) > 0 || config.SubjectTransform != nil: // it stores subjects that it does not list
		return false
	}
	return !slices.ContainsFunc(config.Subjects, func(subject string) bool { return !covers(filter, subject) })
}

// covers reports whether filter matches every subject that pattern matches.
func covers(filter, pattern string) bool {
	style := topic.NATS
	wide, narrow := strings.Split(filter, style.Separator), strings.Split(pattern, style.Separator)
	for i, level := range wide[:min(len(wide), len(narrow))] {
		if level == style.Rest {
			return true
		}
		if wildcard := level == style.One && narrow[i] != style.Rest; !wildcard && level != narrow[i] {
			return false
		}
	}
	return len(wide) == len(narrow)
}

// replacesValues reports whether a stream is meant to keep only the latest message of each subject, as a
// key-value bucket is. Its gaps are no loss, unless a size limit also discards whole subjects.
func replacesValues(stream *jetstream.StreamInfo) bool {
	config := stream.Config
	limited := config.MaxMsgs > 0 || config.MaxBytes > 0
	discardsOldest := limited && config.Discard == jetstream.DiscardOld
	return config.MaxMsgsPerSubject == 1 && !discardsOldest
}

func (s *Session) reportSkipped(c *consumer, stream *jetstream.StreamInfo, count uint64) {
	if replacesValues(stream) {
		return
	}
	s.reportOverflow(fmt.Sprintf("messages were lost: stream %s discarded %d messages before route %s had read them; "+
		"raise the stream's limits, such as max_msgs_per_subject", stream.Config.Name, count, c.route))
}

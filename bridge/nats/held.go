package nats

import (
	"cmp"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// retryLater handles a denied subject or a missing stream, which may affect every message. It
// schedules another attempt and returns true unless the message can safely be refused. mu is held.
func (s *Session) retryLater(o *outgoing, refusal *session.Refusal) bool {
	if s.out.evidence.Denied(&o.history) || !o.NoDeadLetter || o.IsWithdrawn() {
		return false
	}
	o.Retried()
	o.rejections++
	o.stalled, s.err = refusal.Reason, refusal.Reason
	if s.out.held.Add(o.Topic, o) {
		time.AfterFunc(s.cfg.Backoff.Delay(o.rejections), s.releaseHeld)
	}
	return true
}

// releaseHeld returns held messages to the queue, in the order of Send.
func (s *Session) releaseHeld() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.queue = append(s.out.held.Release(), s.out.queue...)
	slices.SortFunc(s.out.queue, func(a, b *outgoing) int { return cmp.Compare(a.seq, b.seq) })
	s.out.signal()
}

// stall describes why a message is being retried, or returns "".
func (b *outbox) stall() string {
	for _, o := range slices.Concat(b.held.Messages, b.sent, b.queue) {
		if o.stalled != "" {
			return "retrying a message: " + o.stalled
		}
	}
	return ""
}

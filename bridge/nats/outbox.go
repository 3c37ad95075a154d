package nats

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// outbox holds queued and unconfirmed messages in the order of the Send calls.
type outbox struct {
	queue  []*outgoing
	sent   []*outgoing // only the publishing goroutine adds and removes entries
	wake   chan struct{}
	purged chan struct{} // ends a back-off
	id     string        // prefix of the IDs of messages that have none
	last   uint64

	longSubject int // a subject length that the server rejected, or 0

	evidence clientconn.Evidence
	held     clientconn.Held[*outgoing]
	gates    clientconn.Gates[*outgoing]
	streams  streams
	pace     *clientconn.Limiter
}

// outgoing is one message in the outbox.
type outgoing struct {
	*session.Outgoing
	id     string     // message ID, unchanged across retries
	reply  string     // reply subject of the current attempt
	result chan error // receives the stream's response; nil unless one is awaited
	denied bool       // the server does not allow its subject
	serial bool       // later messages on its subject wait for its result
	probe  bool       // it was sent although no stream was found
	tick   int        // the publisher's clock when it was sent

	seq      uint64
	failures int
	stalled  string // why it keeps failing
	history  clientconn.History
}

// subjectError is a denied subject or a missing stream. It may affect every message, so it becomes
// a refusal only if that is safe.
type subjectError string

func (e subjectError) Error() string { return string(e) }

func newOutbox() outbox {
	return outbox{wake: make(chan struct{}, 1), purged: make(chan struct{}, 1), id: rand.Text()}
}

// Send implements session.Session.
func (s *Session) Send(o *session.Outgoing) {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		o.Done(session.ErrStopped)
		return
	}
	s.out.last++
	id := o.ID
	if id == "" {
		id = s.out.id + "-" + strconv.FormatUint(s.out.last, 10)
	}
	s.out.queue = append(s.out.queue, &outgoing{Outgoing: o, seq: s.out.last, id: id})
	s.mu.Unlock()
	signal(s.out.wake)
}

// next moves the next message that may be written from the queue to sent, or returns nil. mu is
// held.
func (b *outbox) next() *outgoing {
	for len(b.queue) > 0 && b.pace.Allow() {
		o := b.queue[0]
		b.queue[0], b.queue = nil, b.queue[1:]
		switch {
		case b.held.Blocks(o.Topic):
			b.held.Add(o.Topic, o)
		case !b.gates.Defer(o.Topic, o):
			b.evidence.Begin(&o.history, o.Topic)
			b.sent = append(b.sent, o) // record it first: the response may be immediate
			o.result, o.denied, o.probe = nil, false, false
			return o
		}
	}
	return nil
}

// writeQueued writes queued messages and concludes those that cannot be sent. It returns an error
// if the connection fails. It writes without the lock, because a write can block until the server
// reads.
func (s *Session) writeQueued(ctx context.Context, write func(*outgoing) error) error {
	for ctx.Err() == nil {
		s.mu.Lock()
		o, longSubject := s.out.next(), s.out.longSubject
		s.mu.Unlock()
		if o == nil {
			break
		}
		err := s.unsendable(o, longSubject)
		if err == nil {
			err = write(o)
		}
		if err != nil {
			result := resultOf(o, err)
			if result == nil {
				return err
			}
			s.conclude(o, result)
		} else if o.serial {
			s.mu.Lock()
			s.out.gates.Close(o.Topic, o.seq)
			s.mu.Unlock()
		}
	}
	return nil
}

// unsendable returns why o must not be written, or nil.
func (s *Session) unsendable(o *outgoing, longSubject int) error {
	switch fault := unspeakable(&o.Message); {
	case o.IsWithdrawn():
		return session.ErrStopped
	case o.Expired(s.cfg.Now):
		return session.ErrExpired
	case fault != "":
		return &session.Refusal{Reason: fault}
	case longSubject > 0 && len(o.Topic) >= longSubject:
		return &session.Refusal{Reason: fmt.Sprintf("the subject has %d bytes, too many for the server's max_control_line", len(o.Topic))}
	}
	return nil
}

// headersTooLarge is the JetStream error code for headers larger than 64 KiB.
const headersTooLarge jetstream.ErrorCode = 10097

// resultOf converts an error that concerns the message or its subject into a result for conclude.
// It returns nil for other errors.
func resultOf(o *outgoing, err error) error {
	var api *jetstream.APIError
	switch {
	case errors.Is(err, session.ErrStopped), errors.As(err, new(*session.Refusal)), errors.As(err, new(subjectError)):
		return err
	case errors.Is(err, nats.ErrMaxPayload):
		return &session.Refusal{Reason: fmt.Sprintf("the message has %d bytes, which exceeds the server's limit", len(o.Payload))}
	case errors.Is(err, nats.ErrBadSubject):
		return &session.Refusal{Reason: "invalid NATS subject: " + err.Error()}
	case errors.As(err, &api) && (api.ErrorCode == jetstream.JSErrCodeStreamMessageExceedsMaximum || api.ErrorCode == headersTooLarge):
		return &session.Refusal{Reason: api.Description}
	}
	return nil
}

// denial returns an error if the server has denied o's subject.
func (s *Session) denial(o *outgoing) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !o.denied {
		return nil
	}
	return subjectError("the server does not allow the subject " + o.Topic + ": this user lacks publish permission")
}

// conclude removes o from sent, and either reports its result or holds it for another attempt.
func (s *Session) conclude(o *outgoing, result error) {
	s.mu.Lock()
	out := &s.out
	if i := slices.Index(out.sent, o); i == 0 {
		out.sent[0], out.sent = nil, out.sent[1:]
	} else {
		out.sent = slices.Delete(out.sent, i, i+1)
	}
	if o.serial {
		out.requeue(out.gates.Open(o.Topic, o.seq))
	}
	held := false
	if result == nil {
		out.evidence.Accepted(&o.history)
	} else if errors.As(result, new(subjectError)) {
		held = s.retryLater(o, result.Error())
		result = &session.Refusal{Reason: result.Error()}
	}
	s.mu.Unlock()
	if !held {
		o.Done(result)
	}
}

// retryLater handles a subjectError. It schedules another attempt and returns true unless the
// message can safely be refused. mu is held.
func (s *Session) retryLater(o *outgoing, reason string) bool {
	if s.out.evidence.Denied(&o.history) || !o.NoDeadLetter || o.IsWithdrawn() {
		return false
	}
	o.Retried()
	o.failures++
	o.serial, o.stalled, s.err = true, reason, reason
	if s.out.held.Add(o.Topic, o) {
		time.AfterFunc(s.cfg.Backoff.Delay(o.failures), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.out.requeue(s.out.held.Release())
		})
	}
	return true
}

// requeue adds messages to the queue and restores the order of Send. mu is held.
func (b *outbox) requeue(messages []*outgoing) {
	if len(messages) > 0 {
		b.queue = append(messages, b.queue...)
		slices.SortFunc(b.queue, func(x, y *outgoing) int { return cmp.Compare(x.seq, y.seq) })
		signal(b.wake)
	}
}

// requeueSent returns all unconfirmed messages to the queue. If serial is true, each subject's are
// then sent one at a time.
func (s *Session) requeueSent(serial bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.out.sent {
		o.Retried()
	}
	again := append(s.out.sent, s.out.gates.OpenAll()...)
	for _, o := range again[:min(len(again), clientconn.MaxSerial)] {
		o.serial = o.serial || serial
	}
	s.out.sent = nil
	s.out.requeue(again)
}

func (s *Session) backOff(ctx context.Context, attempt int) {
	select {
	case <-time.After(s.cfg.Backoff.Delay(attempt)):
	case <-s.out.purged:
	case <-ctx.Done():
	}
}

var _ session.Purger = (*Session)(nil)

// PurgeWithdrawn implements session.Purger.
func (s *Session) PurgeWithdrawn() {
	var withdrawn []*outgoing
	s.mu.Lock()
	s.out.requeue(append(s.out.held.Release(), s.out.gates.Waiting()...))
	s.out.queue = slices.DeleteFunc(s.out.queue, func(o *outgoing) bool {
		if !o.IsWithdrawn() {
			return false
		}
		withdrawn = append(withdrawn, o)
		return true
	})
	s.mu.Unlock()
	signal(s.out.purged)
	signal(s.out.wake)
	for _, o := range withdrawn {
		o.Done(session.ErrStopped)
	}
}

// drop empties the outbox and returns its messages. The publishing goroutine has stopped, so none
// is in flight.
func (b *outbox) drop() []*outgoing {
	left := append(b.held.Release(), b.queue...)
	b.queue = nil
	return left
}

// stall describes why a message is being retried, or returns "".
func (b *outbox) stall() string {
	for _, o := range slices.Concat(b.held.Messages, b.sent, b.queue) {
		if o.stalled != "" && !o.IsWithdrawn() {
			return "retrying a message: " + o.stalled
		}
	}
	return ""
}

package clientconn

// This file helps sessions tell a bad message from a failing link or account.
//
// A response such as "not authorized" can concern one topic or every message. The message is at
// fault only if it fails, another message then succeeds, and it fails again.
//
// The types are not safe for concurrent use; the session's mutex guards them.

// Evidence orders the delivery attempts of one session. The zero value is ready to use.
type Evidence struct {
	attempts uint64
	accepted uint64          // the latest attempt that succeeded
	denied   map[string]bool // topics that were rejected while others passed
}

// maxDenied limits how many denied topics are remembered.
const maxDenied = 1024

// History records the attempts of one message.
type History struct {
	topic        string
	attempt      uint64
	firstFailure uint64 // later attempts reached the target after the failure; 0 if there was none
	othersPassed bool
}

// Begin records the start of an attempt.
func (e *Evidence) Begin(h *History, topic string) {
	h.topic = topic
	e.attempts++
	h.attempt, h.othersPassed = e.attempts, h.firstFailure > 0 && e.accepted > h.firstFailure
}

// Accepted records that the current attempt succeeded.
func (e *Evidence) Accepted(h *History) {
	e.accepted = max(e.accepted, h.attempt)
	delete(e.denied, h.topic)
}

// Denied is Failed for a rejection that concerns either the topic or the account. A topic found at
// fault stays so until a message on it is accepted. Otherwise a busy denied topic would fill the
// route's window while each of its messages waited for evidence.
func (e *Evidence) Denied(h *History) (atFault bool) {
	if e.Failed(h) {
		if e.denied == nil || len(e.denied) >= maxDenied {
			e.denied = map[string]bool{}
		}
		e.denied[h.topic] = true
	}
	return e.denied[h.topic]
}

// Failed records that the current attempt failed, and reports whether the message is at fault.
func (e *Evidence) Failed(h *History) (atFault bool) {
	if h.firstFailure == 0 {
		h.firstFailure = h.attempt
	}
	return h.othersPassed
}

// Held stores rejected messages until their next attempt, so that other topics can proceed. The
// zero value is empty.
type Held[T any] struct {
	Messages []T
	topics   map[string]bool
}

// Add holds a message and reports whether it is the first. If so, the caller schedules Release.
func (h *Held[T]) Add(topic string, message T) (first bool) {
	if h.topics == nil {
		h.topics = map[string]bool{}
	}
	h.topics[topic], h.Messages = true, append(h.Messages, message)
	return len(h.Messages) == 1
}

// Blocks reports whether a message on topic would overtake a held one.
func (h *Held[T]) Blocks(topic string) bool { return h.topics[topic] }

// Release removes and returns all messages.
func (h *Held[T]) Release() []T {
	messages := h.Messages
	*h = Held[T]{}
	return messages
}

// MaxSerial is how many messages go through a gate after one failure. If they all pass, the target
// has recovered.
const MaxSerial = 128

// Gates lets one message per topic be in flight while a target recovers. If several were, the
// target could reject one and accept the next. The zero value has no closed gates.
type Gates[T any] struct{ closed map[string]*gate[T] }

type gate[T any] struct {
	owner   uint64
	waiting []T
}

// Close makes later messages on topic wait for the one with sequence number owner.
func (g *Gates[T]) Close(topic string, owner uint64) {
	if g.closed == nil {
		g.closed = map[string]*gate[T]{}
	}
	if g.closed[topic] == nil {
		g.closed[topic] = &gate[T]{}
	}
	g.closed[topic].owner = owner
}

// Defer stores message and returns true if the gate of its topic is closed.
func (g *Gates[T]) Defer(topic string, message T) bool {
	if len(g.closed) == 0 || g.closed[topic] == nil {
		return false
	}
	g.closed[topic].waiting = append(g.closed[topic].waiting, message)
	return true
}

// Open returns the messages that waited for owner.
func (g *Gates[T]) Open(topic string, owner uint64) []T {
	c := g.closed[topic]
	if c == nil || c.owner != owner {
		return nil
	}
	delete(g.closed, topic)
	return c.waiting
}

// Waiting removes and returns all deferred messages. The gates stay closed.
func (g *Gates[T]) Waiting() (all []T) {
	for _, c := range g.closed {
		all, c.waiting = append(all, c.waiting...), nil
	}
	return all
}

// OpenAll opens every gate and returns the deferred messages.
func (g *Gates[T]) OpenAll() []T {
	defer clear(g.closed)
	return g.Waiting()
}

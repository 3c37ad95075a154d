package mqtt

import (
	"fmt"
	"os"
	"slices"
	"time"
)

// A broker can answer pings and yet ignore a request. MQTT allows a resend only on a new connection
// (MQTT 5.0 §4.4), so the session reconnects when its oldest request is overdue.
//
// Elapsed time alone would punish slow links. The broker reads packets in order, so the response to
// a later ping proves that the request has arrived. Only then does responseTimeout start.
const (
	watchInterval      = time.Second
	responseTimeout    = 10 * time.Second
	maxResponseTimeout = 5 * time.Minute
)

// request identifies a packet that awaits a response. A PUBLISH and its PUBREL are one request.
type request struct {
	id   uint16
	kind requestKind
}

type requestKind uint16

const (
	publishing requestKind = iota
	subscribing
	unsubscribing
)

func (k requestKind) String() string {
	return [...]string{"PUBLISH or PUBREL", "SUBSCRIBE", "UNSUBSCRIBE"}[k]
}

// requests tracks a connection's unanswered requests. Session.mu guards it.
type requests struct {
	open map[request]uint64 // numbered in the order of writing, from 1
	last uint64

	watched    uint64    // the oldest open request at the latest check
	probe      uint64    // the ping that follows it; 0 if none was sent
	quietSince time.Time // start of the current timeout
	arrived    bool      // the broker has answered the probe
}

func (r *requests) begin(kind requestKind, id uint16) {
	if r.open == nil {
		r.open = map[request]uint64{}
	}
	r.last++
	r.open[request{id, kind}] = r.last
}

func (r *requests) end(kind requestKind, id uint16) { delete(r.open, request{id, kind}) }

// oldest returns the request that has waited longest and its number, which is 0 if there is none.
func (r *requests) oldest() (oldest request, number uint64) {
	for x, n := range r.open {
		if number == 0 || n < number {
			oldest, number = x, n
		}
	}
	return oldest, number
}

// patience adapts responseTimeout to a broker that is slow rather than silent.
type patience struct {
	timeouts int           // since the oldest request was last answered
	slowest  time.Duration // how long the latest slow response took
}

func (p patience) limit() time.Duration {
	return min(max(responseTimeout*time.Duration(1+p.timeouts/2), 2*p.slowest), maxResponseTimeout)
}

// watch sends keep-alive pings and enforces the deadlines of requests until the connection ends.
func (s *Session) watch(l *link) {
	var keepAlive <-chan time.Time
	if l.keepAlive > 0 {
		keepAlive = time.Tick(l.keepAlive * 3 / 4)
	}
	for check := time.Tick(watchInterval); ; {
		select {
		case <-keepAlive:
			s.mu.Lock()
			l.sendPing()
			s.mu.Unlock()
		case <-check:
			if s.checkOverdue(l) {
				s.leave(l)
				return
			}
			s.checkQueue(l)
			s.saveRecord()
			s.reportForgotten()
		case <-l.done:
			return
		}
	}
}

// checkOverdue reports whether the connection must be replaced, and records why in l.overdue.
func (s *Session) checkOverdue(l *link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, now := &l.requests, time.Now()
	oldest, number := r.oldest()
	waited, paused := now.Sub(r.quietSince), s.readerPaused(l)
	switch {
	case l.leaving:
	case l.silent(now, paused):
		l.overdue = fmt.Errorf("the broker has sent nothing for %s, not even the response to a ping: %w",
			now.Sub(l.pings.silentSince).Round(time.Second), os.ErrDeadlineExceeded)
	case number != r.watched:
		if r.arrived {
			s.patience.slowest = waited
		}
		if r.watched != 0 {
			s.patience.timeouts = 0
		}
		r.watched, r.probe, r.arrived = number, 0, false
	case number == 0:
	case r.probe == 0:
		l.sendPing()
		r.probe, r.quietSince = l.pings.sent, now
	case paused, !r.arrived:
		r.arrived, r.quietSince = l.pings.hasResponse(r.probe), now
	case waited >= s.patience.limit():
		s.patience.timeouts++
		l.overdue = fmt.Errorf("the broker has not answered a %s packet for %s: %w; check its quotas and queue limits, "+
			"and the session's publish_rate and QoS", oldest.kind, waited.Round(time.Second), os.ErrDeadlineExceeded)
	}
	if l.overdue != nil {
		s.out.markSuperseded()
	}
	return l.overdue != nil
}

// markSuperseded finds unconfirmed retained messages whose topic has a newer confirmed one. Resent
// with the flag, they would replace the newer value.
func (out *outbox) markSuperseded() {
	newer := map[string]bool{}
	for _, o := range slices.Backward(out.sent) {
		if o.Retain {
			o.superseded = o.superseded || newer[o.Topic]
			newer[o.Topic] = newer[o.Topic] || o.accepted
		}
	}
}

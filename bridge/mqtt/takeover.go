package mqtt

import (
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/eclipse/paho.golang/packets"
)

// Two clients with one ID disconnect each other in turn (MQTT 5.0 §3.1.4), and each receives a part
// of a durable session's messages. Many brokers give no reason, so the session recognises the
// pattern, and stays unconverged until a connection outlasts the other client's backoff.

// takeoverEnds is how many consecutive short connections the broker must have closed.
const takeoverEnds = 3

// outlastsRival reports whether a connection has lasted 1.5 times the longest backoff, within which
// another bridge would have reconnected.
func (s *Session) outlastsRival(held time.Duration) bool { return s.cfg.Backoff.Held(held / 3 * 2) }

// noteTakeover counts a connection that may have been taken over, and adds advice to its error.
func (s *Session) noteTakeover(l *link, held time.Duration, err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outlastsRival(held) {
		s.takeovers = 0
	}
	d, explained := errors.AsType[*disconnectError](err)
	closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	// A connection that answered none of its requests, or rejected the latest, more likely ended over a
	// message.
	answered := len(l.requests.open) == 0 || l.confirmations > 0
	working := answered && !l.rejected
	switch {
	case explained && d.reason == packets.DisconnectSessionTakenOver:
		s.takeovers++
	case closed && working && !l.leaving:
		if s.takeovers++; s.takeovers < takeoverEnds {
			return err
		}
	default:
		s.takeovers = 0
		return err
	}
	return fmt.Errorf("%w; %s", err, s.takeoverAdvice())
}

func (s *Session) takeoverAdvice() string {
	return fmt.Sprintf("another bridge or client may be using the client ID %s: give each its own client_id", s.clientID)
}

// contested describes a recent series of takeovers, or returns "". mu is held.
func (s *Session) contested() string {
	if s.takeovers < takeoverEnds || s.outlastsRival(s.cfg.Now().Sub(s.since)) {
		return ""
	}
	return fmt.Sprintf("the broker closed the last %d connections; %s", s.takeovers, s.takeoverAdvice())
}

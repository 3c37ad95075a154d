package mqtt

import (
	"errors"
	"math"
	"time"
)

// Mosquitto numbers a client's messages before it decides whether to drop them. If packet identifier 1064
// is followed by 1501, it has probably dropped 436, whichever of its limits was reached. MQTT does not
// promise consecutive identifiers, and an expired message leaves a gap too. So a gap proves no loss. It
// makes the session read the broker's count of dropped messages, and look for skipped ones.
const (
	// A gap is checked this long after one for which the broker had dropped nothing, or had no count.
	harmlessGapPause  = time.Minute
	uncountedGapPause = time.Hour
)

// numbering follows the packet identifiers of one connection's messages.
type numbering struct {
	latest    uint16
	irregular bool // the broker has gone back, so gaps mean nothing
}

// skips records an identifier, and reports whether it leaves a gap.
func (n *numbering) skips(id uint16) bool {
	previous := n.latest
	n.latest = id
	if previous == 0 {
		return false
	}
	step := (int(id) - int(previous) + math.MaxUint16) % math.MaxUint16 // 1 follows 65535
	if step == 0 || step > math.MaxUint16-readAheadWindow {
		n.irregular = true
	}
	return step > 1 && !n.irregular
}

// gaps schedules the checks of a session's gaps. Session.mu guards it.
type gaps struct {
	unchecked bool
	uncounted bool // the latest check could not read the count
	notBefore time.Time
}

// noteIdentifier looks for a gap before a message of QoS 1 or 2. mu is held.
func (s *Session) noteIdentifier(l *link, p *packet) {
	// With MQTT 3.1.1, Mosquitto numbers a message for each matching subscription, and sends it once.
	mayOverlap := l.old && len(s.subs.all) > 1
	previous := l.numbering.latest
	var gapAfter uint16
	if l.numbering.skips(p.id) && !mayOverlap {
		s.gaps.unchecked = true
		gapAfter = previous
	}
	s.noteSkipped(l, p, gapAfter)
}

// checkGap reports a loss if there was a gap, and the broker has dropped messages.
func (s *Session) checkGap(l *link) {
	s.mu.Lock()
	due := s.gaps.unchecked && !time.Now().Before(s.gaps.notBefore)
	if due {
		s.gaps.unchecked = false
	}
	s.mu.Unlock()
	if !due {
		return
	}
	now, err := s.readStatistics()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && l.closed() && !errors.Is(err, errDisplaced) {
		s.gaps.unchecked = true // the next connection tries again
		return
	}
	s.gaps.uncounted = err != nil
	switch {
	case err != nil:
		s.gaps.notBefore = time.Now().Add(uncountedGapPause)
	case !s.reportDropped(now, time.Time{}, "the session's messages have a gap"):
		s.gaps.notBefore = time.Now().Add(harmlessGapPause)
	}
}

package h2server

import (
	"math"
	"slices"
	"time"
)

// patience is how long others can go before a stream. It is well below the time after which an
// origin gives up on a response that nobody reads, which is a minute in nginx.
const patience = 10 * time.Second

// headStart is how much of a response can overtake any other.
const headStart = 1 << 20

// turns decides which stream queues the next DATA frame. It has only the streams that could send
// now, so one that waits for its origin or its own window delays no other.
//
// The most urgent streams go first. Among them, the incremental ones take turns with each other and
// with the oldest one that is not incremental. For example:
//
//	stream 1, 3   u=2      two scripts
//	stream 5      u=2, i   an image in view
//	stream 7      u=5, i   an image further down
//
// Streams 1 and 5 alternate, and stream 3 takes over when 1 has ended. Stream 7 follows them all.
// If that takes longer than patience, it becomes "u=2, i" and shares the link with them.
//
// A stream that has used its headStart overtakes nobody. A browser requests a linked ZIP file as it
// does a page, with "u=0, i". After its first MiB, that download sends a frame only when every stream
// that was waiting before it has sent one.
//
// A large script or style sheet still overtakes images, because its page cannot work without it. Any
// other stream that it overtakes gets the script's urgency at once, so the two share the link.
type turns struct {
	waiting []*Stream // in the order in which they began to wait
	// since is when the last turn was taken, or the first stream began to wait.
	since time.Duration
}

// join adds s at the end, unless it is waiting already.
func (t *turns) join(s *Stream) {
	if s.inTurn {
		return
	}
	if len(t.waiting) == 0 {
		t.since = s.conn.server.now()
	}
	s.inTurn = true
	t.waiting = append(t.waiting, s)
}

// leave removes s, if it is waiting.
func (t *turns) leave(s *Stream) {
	if !s.inTurn {
		return
	}
	s.inTurn = false
	i := slices.Index(t.waiting, s)
	t.waiting = slices.Delete(t.waiting, i, i+1)
}

// contenders yields the waiting streams, except those that would overtake without a head start.
func (t *turns) contenders(yield func(*Stream) bool) {
	imagesWait := slices.ContainsFunc(t.waiting, isLargeCode)
	isFirst := true
	for _, s := range t.waiting {
		mayOvertake := s.queued < headStart || s.purpose == pageCode
		if (isFirst || mayOvertake) && !yield(s) {
			return
		}
		// An image that waits for a script must not hold up a large video behind it.
		if !imagesWait || s.purpose != pageImage {
			isFirst = false
		}
	}
}

func isLargeCode(s *Stream) bool { return s.purpose == pageCode && s.queued >= headStart }

// next returns the stream whose turn it is, or nil if none waits.
func (t *turns) next() *Stream {
	urgency := uint8(leastUrgency)
	for s := range t.contenders {
		urgency = min(urgency, s.priority.urgency)
	}
	oldest := uint32(math.MaxUint32)
	for s := range t.contenders {
		if s.priority.urgency == urgency && !s.priority.incremental {
			oldest = min(oldest, s.id)
		}
	}
	for s := range t.contenders {
		sharesLink := s.priority.urgency == urgency && s.priority.incremental
		if sharesLink || s.id == oldest {
			return s
		}
	}
	return nil
}

// take ends the wait of s, and adds to the delay of the streams that it overtakes.
func (t *turns) take(s *Stream) {
	now := s.conn.server.now()
	position := slices.Index(t.waiting, s)
	isLarge := s.queued >= headStart
	for _, other := range t.waiting[:position] {
		other.overtaken += now - t.since
		mustShare := isLarge && other.purpose != pageImage
		if mustShare || other.overtaken >= patience {
			other.priority = priority{urgency: s.priority.urgency, incremental: true}
			other.overtaken = 0
		}
	}
	t.since = now
	t.leave(s)
}

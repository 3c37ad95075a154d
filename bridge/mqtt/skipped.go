package mqtt

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// Mosquitto also applies its queue limit to the packets that wait for the socket. It skips the excess, keeps
// those messages, and sends them only on the next connection. Only a gap in the identifiers shows that.
//
// Suppose that a session stops reading at message 900, because its target is down. The socket and a queue
// of 1,000 take those up to 2,400, and Mosquitto skips the rest. Later, the session sees 3,001 follow 2,400.
// It defers that message and all later ones, and reconnects once the earlier ones are acknowledged. The new
// connection begins with 2,401, so the order is preserved.
//
// Deferring stops every route of the session, so it needs a likely skip and a single target. At any other
// gap, 3,001 passes, and the session reconnects when it has caught up. 2,401 then arrives late. If 3,001
// was a retained value of the same topic, 2,401 is stale, and is forwarded without being retained. A
// restore follows, for the newer values that the session has not seen or could not remember.
//
// An expired message leaves a gap too, and no connection brings it. So each of the two ways waits for
// fruitlessPause after a reconnect that recovered nothing.
const fruitlessPause = time.Hour

// maxOvertakingTopics limits the topics that a session remembers after a gap.
const maxOvertakingTopics = 100_000

// skipped tracks the messages that the broker may have skipped. Session.mu guards it.
type skipped struct {
	// A position is a message's place in the broker's order. Unlike an identifier, it does not wrap.
	lastPosition uint64
	positions    map[uint16]uint64 // of the identifiers in the gaps
	newest       map[uint64]uint64 // the position of each topic's newest value since a gap, by the topic's hash
	// The latest reconnects of each way. Both are zero once a skipped message has arrived.
	deferredAt, fetchedAt time.Time
}

var topicSeed = maphash.MakeSeed()

// add records the identifiers between two others. One that was skipped before keeps its earlier position.
func (k *skipped) add(previous, next uint16, earlier map[uint16]uint64) {
	if k.positions == nil {
		k.positions = map[uint16]uint64{}
	}
	for id := previous%math.MaxUint16 + 1; id != next; id = id%math.MaxUint16 + 1 {
		k.lastPosition++
		k.positions[id] = cmp.Or(earlier[id], k.lastPosition)
	}
}

// isStale reports whether a newer value of its topic has overtaken p, and otherwise records p's value.
// setsRetain means that a route retains every message.
func (k *skipped) isStale(p *packet, setsRetain bool) bool {
	if len(k.positions) == 0 {
		k.newest = nil
		return false
	}
	position := k.positions[p.id]
	if !p.dup {
		k.lastPosition++
		position = k.lastPosition
	}
	isValue := p.msg.Retain || setsRetain
	if position == 0 || !isValue { // a message that was only deferred has no position
		return false
	}
	topic := maphash.String(topicSeed, p.msg.Topic)
	newest, isKnown := k.newest[topic]
	if newest > position {
		return true
	}
	if k.newest == nil {
		k.newest = map[uint64]uint64{}
	}
	if isKnown || len(k.newest) < maxOvertakingTopics {
		k.newest[topic] = position
	}
	return false
}

// noteSkipped updates the record of skipped messages when p arrives. If identifiers are missing before
// p, gapAfter is the last one before that gap. Otherwise it is 0. mu is held.
func (s *Session) noteSkipped(l *link, p *packet, gapAfter uint16) {
	if !l.readsAhead || !s.cfg.Session.Durable() {
		return // a small window fits in the queue, and only a durable session gets messages again
	}
	k := &s.skipped
	if gapAfter != 0 && s.shouldDeferAtGap(l) {
		l.deferring = true
		l.incomplete = true
		k.deferredAt = time.Now()
	}
	if p.dup && k.positions[p.id] != 0 && !l.deferring {
		l.resumesOrder = l.resumesOrder || !k.deferredAt.IsZero()
		k.deferredAt, k.fetchedAt = time.Time{}, time.Time{}
		s.queue.recoveredUntil = s.queue.received + 1
	}
	var earlier map[uint16]uint64
	if !l.pastResends {
		earlier = k.positions
	}
	// A broker resends before it sends anything new, so no more can come from the earlier gaps.
	if !p.dup && !l.deferring && !l.pastResends {
		l.pastResends = true
		k.positions = nil
	}
	if !p.dup { // the identifier has come round again
		delete(k.positions, p.id)
	}
	if gapAfter != 0 {
		l.hasGap = true
		k.add(gapAfter, p.id, earlier)
	}
}

// shouldDeferAtGap reports whether the messages after a gap must wait for the next connection. mu is held.
func (s *Session) shouldDeferAtGap(l *link) bool {
	// Mosquitto resends a backlog at once, and so can skip again even if the session keeps reading.
	longResend := l.resumesOrder && l.arrivals.count >= s.fullQueue()
	switch {
	case !l.wasFull && !longResend:
		return false
	case s.queueLimit() >= readAheadWindow:
		return false // the queue has room for the whole window
	case time.Since(s.skipped.deferredAt) < fruitlessPause:
		return false
	}
	// With several targets, a dead one would prevent the reconnect, and so stop the others.
	hasOtherTarget := func(r document.Route) bool { return r.To.Session != s.subs.reading[0].To.Session }
	return !slices.ContainsFunc(s.subs.reading, hasOtherTarget)
}

// fetchSkipped reconnects after a gap that later messages have passed. keepsUp means that the routes have
// no backlog. mu is held.
func (s *Session) fetchSkipped(l *link, keepsUp bool) {
	switch {
	case !l.hasGap, l.numbering.irregular:
		return // nothing suggests a skipped message
	case l.deferring, l.leaving:
		return // the connection ends anyway
	}
	// If the broker counts its dropped messages, reportDropped decides.
	maySkip := s.gaps.uncounted && s.queueLimit() < readAheadWindow
	due := maySkip && time.Since(s.skipped.fetchedAt) >= fruitlessPause
	if due && !l.incomplete {
		l.incomplete = l.pingAfterGap()
	}
	// A busy session always has some messages in flight. It recognises them when they arrive again.
	if l.incomplete && keepsUp {
		s.redeliver(l)
	}
}

// pingAfterGap reports whether the download that had a gap has ended, and otherwise sends a ping. The rest of
// a download would fill the broker's queue during a reconnect. Session.mu is held.
func (l *link) pingAfterGap() (answered bool) {
	if l.gapPing != 0 && l.pings.hasResponse(l.gapPing) {
		return true
	}
	l.sendPing() // again each time, because the broker can skip a response too
	l.gapPing = cmp.Or(l.gapPing, l.pings.sent)
	return false
}

// restoreAfterRecovery requests a restore once skipped messages have stopped arriving, and are settled.
// Earlier, they could replace the restored values. mu is held.
func (s *Session) restoreAfterRecovery() {
	q := &s.queue
	acked := q.received - uint64(len(s.in.order))
	if q.recoveredUntil == 0 || q.recoveredUntil > min(acked, q.checks[0]) {
		return
	}
	q.recoveredUntil = 0
	s.requestRestores()
}

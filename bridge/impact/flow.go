package impact

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// This file compares what a changed route receives with what its previous settings receive at the
// same time. That tells a route that a change has silenced from a source that has gone quiet.

const (
	// grace is how much later than under the previous settings a message may reach the route.
	grace = 2 * time.Second
	// maxTopicBytes limits the topics that a Tally compares. Each counts topicOverhead more.
	maxTopicBytes = 256 << 10
	topicOverhead = 64
)

// AnyTopic stands for a message that the route need not receive, as long as it receives some.
const AnyTopic = ""

// Tally records the topics of one route. The zero value is ready, and safe for concurrent use.
type Tally struct {
	received  atomic.Bool
	comparing atomic.Bool

	mu     sync.Mutex
	topics map[string]*entry
	unseen map[string]bool // see Await
	bytes  int
	ended  bool
}

type entry struct {
	arrived  bool
	expected int
	since    time.Time // of the first expected message
}

// Await sets the topics on which messages should arrive. Call it before the route starts.
func (t *Tally) Await(topics []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unseen = map[string]bool{}
	for _, topic := range topics {
		t.unseen[topic] = true
	}
	t.comparing.Store(true)
}

// Unseen returns the awaited topics on which nothing has arrived, sorted.
func (t *Tally) Unseen() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.unseen))
}

// Begin starts the comparison, unless it has ended. Earlier arrivals prove nothing, because the broker
// may have queued them under the previous settings.
func (t *Tally) Begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return
	}
	t.topics = map[string]*entry{AnyTopic: {}}
	t.comparing.Store(true)
}

// End frees the comparison's memory.
func (t *Tally) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.topics, t.ended = nil, true
	t.unseen = nil
	t.comparing.Store(false)
}

// entryOf returns a topic's entry, which is not kept beyond the limit. mu is held.
func (t *Tally) entryOf(topic string) *entry {
	if e := t.topics[topic]; e != nil {
		return e
	}
	e := new(entry)
	if t.topics != nil && t.bytes < maxTopicBytes {
		t.topics[topic] = e
		t.bytes += len(topic) + topicOverhead
	}
	return e
}

// Arrive records a message that the route has received.
func (t *Tally) Arrive(topic string) {
	t.received.Store(true)
	if !t.comparing.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.unseen, topic)
	t.entryOf(topic).arrived = true
	t.entryOf(AnyTopic).arrived = true
}

// Received reports whether the route has received any message.
func (t *Tally) Received() bool { return t.received.Load() }

// Expect records a message that the previous settings have received.
func (t *Tally) Expect(topic string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entryOf(topic)
	e.expected++
	if e.expected == 1 {
		e.since = time.Now()
	}
}

// Missing counts the expected messages whose topics are overdue.
type Missing struct {
	Withheld  int    // on topics of which the route has received none
	Example   string // one of those topics
	Elsewhere int    // on AnyTopic, while the route has received nothing at all
}

// Missing returns what the route has not received so far.
func (t *Tally) Missing() (m Missing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, e := range t.topics {
		switch {
		case e.arrived || time.Since(e.since) < grace:
		case topic == AnyTopic:
			m.Elsewhere = e.expected
		default:
			m.Withheld += e.expected
			m.Example = max(m.Example, topic)
		}
	}
	return m
}

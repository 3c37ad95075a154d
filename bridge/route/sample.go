package route

import (
	"container/list"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Limits of one route's sample.
const (
	sampleMessages = 128
	sampleBytes    = 256 << 10

	// topicsBytes holds about 5,000 topics with small messages. Each counts topicOverhead more.
	topicsBytes   = 2 << 20
	topicOverhead = 352
	// Of a message above topicMessageBytes, only the topic is stored, so that it displaces few others.
	topicMessageBytes = 4 << 10
	// topicAge is how long a topic counts without a message. It covers a daily report.
	topicAge = 25 * time.Hour
)

// sample holds the messages on which a change of a route is checked. It shares their contents instead of
// copying them. Route.mu guards it.
//
// It has the latest message of each topic, so that a press with 20 messages a second does not hide the
// thermometers that report once a minute. One message gives no failure rate for the press, so it also has
// a ring of the latest messages on any topic.
type sample struct {
	ring                []session.Message // allocated on first use
	first, count, bytes int

	topics     map[string]*list.Element
	byAge      *list.List // of *sampledTopic, oldest first
	topicBytes int

	passed  string // the latest candidate filter that a sampled message passed
	working uint64 // how many sampled messages the latest candidate handled without an error
}

type sampledTopic struct {
	latest   session.Message
	nameOnly bool
	at       time.Time
	interval time.Duration // between its last two messages; topicAge after the first
	bytes    int
}

func (s *sample) add(d *session.Delivery, now time.Time) {
	if d.Oversized > 0 || d.Resent {
		return
	}
	if s.ring == nil {
		s.ring = make([]session.Message, sampleMessages)
		s.topics = map[string]*list.Element{}
		s.byAge = list.New()
	}
	size := sizeOf(&d.Message)
	s.addToTopic(&d.Message, size, now)
	if size > sampleBytes {
		return
	}
	for s.count == sampleMessages || s.bytes+size > sampleBytes {
		s.bytes -= sizeOf(&s.ring[s.first])
		s.ring[s.first] = session.Message{}
		s.first, s.count = (s.first+1)%sampleMessages, s.count-1
	}
	s.ring[(s.first+s.count)%sampleMessages] = d.Message
	s.count, s.bytes = s.count+1, s.bytes+size
}

func (s *sample) addToTopic(m *session.Message, size int, now time.Time) {
	element := s.topics[m.Topic]
	if element == nil {
		element = s.freeElement()
		element.Value.(*sampledTopic).at = now.Add(-topicAge)
		s.topics[m.Topic] = element
	}
	s.byAge.MoveToBack(element)
	t := element.Value.(*sampledTopic)
	t.interval = now.Sub(t.at)
	t.at = now
	t.latest = *m
	t.nameOnly = size > topicMessageBytes
	if t.nameOnly {
		t.latest = session.Message{Topic: m.Topic}
		size = len(m.Topic)
	}
	s.topicBytes -= t.bytes
	t.bytes = size + topicOverhead
	s.topicBytes += t.bytes
	for s.topicBytes > topicsBytes {
		oldest := s.byAge.Remove(s.byAge.Front()).(*sampledTopic)
		delete(s.topics, oldest.latest.Topic)
		s.topicBytes -= oldest.bytes
	}
}

// freeElement returns an element for a new topic. Near the limit it takes the oldest topic's, so that
// topics which never repeat cause no allocations.
func (s *sample) freeElement() *list.Element {
	if s.topicBytes < topicsBytes-topicMessageBytes {
		return s.byAge.PushBack(new(sampledTopic))
	}
	oldest := s.byAge.Front()
	delete(s.topics, oldest.Value.(*sampledTopic).latest.Topic)
	return oldest
}

// activeTopics returns the topics that have had a message within topicAge, oldest first.
func (s *sample) activeTopics(now time.Time) (all []*sampledTopic) {
	if s.byAge == nil {
		return nil
	}
	for element := s.byAge.Front(); element != nil; element = element.Next() {
		if t := element.Value.(*sampledTopic); now.Sub(t.at) < topicAge {
			all = append(all, t)
		}
	}
	return all
}

// messages returns the ring, and the latest message of each topic that it lacks.
func (s *sample) messages(now time.Time) (latest, earlier []session.Message) {
	inRing := map[string]bool{}
	for i := range s.count {
		m := s.ring[(s.first+i)%sampleMessages]
		latest = append(latest, m)
		inRing[m.Topic] = true
	}
	for _, t := range s.activeTopics(now) {
		if !t.nameOnly && !inRing[t.latest.Topic] {
			earlier = append(earlier, t.latest)
		}
	}
	return latest, earlier
}

func sizeOf(m *session.Message) int {
	const propertyOverhead = 32 // two string headers
	size := len(m.Topic) + len(m.Payload) + len(m.ContentType) + len(m.ResponseTopic) + len(m.Correlation)
	for _, p := range m.Properties {
		size += propertyOverhead + len(p.Name) + len(p.Value)
	}
	return size
}

// Recent returns the route's latest messages, including the latest of each topic, oldest first.
func (r *Route) Recent() []session.Message {
	r.mu.Lock()
	defer r.mu.Unlock()
	latest, earlier := r.sample.messages(r.cfg.Now())
	return append(earlier, latest...)
}

// Topics returns the topics of the recent messages of the route and its earlier versions, each with an
// estimate of the time between its messages.
func (r *Route) Topics() map[string]time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Now()
	all := map[string]time.Duration{}
	for _, t := range r.sample.activeTopics(now) {
		all[t.latest.Topic] = max(t.interval, now.Sub(t.at))
	}
	return all
}

package route

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
)

// Limits of one route's sample.
const (
	sampleMessages = 128
	sampleBytes    = 256 << 10
)

// sample is a ring of a route's most recent messages. It shares their contents instead of copying
// them. Route.mu guards it.
type sample struct {
	ring                []session.Message // allocated on first use
	first, count, bytes int
	passed              string // the latest candidate filter that a sampled message passed
}

func (s *sample) add(d *session.Delivery) {
	if d.Oversized > 0 || d.Resent {
		return
	}
	size := sizeOf(&d.Message)
	if size > sampleBytes {
		return
	}
	if s.ring == nil {
		s.ring = make([]session.Message, sampleMessages)
	}
	for s.count == sampleMessages || s.bytes+size > sampleBytes {
		s.bytes -= sizeOf(&s.ring[s.first])
		s.ring[s.first] = session.Message{}
		s.first, s.count = (s.first+1)%sampleMessages, s.count-1
	}
	s.ring[(s.first+s.count)%sampleMessages] = d.Message
	s.count, s.bytes = s.count+1, s.bytes+size
}

func (s *sample) messages() []session.Message {
	all := make([]session.Message, s.count)
	for i := range all {
		all[i] = s.ring[(s.first+i)%sampleMessages]
	}
	return all
}

func sizeOf(m *session.Message) int {
	const propertyOverhead = 32 // two string headers
	size := len(m.Topic) + len(m.Payload) + len(m.ContentType) + len(m.ResponseTopic) + len(m.Correlation)
	for _, p := range m.Properties {
		size += propertyOverhead + len(p.Name) + len(p.Value)
	}
	return size
}

// Recent returns the route's latest messages, oldest first.
func (r *Route) Recent() []session.Message {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sample.messages()
}

// Replay evaluates next, the route of d that would replace r, on r's recent messages. It returns an
// error if next fails on significantly more of them, or if its filter excludes them all.
func (r *Route) Replay(ctx context.Context, d *document.Document, next document.Route) error {
	was, _ := r.cfg.Document.Session(r.cfg.Route.From.Session)
	is, _ := d.Session(next.From.Session)
	if sameBroker := was.Kind != document.HTTP && was.Endpoint() == is.Endpoint(); was.ID != is.ID && !sameBroker {
		return nil // the sample says nothing about another source
	}
	messages := r.Recent()
	candidate := newRules(d, next, &r.cfg)
	var c comparison
	for i := range messages {
		if err := ctx.Err(); err != nil {
			return err
		}
		if after, _, err := candidate.evaluate(&messages[i]); after != unmatched && after != looped {
			before, _, _ := r.rules.evaluate(&messages[i])
			c.add(before, after, err)
		}
	}
	switch {
	case candidate.test(1).Compare(verdict.Proportion{Total: c.broken.Total}.PresumeHealthy(), c.broken) >= verdict.Likely:
		return fmt.Errorf("route %s: %s", next.ID, c.describeBroken())
	case c.excludesAll(candidate) == verdict.Clear:
		return fmt.Errorf("route %s: %s", next.ID, c.describeExcluded())
	case c.filterWorks && next.Filter != nil:
		r.mu.Lock()
		r.sample.passed = next.Filter.String()
		r.mu.Unlock()
	}
	return nil
}

// comparison counts how new rules differ from the previous ones on the same messages.
type comparison struct {
	// broken counts the messages on which only the new rules fail. Its total omits messages that
	// neither would forward, which would hide the failures of a selective route.
	broken verdict.Proportion
	cause  error // of the latest such failure

	excluded    uint64 // forwarded before, and filtered out now
	filterWorks bool   // some message has passed the new filter
}

func (c *comparison) add(before, after action, err error) {
	switch {
	case after.failed() && !before.failed():
		c.broken.Failed++
		c.cause = err
	case after == send:
		c.filterWorks = true
	case after == drop && before == send:
		c.excluded++
	default:
		return
	}
	c.broken.Total++
}

// excludesAll returns the strength of the evidence that the filter of next excludes every message
// by mistake.
func (c *comparison) excludesAll(next *rules) verdict.Level {
	if c.filterWorks || next.mayExcludeAll() {
		return verdict.None
	}
	return next.test(1).Compare(verdict.Proportion{Total: c.excluded}, verdict.Proportion{Failed: c.excluded, Total: c.excluded})
}

func (c *comparison) describeBroken() string {
	return fmt.Sprintf("the change makes %d of %d messages fail (%.300v); correct the route, or raise its health_margin",
		c.broken.Failed, c.broken.Total, c.cause)
}

func (c *comparison) describeExcluded() string {
	return fmt.Sprintf("the filter excludes all %d messages that the previous route forwards; if that is intended, "+
		"set health_margin: 100%% on the route for this change", c.excluded)
}

// mayExcludeAll reports whether the document states that the route may forward nothing.
func (r *rules) mayExcludeAll() bool {
	return r.test(1).Margin >= 1 || r.route.Filter != nil && r.route.Filter.String() == "false"
}

// test returns the statistical test for one of the given number of routes.
func (r *rules) test(routes int) verdict.Test {
	const signals = 2 // failures in the route, and failures at the target
	return verdict.Test{Margin: float64(r.route.HealthMargin) / 10_000, Comparisons: signals * routes}
}

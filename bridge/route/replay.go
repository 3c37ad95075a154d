package route

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// Replay evaluates next, the route of d that would replace r, on r's recent messages. It returns an
// error if next fails on significantly more of them, or if its filter excludes them all,
// unless that is accepted.
func (r *Route) Replay(ctx context.Context, d *document.Document, next document.Route, accepted impact.Set) error {
	was, _ := r.cfg.Document.Session(r.cfg.Route.From.Session)
	is, _ := d.Session(next.From.Session)
	if sameBroker := was.Kind != document.HTTP && was.Endpoint() == is.Endpoint(); was.ID != is.ID && !sameBroker {
		return nil // the sample says nothing about another source
	}
	r.mu.Lock()
	latest, earlier := r.sample.messages(r.cfg.Now())
	r.mu.Unlock()
	candidate := newRules(d, next, &r.cfg)
	var c comparison
	// The latest messages are first evaluated alone, so that many quiet topics cannot hide their failures.
	for _, messages := range [][]session.Message{latest, earlier} {
		for i := range messages {
			if err := ctx.Err(); err != nil {
				return err
			}
			if after, _, err := candidate.evaluate(&messages[i]); after != unmatched && after != looped {
				before, _, _ := r.rules.evaluate(&messages[i])
				c.add(before, after, err)
			}
		}
		healthy := verdict.Proportion{Total: c.broken.Total}.PresumeHealthy()
		if !accepted.Has(impact.Failing, next.ID) && candidate.test(1).Compare(healthy, c.broken) >= verdict.Likely {
			return fmt.Errorf("route %s: %s; %s%s", next.ID, c.describeBroken(), correctRoute, impact.Failing.Offer(next.ID))
		}
	}
	if !accepted.Has(impact.Excluded, next.ID) && c.excludesAll(candidate) == verdict.Clear {
		return fmt.Errorf("route %s: %s", next.ID, c.describeExcluded(next.ID))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sample.working = c.broken.Total - c.broken.Failed
	if c.filterWorks && next.Filter != nil {
		r.sample.passed = next.Filter.String()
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

// correctRoute is the advice for a filter or transform that fails.
const correctRoute = "correct the route, and guard optional fields with has()"

func (c *comparison) describeBroken() string {
	return fmt.Sprintf("the change makes %d of %d messages fail (%.300v)", c.broken.Failed, c.broken.Total, c.cause)
}

func (c *comparison) describeExcluded(route string) string {
	return fmt.Sprintf("the filter excludes all %d messages that the previous route forwards%s", c.excluded, impact.Excluded.Offer(route))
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

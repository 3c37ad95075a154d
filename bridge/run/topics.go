package run

import (
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// namedTopics is how many topics a finding names. A member's whole report has 1,000 bytes.
const namedTopics = 3

// topicsOf returns the sorted topics, of those from Route.Topics, that all the routes read.
func topicsOf(known map[string]time.Duration, routes ...document.Route) (topics []string) {
	for name := range known {
		misses := func(r document.Route) bool { return !reads(r, name) }
		if !slices.ContainsFunc(routes, misses) {
			topics = append(topics, name)
		}
	}
	slices.Sort(topics)
	return topics
}

func reads(r document.Route, topic string) bool {
	_, matches := r.From.Topic.Match(topic)
	return matches
}

// listTopics names the first few topics, and counts the rest.
func listTopics(topics []string) string {
	var names []string
	for _, name := range topics {
		names = append(names, fmt.Sprintf("%.60q", name))
	}
	return plural.FirstNames(names, namedTopics)
}

// describeUnseen names the route's earlier topics on which nothing has arrived since the swap, or returns "".
func (x *watchedRoute) describeUnseen() string {
	unseen := x.tally.Unseen()
	if len(unseen) == 0 {
		return ""
	}
	return fmt.Sprintf("route %s: %d of %d topics are untested, because they have had no message since the change: %s",
		x.is.ID, len(unseen), len(x.topics), listTopics(unseen))
}

// describeSlow replaces describeUnseen if the change has moved the route to another member. That one does
// not know the earlier topics, and this one does not see what arrives.
func (x *watchedRoute) describeSlow(watched time.Duration) string {
	var slow []string
	for _, name := range x.topics {
		if x.intervals[name] > watched {
			slow = append(slow, name)
		}
	}
	if len(slow) == 0 {
		return ""
	}
	return fmt.Sprintf("route %s: %d of %d topics may be untested, because their messages are over %s apart: %s",
		x.is.ID, len(slow), len(x.topics), watched.Truncate(time.Second), listTopics(slow))
}

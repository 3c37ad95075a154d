package alert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// Problem is a problem in an event.
type Problem = rollout.EventProblem

// Limits on an event. More problems than maxListed are split between events.
const (
	maxListed = 1000
	maxInText = 5
)

// eventsOf returns the events for one batch.
func eventsOf(now time.Time, started, finished []Problem) (events []rollout.RolloutEvent) {
	add := func(kind, verb string, all []Problem, line func(Problem) string) {
		slices.SortStableFunc(all, func(a, b Problem) int { return cmp.Compare(a.Zone, b.Zone) })
		for part := range slices.Chunk(all, maxListed) {
			e := rollout.RolloutEvent{ID: model.NewID(), Type: kind, Timestamp: now}
			e.Data.ReasonCode, e.Data.Reason = part[0].Code, describe(verb, part, line)
			events = append(events, rollout.EventDocument{RolloutEvent: e, EventDetails: rollout.EventDetails{Problems: part}}.Event())
		}
	}
	add("problem.started", "started", started, func(p Problem) string { return p.Summary + "\nFix: " + p.Fix })
	add("problem.ended", "ended", finished, func(p Problem) string { return p.Summary })
	return events
}

func describe(verb string, all []Problem, line func(Problem) string) string {
	if len(all) == 1 {
		return "Problem " + verb + ": " + line(all[0])
	}
	lines := []string{fmt.Sprintf("%d problems %s:", len(all), verb)}
	for _, p := range all[:min(len(all), maxInText)] {
		lines = append(lines, "• "+line(p))
	}
	if more := len(all) - maxInText; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more; gdn status lists what needs attention", more))
	}
	return strings.Join(lines, "\n")
}

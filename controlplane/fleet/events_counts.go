package fleet

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/zone"
)

// CountHistory keeps request counts for a day.
type CountHistory interface {
	// Fold sums a zone's minutes before end into the first minute of their step of TrafficDay. Each sum
	// has the given limit; see events.Sum. Calls can overlap.
	Fold(ctx context.Context, end int64, limit int) error
	// Each visits a zone's stored counts from a minute on, newest first.
	Each(ctx context.Context, id zone.ID, from int64, visit func(minute int64, c events.Counts)) error
}

// expire deletes data that is older than a day, and folds the counts that are older than an hour.
func (s *Events) expire(ctx context.Context) error {
	if err := s.store.Expire(ctx, s.clock.DatabaseNow().Add(-events.Retention), TrafficDay.First(s.minute())); err != nil {
		return err
	}
	return s.history.Fold(ctx, TrafficDay.StepOf(s.firstMinute()), events.MaxZoneCounts)
}

// Breakdown returns a zone's requests of the last hour or day by host, status, rule and path group. If
// host is not empty, it returns only that host's, and also their course. It requires the viewer role.
func (s *Events) Breakdown(ctx context.Context, p model.Principal, ref, periodName, host string) (out events.Breakdown, _ error) {
	id, rules, err := s.savedRules(ctx, p, ref)
	if err != nil {
		return out, err
	}
	period, ok := map[string]TrafficPeriod{"hour": TrafficHour, "day": TrafficDay}[periodName]
	if !ok {
		return out, model.Malformed("", "period", "malformed", "period must be hour or day, got %.40q", periodName)
	}
	first := period.First(s.minute())
	out.Start = time.Unix(first*60, 0).UTC()
	if host != "" {
		host = strings.ToLower(host)
		out.StepSeconds, out.Steps = int(period.StepMinutes*60), make([]TrafficSummary, period.Steps)
	}
	var sum events.Counts
	hosts := map[string]bool{}
	err = s.history.Each(ctx, id, first, func(minute int64, c events.Counts) {
		for _, r := range c.Requests {
			hosts[r.Host] = true
		}
		if host != "" {
			c = events.OfHost(c, host)
			step := min((minute-first)/period.StepMinutes, period.Steps-1) // another minute may have begun
			out.Steps[step].Add(events.SummaryOf(c))
		}
		sum = events.Sum(sum, c, 2*events.MaxZoneCounts)
	})
	delete(hosts, "")
	out.Hosts = slices.Sorted(maps.Keys(hosts))
	out.Requests, out.Bytes, out.Writes, out.Failures = sum.Requests, sum.Bytes, sum.Writes, sum.Failures
	out.Paths = events.RankPaths(sum.Paths)
	for _, r := range rules {
		if n := sum.Matches[r.Ref.Key]; n > 0 {
			out.Rules = append(out.Rules, events.RuleMatches{Rule: r.Ref, Matches: n})
		}
	}
	return out, err
}

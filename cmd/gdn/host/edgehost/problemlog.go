package edgehost

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// The limits of log lines about problems in a minute, for the node and for one zone.
const (
	maxProblemLines = 200
	maxZoneLines    = 10
)

// problemLog logs the beginning and end of problems at a limited rate.
type problemLog struct {
	logger *slog.Logger
	view   func() *edge.View
	owners *fair.Owners
	since  time.Time
	lines  map[string]int // by zone ID, since that time
	total  *fair.Budget
}

// compare logs the differences between two reports. before may be nil. Problems in now that have no
// start time get the one from before, or else the current time.
func (l *problemLog) compare(now, before *problem.Report) {
	type key struct {
		zone   string
		object problem.Object
		code   problem.Code
	}
	ended := map[key]time.Time{}
	if before != nil {
		for id, s := range before.Zones {
			for _, p := range s.Problems {
				ended[key{id, p.Object, p.Code}] = p.Since
			}
		}
	}
	for id, s := range now.Zones {
		for i := range s.Problems {
			p := &s.Problems[i]
			k := key{id, p.Object, p.Code}
			since, known := ended[k]
			if delete(ended, k); !known {
				since = now.At.UTC().Truncate(time.Second)
				l.write(slog.LevelWarn, "a published object does not work", id, p.Object, p.Code, "cause", p.Cause, "error", p.Detail, "hint", p.Code.Fix())
			}
			if p.Since.IsZero() {
				p.Since = since
			}
		}
	}
	for k := range ended {
		l.write(slog.LevelInfo, "a problem has ended", k.zone, k.object, k.code)
	}
	l.compareLimits(now.Limits, cmp.Or(before, new(problem.Report)).Limits)
}

// compareLimits needs no rate limit, because a reached limit changes only a few times a minute.
func (l *problemLog) compareLimits(now, before []problem.Reached) {
	const code = problem.LimitReached
	for _, r := range now {
		if !slices.Contains(before, r) {
			l.logger.Warn("this node is full", "limit", string(r.Limit), "code", string(code), "cause", r.Predicate(), "hint", code.Fix())
		}
	}
	for _, was := range before {
		if !slices.ContainsFunc(now, func(r problem.Reached) bool { return r.Limit == was.Limit }) {
			l.logger.Info("a problem has ended", "limit", string(was.Limit), "code", string(code))
		}
	}
}

func (l *problemLog) write(level slog.Level, message, zoneID string, o problem.Object, code problem.Code, attrs ...any) {
	if time.Since(l.since) >= time.Minute {
		l.since, l.lines, l.total = time.Now(), map[string]int{}, &fair.Budget{Limit: maxProblemLines}
	}
	if l.lines[zoneID] == maxZoneLines || !l.total.Take(l.owners.Of(zone.ID(zoneID)), 1) {
		return
	}
	l.lines[zoneID]++
	name := zoneID
	if v := l.view(); v != nil {
		if z := v.Snapshot().Zone(zone.ID(zoneID)); z != nil {
			name = z.Name.String()
		}
	}
	l.logger.Log(context.Background(), level, message, append([]any{"zone", name, "object", o.String(), "code", string(code)}, attrs...)...)
}

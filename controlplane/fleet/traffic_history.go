package fleet

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	daySteps  = 96
	weekSteps = 84
	// settleMinutes is how long other control planes may still write a minute that has ended.
	settleMinutes = 3
	// foldTimeout is shorter than a minute, after which Traffic drops the reports that it has not stored.
	foldTimeout = 30 * time.Second
)

// TrafficPeriod is a length of history, divided into steps that begin at multiples of their length.
type TrafficPeriod struct {
	StepMinutes, Steps int64
}

// The periods. The steps of each are a multiple of those of the previous one.
var (
	TrafficHour = TrafficPeriod{1, trafficMinutes}
	TrafficDay  = TrafficPeriod{15, daySteps}
	TrafficWeek = TrafficPeriod{120, weekSteps}
)

// StepOf returns the first minute of the step that contains a minute of Unix time.
func (p TrafficPeriod) StepOf(minute int64) int64 { return minute - minute%p.StepMinutes }

// First returns the first minute of the period whose last step contains now.
func (p TrafficPeriod) First(now int64) int64 { return p.StepOf(now) - (p.Steps-1)*p.StepMinutes }

// TrafficHistoryStore sums the stored minutes of traffic into the steps of a day and a week.
type TrafficHistoryStore interface {
	// Fold adds each minute before end to its steps, unless an earlier call did, and deletes the steps
	// that have left their period. end must begin a step of TrafficDay. Calls can overlap.
	Fold(ctx context.Context, end int64) error
	// History returns the traffic of a zone, or of all zones of ws if id is empty, from the minute first.
	// It includes the minutes that are not folded yet. The keys are the first minutes of the steps.
	History(ctx context.Context, ws string, id zone.ID, period TrafficPeriod, first int64) (map[int64]TrafficSummary, error)
}

// TrafficHistory is the traffic of a period. Its last step is incomplete.
type TrafficHistory struct {
	Start     time.Time
	Step      time.Duration
	Steps     []TrafficSummary
	Rollbacks []evidence.TrafficMarker // empty for a workspace
}

// fold moves the minutes that have settled into the history. It must run before a flush, which after a
// long stop would delete them.
func (t *Traffic) fold(ctx context.Context, now int64) {
	end := TrafficDay.StepOf(now - settleMinutes)
	if end == t.folded {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, foldTimeout)
	defer cancel()
	// A failure is retried with the next step, because the minutes are stored for several steps.
	t.folded = end
	if err := t.history.Fold(ctx, end); err != nil && !errors.Is(err, context.Canceled) {
		t.log.Warn("could not add traffic to its history", "error", err)
	}
}

// History returns the traffic of a zone, or of the whole workspace if ref is empty, in the last hour,
// day or week. It requires the viewer role.
func (t *Traffic) History(ctx context.Context, p model.Principal, ref, periodName string) (out TrafficHistory, err error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return out, err
	}
	var z model.ZoneRow
	if ref != "" {
		if z, err = t.resolver.ZoneFor(ctx, p, model.RoleViewer, ref); err != nil {
			return out, err
		}
	}
	period, ok := map[string]TrafficPeriod{"hour": TrafficHour, "day": TrafficDay, "week": TrafficWeek}[periodName]
	if !ok {
		return out, model.Malformed("", "period", "malformed", "period must be hour, day or week, got %.40q", periodName)
	}
	first := period.First(t.minute())
	stored, err := t.history.History(ctx, p.Workspace, z.ID, period, first)
	if err != nil {
		return out, err
	}
	out = TrafficHistory{Start: time.Unix(first*60, 0).UTC(), Step: time.Duration(period.StepMinutes) * time.Minute}
	for i := range period.Steps {
		out.Steps = append(out.Steps, stored[first+i*period.StepMinutes])
	}
	if ref != "" {
		out.Rollbacks, err = t.rollbacks(ctx, z.ID, out.Start)
	}
	return out, err
}

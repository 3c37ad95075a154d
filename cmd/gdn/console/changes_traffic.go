package console

import (
	"cmp"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

const (
	// comparedZones limits the zones whose traffic the page of a change shows.
	comparedZones = 3
	// reportDelay is how long a node can take to report a request.
	reportDelay = 10 * time.Second
)

// A changeTraffic holds the traffic of a zone or host around a change.
type changeTraffic struct {
	subject, url string
	step         string // as in "minute"
	phases       []phase
}

// A phase is the sum of consecutive steps.
type phase struct {
	name     string
	from, to time.Time
	client.TrafficSummary
}

// compareTraffic returns the traffic before and after an entry. It leaves out what it cannot read, because
// that must not keep anyone from an undo.
func (r *request) compareTraffic(e *client.TimelineEntry) (all []changeTraffic) {
	from := servedFrom(e)
	if from.IsZero() || e.DNSOnly {
		return nil
	}
	api, host := r.api, ""
	if r.can(operator) && e.Change != nil && e.Change.Workspace != "" {
		api = api.ViewWorkspace(e.Change.Workspace)
	} else if owners := r.filteredZoneOwners(); len(owners) == 1 {
		api = api.ViewWorkspace(owners[0])
	}
	if len(e.Hosts) == 1 {
		host = e.Hosts[0]
	}
	period, width := periodAround(from)
	for _, name := range first(r.entryZones(e), comparedZones) {
		v, err := readTraffic(r.ctx, api, period, name, host)
		if err != nil || from.Before(v.history.Start) || totalOf(v.history).Requests() == 0 {
			continue
		}
		all = append(all, changeTraffic{
			subject: cmp.Or(v.host, name), url: zoneURL(name, "/traffic", "period", period.name, "host", v.host),
			step: period.step, phases: phasesOf(v.history, from, servedUntil(e), width),
		})
	}
	return all
}

// periodAround returns the finest period that has the time before a moment, and the steps of a phase.
func periodAround(at time.Time) (_ trafficPeriod, width int) {
	switch age := time.Since(at); {
	case age < 50*time.Minute:
		return trafficPeriods[0], 10
	case age < 23*time.Hour:
		return trafficPeriods[1], 2
	}
	return trafficPeriods[2], 2
}

// servedUntil returns when an entry was undone, or the zero time.
func servedUntil(e *client.TimelineEntry) time.Time {
	switch {
	case e.UndoneBy != nil:
		return e.UndoneBy.At
	case e.State == client.ChangeReverted && e.Change != nil:
		return e.Change.UpdatedAt
	}
	return time.Time{}
}

// phasesOf sums up to width steps before a change, with it, and after its undo. until may be zero.
//
// A step that has the change for only some of its time counts for the change. If that is live from
// 10:00:40 to 10:01:20, it gets the minutes 10:00 and 10:01, and the other phases have none of its errors.
func phasesOf(t *client.TrafficHistory, from, until time.Time, width int) (phases []phase) {
	stepOf := func(at time.Time) int { return int(at.Sub(t.Start).Seconds()) / t.StepSeconds }
	add := func(name string, start, end int) {
		start, end = max(start, 0), min(end, len(t.Steps))
		if start < end {
			sum := totalOf(&client.TrafficHistory{Steps: t.Steps[start:end]})
			phases = append(phases, phase{name, stepStart(t, start), stepStart(t, end), sum})
		}
	}
	changed, undone := stepOf(from), len(t.Steps)
	if !until.IsZero() {
		undone = stepOf(until.Add(reportDelay)) + 1
	}
	add("Before", changed-width, changed)
	add("After", changed, min(changed+width, undone))
	add("After the undo", undone, undone+width)
	return phases
}

func latencyText(s client.TrafficSummary, quantile float64) string {
	ms := milliseconds(s, quantile)
	return pick(ms > 0, fmt.Sprint(ms, " ms"), "–")
}

package console

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/protocol/events"
)

// timeChart is a chart of stacked bars, one for each minute.
type timeChart struct {
	title, unit string
	series      []series
	// values returns the height of each series in a minute.
	values func(client.TrafficSummary) []float64
	// overlaid draws each series from zero, in front of the previous one.
	overlaid bool
}

type series struct {
	name string
	tone tone
}

func floats(counts ...uint64) (all []float64) {
	for _, n := range counts {
		all = append(all, float64(n))
	}
	return all
}

func milliseconds(s client.TrafficSummary, quantile float64) float64 {
	return math.Round(s.Quantile(quantile).Seconds()*1e4) / 10
}

func trafficCharts() []timeChart {
	return []timeChart{
		{
			title: "Requests by status", unit: "Per minute",
			series: []series{{"2xx", good}, {"3xx", active}, {"4xx", warning}, {"5xx", bad}, {"Other", neutral}},
			values: func(s client.TrafficSummary) []float64 {
				return floats(append(s.Status[2:], s.Status[0]+s.Status[1])...)
			},
		},
		{
			title: "Latency", unit: "Milliseconds, estimated", series: []series{{"95th percentile", neutral}, {"Median", active}}, overlaid: true,
			values: func(s client.TrafficSummary) []float64 { return []float64{milliseconds(s, 0.95), milliseconds(s, 0.5)} },
		},
		{
			title: "Cache", unit: "Requests per minute", series: []series{{"Hits", good}, {"Other", neutral}},
			values: func(s client.TrafficSummary) []float64 {
				return floats(s.CacheHits, s.Requests()-min(s.CacheHits, s.Requests()))
			},
		},
		{
			title: "DNS queries", unit: "Per minute", series: []series{{"Queries", active}},
			values: func(s client.TrafficSummary) []float64 { return floats(s.Queries) },
		},
	}
}

// chartBar is one minute of a chart.
type chartBar struct {
	caption  string
	segments []chartSegment
}

type chartSegment struct {
	tone        tone
	top, height float64
}

// layout returns the bars and a round, even value for the top of the axis.
func (c timeChart) layout(t *client.ZoneTraffic) (bars []chartBar, limit float64) {
	limit = 2
	for i, minute := range t.Minutes {
		bar, top := chartBar{caption: clock(t, i) + " UTC"}, 0.0
		for j, v := range c.values(minute) {
			if top = pick(c.overlaid, v, top+v); v > 0 {
				bar.segments = append(bar.segments, chartSegment{c.series[j].tone, top, v})
				bar.caption += "\n" + c.series[j].name + ": " + strconv.FormatFloat(v, 'f', -1, 64)
			}
			limit = max(limit, top)
		}
		bars = append(bars, bar)
	}
	step := 2 * math.Pow10(int(math.Log10(limit/2)))
	return bars, math.Ceil(limit/step) * step
}

func clock(t *client.ZoneTraffic, minute int) string {
	return t.Start.Add(time.Duration(minute) * time.Minute).Format("15:04")
}

// length formats a fraction as an SVG length. The content policy forbids style attributes.
func length(fraction float64) string { return fmt.Sprintf("%.2f%%", 100*fraction) }

func axisLabel(v float64) string {
	i := min(int(math.Log10(max(v, 1)))/3, 3)
	return fmt.Sprintf("%.3g%s", v/math.Pow10(3*i), []string{"", "k", "M", "G"}[i])
}

func showTraffic(r *request) error {
	t, trafficErr := r.api.Traffic(r.ctx, r.zone)
	counts, countsErr := requestCounts(r)
	versions, err := r.api.ZoneHistory(r.ctx, r.zone, false, client.PageOptions{})
	if err := cmp.Or(trafficErr, countsErr, err); err != nil {
		return err
	}
	var total client.TrafficSummary
	for _, minute := range t.Minutes {
		total.Add(minute)
	}
	return r.page("Traffic", trafficPage(r, t, total, counts, markers(t, versions.Items)))
}

// marker is a change of the zone on a chart.
type marker struct {
	at             time.Time
	label, caption string
}

// markers returns the changes within the hour, newest first. It includes unconfirmed versions,
// because a reverted trial explains a spike of errors.
func markers(t *client.ZoneTraffic, versions []client.ZoneVersion) (all []marker) {
	for _, v := range versions {
		if !v.CreatedAt.Before(t.Start) {
			all = append(all, marker{v.CreatedAt, fmt.Sprint("v", v.Version), fmt.Sprint("Version ", v.Version, pick(v.Activated, "", " (not confirmed)"))})
		}
	}
	for _, back := range t.Rollbacks {
		all = append(all, marker{back.At, fmt.Sprint("←v", back.Version), fmt.Sprint("Rollback to version ", back.Version)})
	}
	slices.SortStableFunc(all, func(a, b marker) int { return b.at.Compare(a.at) })
	return all
}

// share counts the requests of one host or status.
type share[K cmp.Ordered] struct {
	key      K
	requests uint64
	byClass  [10]uint64
}

// splitBy groups the counts by key, largest group first.
func splitBy[K cmp.Ordered](counts []events.RequestCount, key func(events.RequestCount) K) (all []share[K], total uint64) {
	groups := map[K]share[K]{}
	for _, c := range counts {
		s := groups[key(c)]
		s.key, s.requests, total = key(c), s.requests+c.Count, total+c.Count
		s.byClass[c.Status/100] += c.Count
		groups[s.key] = s
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b share[K]) int {
		return cmp.Or(cmp.Compare(b.requests, a.requests), cmp.Compare(a.key, b.key))
	}), total
}

func statusName(status int) string {
	switch status {
	case 0:
		return "Other"
	case 499:
		return "499 Client left"
	}
	return fmt.Sprint(status, " ", http.StatusText(status))
}

package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/events"
)

// timeChart is a chart of stacked bars, one for each step of a period.
type timeChart struct {
	title, unit string
	series      []series
	// values returns the height of each series in a step.
	values func(client.TrafficSummary) []float64
	// overlaid draws each series from zero, in front of the previous one.
	overlaid bool
	dns      bool // it shows queries, which are not counted by host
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
	// Nodes of an earlier release report a host's requests without their latency.
	s.Status = [6]uint64{}
	for _, n := range s.Latency {
		s.Status[0] += n
	}
	return math.Round(s.Quantile(quantile).Seconds()*1e4) / 10
}

// trafficCharts returns the charts for steps of a length, such as "minute".
func trafficCharts(step string) []timeChart {
	return []timeChart{
		{
			title: "Requests by status", unit: "Per " + step,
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
			title: "Cache", unit: "Requests per " + step, series: []series{{"Hits", good}, {"Other", neutral}},
			values: func(s client.TrafficSummary) []float64 {
				return floats(s.CacheHits, s.Requests()-min(s.CacheHits, s.Requests()))
			},
		},
		{
			title: "DNS queries", unit: "Per " + step, series: []series{{"Queries", active}}, dns: true,
			values: func(s client.TrafficSummary) []float64 { return floats(s.Queries) },
		},
	}
}

// chartBar is one step of a chart.
type chartBar struct {
	caption  string
	segments []chartSegment
}

type chartSegment struct {
	tone        tone
	top, height float64
}

// layout returns the bars and a round, even value for the top of the axis.
func (c timeChart) layout(t *client.TrafficHistory, in *time.Location) (bars []chartBar, limit float64) {
	limit = 2
	for i, step := range t.Steps {
		bar, top := chartBar{caption: stepStart(t, i).In(in).Format("Mon 2 Jan 15:04 MST")}, 0.0
		for j, v := range c.values(step) {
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

func stepStart(t *client.TrafficHistory, i int) time.Time {
	return t.Start.Add(time.Duration(i*t.StepSeconds) * time.Second)
}

// position returns how far into the period a moment is, between 0 and 1.
func position(t *client.TrafficHistory, at time.Time) float64 {
	return min(at.Sub(t.Start).Seconds()/float64(len(t.Steps)*t.StepSeconds), 1)
}

// trafficPeriod is a choice of the Traffic page.
type trafficPeriod struct {
	name, step string
	// The time axis has a label in this format at each multiple of tick.
	tick   time.Duration
	format string
}

var trafficPeriods = []trafficPeriod{
	{"hour", "minute", 15 * time.Minute, "15:04"},
	{"day", "15 minutes", 6 * time.Hour, "15:04"},
	{"week", "2 hours", 24 * time.Hour, "Mon"},
}

// ticks returns the labelled moments of the time axis, which are round in the given time zone.
func (p trafficPeriod) ticks(t *client.TrafficHistory, in *time.Location) (all []time.Time) {
	year, month, day := t.Start.In(in).Date()
	end := stepStart(t, len(t.Steps))
	for at := time.Date(year, month, day, 0, 0, 0, 0, in); at.Before(end); at = at.Add(p.tick) {
		if !at.Before(t.Start) {
			all = append(all, at)
		}
	}
	return all
}

func totalOf(t *client.TrafficHistory) (total client.TrafficSummary) {
	for _, step := range t.Steps {
		total.Add(step)
	}
	return total
}

// length formats a fraction as an SVG length. The content policy forbids style attributes.
func length(fraction float64) string { return fmt.Sprintf("%.2f%%", 100*fraction) }

func axisLabel(v float64) string {
	i := min(int(math.Log10(max(v, 1)))/3, 3)
	return fmt.Sprintf("%.3g%s", v/math.Pow10(3*i), []string{"", "k", "M", "G"}[i])
}

// byteSize formats a size with three digits, as in "1.25 MB".
func byteSize(n uint64) string {
	size, units := float64(n), []string{"B", "kB", "MB", "GB", "TB", "PB"}
	for size >= 999.5 && len(units) > 1 {
		size, units = size/1000, units[1:]
	}
	return fmt.Sprintf("%.3g %s", size, units[0])
}

// hasCounts reports whether requests are stored by host and path for so long.
func (p trafficPeriod) hasCounts() bool { return p.name != "week" }

// trafficView is the traffic of a workspace, a zone or a host in one period.
type trafficView struct {
	period  trafficPeriod
	host    string
	history *client.TrafficHistory
	counts  *client.RequestCounts
	markers []marker
}

// readTraffic reads the traffic of a zone, or of the workspace if zoneName is empty. It ignores host if
// the period has no counts.
func readTraffic(ctx context.Context, api *client.Client, period trafficPeriod, zoneName, host string) (v trafficView, err error) {
	v = trafficView{period: period, counts: new(client.RequestCounts)}
	if zoneName != "" && period.hasCounts() {
		v.host = host
		if v.counts, err = api.RequestCountsOf(ctx, zoneName, period.name, host); err != nil {
			return v, err
		}
	}
	if v.host != "" {
		v.history = &client.TrafficHistory{Start: v.counts.Start, StepSeconds: v.counts.StepSeconds, Steps: v.counts.Steps}
		return v, nil
	}
	v.history, err = api.TrafficHistory(ctx, zoneName, period.name)
	return v, err
}

// hostChoices includes the selected host even if it had no requests.
func (v trafficView) hostChoices() []string {
	if v.host == "" || slices.Contains(v.counts.Hosts, v.host) {
		return v.counts.Hosts
	}
	return append([]string{v.host}, v.counts.Hosts...)
}

// showTraffic shows the traffic of the page's zone, or else of the workspace.
func showTraffic(r *request) error {
	chosen := slices.IndexFunc(trafficPeriods, func(p trafficPeriod) bool { return p.name == r.param("period") })
	v, err := readTraffic(r.ctx, r.api, trafficPeriods[max(chosen, 0)], r.zone, r.param("host"))
	if err != nil {
		return err
	}
	if r.zone == "" {
		return r.page("Traffic", heading("Traffic", "All zones of "+r.user.WorkspaceName+"."), trafficPage(r, v))
	}
	r.ctx = fleet.WithOneCensus(r.ctx) // for the changes and the header
	entries, err := r.api.Timeline(r.ctx, client.TimelineOptions{Zone: r.zone, Runs: true, PageOptions: client.PageOptions{Limit: pageSize}})
	if err != nil {
		return err
	}
	v.markers = r.markers(v, entries.Items)
	return r.page("Traffic", trafficPage(r, v))
}

// marker is a change of the zone on a chart.
type marker struct {
	at           time.Time
	label, title string // a short and a long name
	caption, url string
	dnsOnly      bool
}

// servedFrom returns when nodes were given an entry, or the zero time. A reverted trial counts, because
// it explains a spike of errors.
func servedFrom(e *client.TimelineEntry) time.Time {
	wasTried := e.State == client.ChangeOnTrial || e.State == client.ChangeReverted
	if e.Version == 0 || (!wasPublished(e) && !wasTried) {
		return time.Time{}
	}
	return cmp.Or(e.BuiltAt, e.At)
}

// markers returns the entries that can have affected the traffic in v, newest first.
func (r *request) markers(v trafficView, entries []client.TimelineEntry) (all []marker) {
	for _, e := range entries {
		ofOthers := e.DNSOnly || (len(e.Hosts) > 0 && !slices.Contains(e.Hosts, v.host))
		if servedFrom(&e).Before(v.history.Start) || (v.host != "" && ofOthers) {
			continue
		}
		all = append(all, marker{
			at: servedFrom(&e), label: fmt.Sprint(pick(e.Source == "rollback", "←v", "v"), e.Version),
			title:   fmt.Sprint(pick(e.Source == "rollback", "Rollback to version ", "Version "), e.Version, pick(wasPublished(&e), "", " (not confirmed)")),
			caption: excerpt(e.Summary), url: r.entryURL(&e, ""), dnsOnly: e.DNSOnly,
		})
	}
	slices.SortStableFunc(all, func(a, b marker) int { return b.at.Compare(a.at) })
	return all
}

// relevant leaves out the markers that cannot explain the chart.
func (c timeChart) relevant(all []marker) []marker {
	return slices.DeleteFunc(slices.Clone(all), func(m marker) bool { return m.dnsOnly && !c.dns })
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

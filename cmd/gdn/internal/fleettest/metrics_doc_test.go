package fleettest_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/fleettest/rig"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/edgehost"
	"github.com/guardyn-edge/guardyn/edge/perzone"
)

// metric is one as a process shows it, or as the page describes it.
type metric struct {
	kind   string
	labels string // in order, with a comma between
}

var (
	typeLine   = regexp.MustCompile(`(?m)^# TYPE (guardyn_\w+) (\w+)$`)
	sampleLine = regexp.MustCompile(`(?m)^(guardyn_\w+?)(?:\{(.*)\})? \S+$`)
	labelName  = regexp.MustCompile(`(\w+)="`)
	metricRow  = regexp.MustCompile("(?m)^\\| `(guardyn_\\w+)` \\| (\\w+) \\| (.*?) ?\\| (.+) \\|$")
	labelCode  = regexp.MustCompile("`(\\w+)`")
)

// shownMetrics parses the metrics page of a process.
func shownMetrics(text string) map[string]metric {
	kinds, labels := map[string]string{}, map[string][]string{}
	for _, m := range typeLine.FindAllStringSubmatch(text, -1) {
		kinds[m[1]] = m[2]
	}
	for _, m := range sampleLine.FindAllStringSubmatch(text, -1) {
		name := m[1]
		if kinds[name] == "" { // of a histogram
			name = strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(name, "_bucket"), "_sum"), "_count")
		}
		for _, l := range labelName.FindAllStringSubmatch(m[2], -1) {
			if l[1] != "le" && !slices.Contains(labels[name], l[1]) {
				labels[name] = append(labels[name], l[1])
			}
		}
	}
	out := map[string]metric{}
	for name, kind := range kinds {
		slices.Sort(labels[name])
		out[name] = metric{kind, strings.Join(labels[name], ",")}
	}
	return out
}

// documentedMetrics reads the rows of the page.
func documentedMetrics(t *testing.T) map[string]metric {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]metric{}
	for _, m := range metricRow.FindAllStringSubmatch(string(page), -1) {
		var labels []string
		for _, l := range labelCode.FindAllStringSubmatch(m[3], -1) {
			labels = append(labels, l[1])
		}
		slices.Sort(labels)
		if _, twice := out[m[1]]; twice {
			t.Errorf("%s has two rows", m[1])
		}
		out[m[1]] = metric{m[2], strings.Join(labels, ",")}
	}
	return out
}

// TestMetricsAreDocumented: the page has a row for each metric that a node and a control plane show, with its type and labels, and no
// row of which there is no metric.
func TestMetricsAreDocumented(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		f := startFleet(t, 3, tracingTo(collectorURL), rig.WithNodes(func(e *edgehost.EdgeConfig) {
			e.AccessLog, e.MetricsZones = filepath.Join(dir, "access.log"), perzone.Selection{All: true}
		}))
		startCollector(f)
		one := f.Origin("one")
		f.edit("1", one)
		f.Publish()
		f.serves("1", "one")
		f.reports(map[string]any{"cohort": true, "stale": false})
		f.edit("2", one)
		f.rollOut(withTrial(), barrier.Confirmed)
		if res, err := f.HTTP.Get(f.URL + "/nothing"); err != nil {
			t.Error(err)
		} else {
			_ = res.Body.Close()
		}
		shown := shownMetrics(f.Nodes[0].Admin("/metrics"))
		for name, m := range shownMetrics(f.Get(f.URL + "/metrics")) {
			if _, both := shown[name]; both {
				t.Errorf("node and control plane both show %s", name)
			}
			shown[name] = m
		}
		documented := documentedMetrics(t)
		for _, name := range slices.Sorted(maps.Keys(shown)) {
			if documented[name] != shown[name] {
				t.Errorf("%s: %+v is shown, the page says %+v", name, shown[name], documented[name])
			}
		}
		// What this fleet gives no occasion for; other tests have it.
		rare := []string{
			"guardyn_edge_http3_up", "guardyn_database_growth_bytes_per_day",
			"guardyn_certificate_expires_seconds", "guardyn_api_certificate_expires_seconds", "guardyn_edge_managed_certificate_expires_seconds",
			"guardyn_edge_config_refused", "guardyn_edge_tls_certificate_expires_seconds", "guardyn_rollbacks_total",
			"guardyn_edge_zone_function_calls_total", "guardyn_edge_zone_function_seconds_total", "guardyn_edge_zone_function_memory_peak_bytes",
		}
		for _, name := range slices.Sorted(maps.Keys(documented)) {
			if _, is := shown[name]; !is && !slices.Contains(rare, name) {
				t.Errorf("the page has %s, and nothing shows it", name)
			}
		}
	})
}

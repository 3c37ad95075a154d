package fleettest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/edge/perzone"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

var (
	typeLine   = regexp.MustCompile(`(?m)^# TYPE (guardyn_\w+) (\w+)$`)
	sampleLine = regexp.MustCompile(`(?m)^(guardyn_\w+?)(?:\{(.*)\})? \S+$`)
	labelName  = regexp.MustCompile(`(\w+)="`)
	helpLine   = regexp.MustCompile(`(?m)^# HELP (guardyn_\w+) (.*)$`)
)

// metricRows converts a scrape to the rows that the reference must have, by name.
func metricRows(text string) map[string]string {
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
	rows := map[string]string{}
	for _, m := range helpLine.FindAllStringSubmatch(text, -1) {
		name, help := m[1], m[2]
		slices.Sort(labels[name])
		rows[name] = fmt.Sprintf("| `%s` | %s | %s | %s |", name, kinds[name], strings.Join(labels[name], ", "), help)
	}
	return rows
}

// TestMetricsAreDocumented finds the metrics that tools/metricref misses or misreads in the source.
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
		shown := metricRows(f.Nodes[0].Admin("/metrics"))
		for name, row := range metricRows(f.Get(f.URL + "/metrics")) {
			if _, both := shown[name]; both {
				t.Errorf("node and control plane both show %s", name)
			}
			shown[name] = row
		}
		if shown["guardyn_edge_build_info"] == "" || shown["guardyn_build_info"] == "" {
			t.Fatalf("a scrape is missing from %v", shown)
		}
		page, err := os.ReadFile("../../docs/reference/metrics.md")
		f.Must(page, err)
		for _, row := range shown {
			if !strings.Contains(string(page), row) {
				t.Errorf("docs/reference/metrics.md lacks this row; run make docs:\n%s", row)
			}
		}
	})
}

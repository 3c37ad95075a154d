package fleettest_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/edge/perzone"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// Counts of single zones go on when the zone changes, and are there for zones that were named alone.
func TestMetricsOfZones(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name      string
		selection perzone.Selection
		want      []string // lines, those of buckets left out
	}{
		{"none", perzone.Selection{}, nil},
		{"all", perzone.Selection{All: true}, []string{
			`guardyn_edge_zone_dns_queries_total{rcode="NOERROR",zone="example.com"} 2`, `guardyn_edge_zone_http_request_duration_seconds_count{zone="example.com"} 2`,
			`guardyn_edge_zone_http_request_duration_seconds_count{zone="other"} 0`, `guardyn_edge_zone_http_requests_total{class="2xx",zone="example.com"} 2`,
		}},
		{"another", perzone.Selection{Names: []string{"example.org"}}, []string{
			`guardyn_edge_zone_dns_queries_total{rcode="NOERROR",zone="other"} 2`, `guardyn_edge_zone_http_request_duration_seconds_count{zone="example.org"} 0`,
			`guardyn_edge_zone_http_request_duration_seconds_count{zone="other"} 2`, `guardyn_edge_zone_http_requests_total{class="2xx",zone="other"} 2`,
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.MetricsZones = row.selection }))
				origin := f.Origin("page")
				for _, version := range []string{"1", "2"} {
					f.edit(version, origin)
					f.Publish()
					f.serves(version, "page") // one query and one request
				}
				synctest.Wait() // a request is counted after its response
				var got []string
				for line := range strings.Lines(f.Nodes[0].Admin("/metrics")) {
					if strings.HasPrefix(line, "guardyn_edge_zone_") && !strings.Contains(line, "_bucket{") && !strings.Contains(line, "_sum{") {
						got = append(got, strings.TrimSpace(line))
					}
				}
				if slices.Sort(got); !slices.Equal(got, row.want) {
					t.Errorf("got %q, want %q", got, row.want)
				}
			})
		})
	}
}

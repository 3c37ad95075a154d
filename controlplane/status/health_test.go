package status

import (
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/site"
)

func TestHealthNeedsAnObservation(t *testing.T) {
	// minutes returns a change that sets the counts of consecutive minutes, by status.
	minutes := func(all ...map[int]uint64) func(*evidence) {
		counts := events.Minutes{}
		for i, byStatus := range all {
			for status, n := range byStatus {
				counts[int64(i)] = append(counts[int64(i)], events.RequestCount{Host: "www", Status: status, Count: n})
			}
		}
		return func(e *evidence) { e.requests = latestResponses(counts) }
	}
	type statuses = map[int]uint64
	for _, c := range []struct {
		name   string
		change func(*evidence)
		want   string
	}{
		{"rare errors", minutes(statuses{200: 10, 500: 1}), Serving},
		{"frequent errors", minutes(statuses{200: 9, 500: 1}), Unknown},
		{"no request", minutes(), Unknown},
		{"only redirects", minutes(statuses{308: 9}), Unknown},
		{"pages have gone missing", minutes(statuses{200: 9}, statuses{404: 9}), Unknown},
		{"one success among failures", minutes(statuses{200: 99}, statuses{200: 1, 404: 9}), Unknown},
		{"pages load without their scripts", minutes(statuses{200: 50, 404: 100}, statuses{200: 50, 404: 100}), Unknown},
		{"a scan", minutes(statuses{200: 50}, statuses{200: 50, 404: 200}), Serving},
		{"the files are back", minutes(statuses{200: 50, 404: 100}, statuses{200: 3}), Serving},
		{"requests for a password", minutes(statuses{200: 2, 401: 3}), Serving},
		{"errors have begun", minutes(statuses{200: 999}, statuses{503: 5}), Unknown},
		{"errors have ended", minutes(statuses{503: 999}, statuses{200: 1}, statuses{308: 1, 499: 1}), Serving},
		{"another host is down", func(e *evidence) { e.requests["app"] = responses{serverErrors: 5} }, Unknown},
		{"runtime problem", func(e *evidence) { e.failure = "www: origin: connection refused" }, Failing},
		{"failures since a change", func(e *evidence) { e.regressed = "www" }, Failing},
		{"exempt clients during maintenance", func(e *evidence) { e.maintenance = true }, Unknown},
		{"unpublished", func(e *evidence) { e.published = false }, Unknown},
		{"no node", func(e *evidence) { e.nodes = 0 }, Unknown},
		{"node of an earlier release", func(e *evidence) { e.unreported = 1 }, Unknown},
		{"DNS elsewhere", func(e *evidence) { e.dnsOnly = true }, Unknown},
		{"delegated DNS", func(e *evidence) { e.dnsOnly, e.delegated, e.requests = true, true, nil }, Serving},
	} {
		e := evidence{published: true, nodes: 1, requests: map[string]responses{"www": {succeeded: 1}}}
		c.change(&e)
		if got := e.health(); got.State != c.want {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}

func TestSiteGetsOnlyItsOwnFaults(t *testing.T) {
	ofZone := evidence{published: true, nodes: 1, regressed: "www", requests: map[string]responses{"www": {succeeded: 1}, "app": {succeeded: 1}}}
	var o Observations
	o.failingHosts = map[zone.ID][]string{"z": {"www"}}
	want := func(host, state string) {
		t.Helper()
		o.evidence = map[zone.ID]evidence{"z": ofZone}
		if got := o.siteEvidence("z", site.Saved{Host: host}).health(); got.State != state {
			t.Errorf("%s: got %v, want %s", host, got, state)
		}
	}
	want("www", Failing)
	want("app", Serving)
	o.Problems.ByZone = map[zone.ID]int{"z": 1} // one that names no host, such as a name server's
	want("app", Unknown)
}

package fleettest_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestBackendsAreComparedBeforeAnyVisit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		var visits, requests atomic.Int64
		serve := func(page string) string {
			return f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("X-Guardyn-Repeat") == "" {
					visits.Add(1)
				}
				requests.Add(1)
				fmt.Fprint(w, page)
			})
		}
		f.edit("1", serve(`<html><title>Shop</title><nav class="menu"><a href="/cart">Cart</a></nav>`))
		f.Publish()
		f.reports(map[string]any{"cohort": true, "stale": false})

		f.edit("2", serve("<html><title>Welcome</title><h1>The server is installed</h1>"))
		f.rejects([]string{"apply", "--safe"}, "an unrelated page", "--accept=")
		wantText(t, f.rollOut(withTrial(), barrier.Aborted).Reason, "an unrelated page")
		f.edit("2", rig.Refused)
		f.rejects([]string{"apply", "--safe"}, "origin a of pool default refuses connections")
		if visits.Load() > 0 || requests.Load() == 0 {
			t.Errorf("%d of %d requests were not marked", visits.Load(), requests.Load())
		}

		requests.Store(0)
		f.breakOrigin("2")
		elapse(time.Minute)
		if f.gdn(exitGood, "plan", "--impact"); requests.Load() > 0 {
			t.Errorf("%d requests with no_compare", requests.Load())
		}
	})
}

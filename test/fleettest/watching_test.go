package fleettest_test

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// watchedSite is a site with a webhook, which nobody changes.
type watchedSite struct {
	fleet
	events <-chan rollout.EventDocument
}

const watchedOrigin = "127.0.0.1:3999"

func saveWatchedSite(t *testing.T, nodes int) watchedSite {
	f := startFleet(t, nodes, rig.WithControl(func(c *controlhost.ControlConfig) {
		c.WebhookURL, c.WebhookSecret = "http://"+webhookAddress, webhookSecret
	}), rig.WithNodes(func(c *edgehost.EdgeConfig) { c.ServiceAddresses = []netip.Addr{netip.MustParseAddr("192.0.2.53")} }))
	f.gdn(exitGood, "site", "add", "www.example.com", "--origin", watchedOrigin, "--no-tls")
	return watchedSite{f, receiveEvents(t, f)}
}

// wantEvents checks the events about problems since the last call.
func (s watchedSite) wantEvents(want ...string) {
	s.t.Helper()
	var got []string
	for len(s.events) > 0 {
		if e := <-s.events; strings.HasPrefix(e.Type, "problem.") {
			got = append(got, e.Type+" "+e.Data.ReasonCode)
		}
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the webhook got %q, want %q", got, want)
	}
}

func TestNoRaceBrokenPageIsReportedWithoutAChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := saveWatchedSite(t, 1)
		var broken atomic.Bool
		s.Serve(watchedOrigin, func(w http.ResponseWriter, r *http.Request) {
			if broken.Load() && r.URL.Path == "/v1/orders" {
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
		s.Publish()
		shop := func(d time.Duration) {
			for i := range int(d / (3 * time.Second)) {
				s.crowd(6, "GET", homePage+"v1/items")
				s.visitFrom(i%5, s.Nodes[0], "GET", homePage+"v1/orders")
				elapse(3 * time.Second)
			}
		}
		shop(30 * time.Second)
		broken.Store(true)
		shop(time.Minute)
		s.prints([]string{"status"}, "health: failing", "GET www.example.com/v1: ", "have failed with 500")
		shop(time.Minute)
		s.wantEvents("problem.started requests_failing")
		broken.Store(false)
		shop(time.Minute)
		s.awaitProblems(s.API)
	})
}

func TestNoRaceRestartEndsNoProblem(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := saveWatchedSite(t, 1)
		s.Publish()
		s.visit(homePage, http.StatusBadGateway, s.Nodes...)
		elapse(2 * time.Minute)
		s.wantEvents("problem.started connection_refused")
		since := s.awaitProblems(s.API, "connection_refused on 1").Items[0].Since

		s.restartNodes()
		elapse(7 * time.Minute)
		s.wantEvents()
		if got := s.awaitProblems(s.API, "connection_refused on 1").Items[0].Since; !got.Equal(since) {
			t.Errorf("the problem began at %s, and after the restart at %s", since, got)
		}
		s.Serve(watchedOrigin, func(http.ResponseWriter, *http.Request) {})
		elapse(7 * time.Minute)
		s.wantEvents("problem.ended connection_refused")
	})
}

func TestRestoredProblemEndsWithItsOrigin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := saveWatchedSite(t, 1)
		s.Publish()
		s.visit(homePage, http.StatusBadGateway, s.Nodes...)
		s.restartNodes()
		s.awaitProblems(s.API, "connection_refused on 1")
		s.gdn(exitGood, "site", "set", "www.example.com", "--origin", s.Origin("page"))
		s.Publish()
		s.awaitProblems(s.API)
	})
}

func TestNoRaceDeclaredChecksRunOnASchedule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := saveWatchedSite(t, 4)
		var requests atomic.Int64
		var lost atomic.Bool
		s.Serve(watchedOrigin, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			if lost.Load() {
				w.WriteHeader(http.StatusNotFound)
			}
		})
		s.gdn(exitGood, "check", "add", rig.Zone, "cart", homePage+"cart", "200")
		s.rejects([]string{"settings", "set", rig.Zone, "check_interval=5s"}, "between 1m and 24h")
		for _, c := range []struct {
			settings string
			want     int64
		}{{"check_interval=2m", 3}, {"no_scheduled_checks=on", 0}, {"no_scheduled_checks=off check_interval=1m", 6}} {
			s.gdn(exitGood, append([]string{"settings", "set", rig.Zone}, strings.Fields(c.settings)...)...)
			s.Publish()
			elapse(5 * time.Second)
			requests.Store(0)
			elapse(2 * time.Minute)
			if got := requests.Load(); got != c.want {
				t.Errorf("with %s, the origin got %d requests in two minutes, want %d", c.settings, got, c.want)
			}
		}
		lost.Store(true)
		elapse(65 * time.Second)
		s.prints([]string{"status"}, "health: failing", "check cart", "returned 404")
		elapse(time.Minute)
		s.wantEvents("problem.started check_failed")
	})
}

func TestHidingAResponseHeaderNeedsNoTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := saveWatchedSite(t, 1)
		s.Serve(watchedOrigin, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Server", "nginx") })
		s.Publish()
		s.crowd(10, "GET", homePage)
		s.gdn(exitGood, "site", "set", "www.example.com", "--response-header", "Server:")
		began := time.Now()
		s.gdn(exitGood, "apply", "--safe")
		if took := time.Since(began); took >= 3*time.Second {
			t.Errorf("the change took %s, which is a trial's time", took)
		}
	})
}

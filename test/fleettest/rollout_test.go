package fleettest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestRolloutAbortsAtTheVoteDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := rig.NewFleet(t, 3)
		f.Edit("www A 192.0.2.1")
		f.Publish()
		f.Disconnect("edge-3")
		id := f.Propose("www A 192.0.2.2")
		time.Sleep(5*time.Minute - time.Second)
		f.WantState(id, barrier.Staging)
		time.Sleep(2 * time.Second)
		f.WantState(id, barrier.Aborted)
	})
}

// Three nodes apply changes together, without and with a trial, and revert one that fails.
func TestRollouts(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 3, database)
		wantMetrics := func(metrics string, lines ...string) {
			t.Helper()
			if err := hasLines(metrics, lines...); err != nil {
				t.Error(err)
			}
		}
		metrics := f.URL + "/metrics"
		one, two := f.Origin("one"), f.Origin("two")

		f.edit("1", one)
		f.Publish()
		f.serves("1", "one")
		f.reports(map[string]any{"cohort": true, "generation": 0, "state": "", "confirm_pending": false, "stale": false, "baseline_outcome": "skipped"})

		f.edit("2", one)
		ro := f.rollOut(withoutTrial(), barrier.Committed)
		if ro.Generation != 2 || ro.EpochSize != 3 {
			t.Fatalf("%+v", ro)
		}
		f.serves("2", "one")
		f.reports(map[string]any{
			"generation": 2, "version": 2, "state": "committed", "epoch": 3, "acked": true, "nacked": false, "applied": true,
			"confirm_pending": false, "terminal_generation": 0, "terminal_reason": "",
		})
		wantMetrics(f.Get(metrics), `guardyn_rollout_state{state="committed"} 1`, "guardyn_rollout_acks 3",
			"guardyn_rollout_epoch_size 3", `guardyn_rollout_resolved_total{outcome="committed",reason=""} 1`)

		f.edit("3", two)
		if ro = f.rollOut(withTrial(), barrier.Confirmed); ro.Generation != 3 {
			t.Fatalf("%+v", ro)
		}
		for _, m := range ro.Members {
			if want := "zones 1/1, hosts 1/1, pools 1/1"; !m.Converged || !strings.HasPrefix(m.Detail, want) {
				t.Errorf("%s converged %t: %q, want %q", m.Name, m.Converged, m.Detail, want)
			}
		}
		f.serves("3", "two")
		f.reports(map[string]any{"generation": 3, "state": "confirmed", "converged": true, "applied": true, "confirm_pending": false, "flaps": 0})
		wantMetrics(f.Get(metrics), `guardyn_rollout_resolved_total{outcome="confirmed",reason=""} 1`)

		// The origin refuses connections, so the probes of the host and the pool fail.
		f.breakOrigin("4")
		if ro = f.rollOut(window(3*soak, soak), barrier.Reverted); !strings.Contains(ro.Reason, "www.example.com") {
			t.Fatalf("%+v", ro)
		}
		f.serves("3", "two")
		f.reports(map[string]any{"generation": 4, "state": "reverted", "applied": true, "confirm_pending": false})
		wantMetrics(f.Get(metrics), `guardyn_rollout_state{state="reverted"} 1`, `guardyn_rollout_resolved_total{outcome="reverted",reason="failed"} 1`)
		for _, n := range f.Nodes {
			page := n.Admin("/metrics")
			wantMetrics(page, "guardyn_rollout_diverged 0", "guardyn_rollout_terminal 0", "guardyn_rollout_flaps_total 0")
			if !strings.Contains(page, "\nguardyn_rollout_observation_age_seconds ") {
				t.Errorf("%s does not report the age of its rollout state", n.Name)
			}
			if h := f.deepHealth(n); h.Rollout["observed_at"] == nil || h.Version != 3 {
				t.Errorf("%+v", h)
			}
		}

		// Direct publishing still works, and has its own generations.
		f.edit("5", one)
		f.Publish()
		f.serves("5", "one")
	})
}

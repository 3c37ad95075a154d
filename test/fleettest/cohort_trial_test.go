package fleettest_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/fleetsample"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestTrialIsLiveOnlyOnceConfirmed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startCohort(t)
		c.next()
		c.gdn(exitGood, "apply", "--coordinated", "--confirm-window", "1m", "--soak", "4s", "--accept-disruption", "--wait")
		r := c.ends(c.WantState(client.CurrentRollout, barrier.Confirmed), exitGood)
		if r.State != "confirmed" || len(r.Members) != 5 {
			t.Errorf("got %+v, want a rollout confirmed by five members", r)
		}
		for _, m := range r.Members {
			if m.ConvergedSince.IsZero() || r.DecidedAt.Sub(m.ConvergedSince) < 4*time.Second || m.Detail == "" {
				t.Errorf("%s converged at %s, and the decision was at %s: %s", m.Name, m.ConvergedSince, r.DecidedAt, m.Detail)
			}
		}
		c.settlesOn(1)
		together := 0
		for _, s := range c.observed() {
			lags := func(n fleetsample.Node) bool { return n.Generation != r.Generation || !n.Pending }
			if db := s.After; db.Generation < r.Generation && len(db.Rollouts) > 0 && db.Rollouts[0].OnTrial() && !slices.ContainsFunc(s.Nodes, lags) {
				together++
			}
		}
		if together < 10 {
			t.Errorf("only %d samples show every node on trial before the change was live", together)
		}
	})
}

// A change adds a pool that only the last node cannot reach. Every node tries it and reverts it.
func TestTrialRevertsIfOneNodeNeverConverges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		started := 0
		c := startCohort(t, rig.WithNodes(func(cfg *edgehost.EdgeConfig) {
			if started++; started == 5 {
				cfg.AllowedOrigins = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
			}
		}))
		far, err := c.Net.Host("127.0.0.2").Listen(":80")
		c.Must(far, err)
		c.next()
		c.putPool("one.test", "far", zone.Pool{Origins: []zone.Origin{{Name: "far", Address: far.Addr().String()}}})
		// Disconnect edge-5 after its vote, so that the others converge before it withdraws.
		c.Disconnect("edge-4")
		r := c.propose("--confirm-window", "30s", "--soak", "4s")
		c.awaitVotes(r, 4)
		c.Disconnect("edge-5")
		c.Reconnect("edge-4")
		c.awaitMembers(r, 4, "converged", func(m client.RolloutMember) bool { return m.Converged })
		c.Reconnect("edge-5")

		ended, n := c.ends(r, exitReverted), c.Node("edge-5")
		if !strings.Contains(ended.Reason, n.Name) && !strings.Contains(ended.Reason, n.ID) {
			t.Errorf("the reason does not name the node: %s", ended.Reason)
		}
		for _, m := range ended.Members {
			if (m.Name == n.Name) != m.ConvergedSince.IsZero() {
				t.Errorf("%s: converged since %s, %s", m.Name, m.ConvergedSince, m.Detail)
			}
		}
		c.settlesOn(0)
		c.wantServedBy(map[uint64]int{r.Generation: 5})
	})
}

// The origin fails the clients' requests, but not the probes of its front page.
func TestFailingRequestsRevertATrial(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCohort(t)
		c.next()
		r := c.propose("--confirm-window", "1m", "--soak", "20s", "--margin", "5%")
		c.AwaitGeneration(r.Generation, c.Nodes...)
		time.Sleep(time.Second)
		c.breaks.Store(true)
		ended := c.ends(r, exitReverted)
		c.wantReason(ended, "requests returned 5xx")
		if !ended.DecidedAt.Before(ended.ConfirmDeadline) {
			t.Errorf("reverted at %s, but the window ended at %s", ended.DecidedAt, ended.ConfirmDeadline)
		}
		c.settlesOn(0)
		c.between(func() {
			if f := ended.Evidence.Trial.Findings; len(f) == 0 || f[0].Trial.Failed == 0 || f[0].Trial.Failed > c.broken {
				t.Errorf("clients saw %d failures, but the findings are %+v", c.broken, f)
			}
		})
		c.wantServedBy(map[uint64]int{r.Generation: 5})
	})
}

// A node that misses the confirmation reverts when its own window ends. After it reconnects, it
// applies the change again and counts a flap.
func TestNodeIsDisconnectedThroughTheConfirmation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCohort(t)
		n := c.Node("edge-2")
		c.next()
		// A confirmation needs n's report from the end of its soak. Make edge-4 start its soak three
		// seconds later, which leaves time to disconnect n between that report and the confirmation.
		c.Disconnect(n.Name)
		r := c.propose("--confirm-window", "26s", "--soak", "10s")
		c.awaitVotes(r, 4)
		c.Disconnect("edge-4")
		c.Reconnect(n.Name)
		c.awaitMembers(r, 4, "converged", func(m client.RolloutMember) bool { return m.Converged })
		time.Sleep(3 * time.Second)
		c.Reconnect("edge-4")
		time.Sleep(7 * time.Second)
		c.awaitMembers(r, 4, "soaked", func(m client.RolloutMember) bool { return m.RenewedAt.Sub(m.ConvergedSince) >= 10*time.Second })
		c.WantState(r.ID, barrier.Committed)
		c.between(func() { c.away = n })
		c.Disconnect(n.Name)
		c.ends(r, exitGood)

		testwait.Eventually(t, n.Name+" to revert", func() error {
			if h := c.deepHealth(n); h.Rollout["taken_back"] != "guess" || h.Generation >= r.Generation {
				return fmt.Errorf("%+v", h)
			}
			return nil
		})
		c.wantMark(n, 0)
		c.Reconnect(n.Name)
		c.settlesOn(1)
		for _, other := range c.Nodes {
			want := "guardyn_rollout_flaps_total 0"
			if other == n {
				want = "guardyn_rollout_flaps_total 1"
			}
			if err := hasLines(other.Admin("/metrics"), want); err != nil {
				t.Errorf("%s: %v", other.Name, err)
			}
		}
	})
}

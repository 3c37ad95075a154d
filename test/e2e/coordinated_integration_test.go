//go:build integration

package e2e_test

import (
	"os"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/fleetsample"
)

// watch starts clients, each of which asks its node every pace, and the sampler.
func (c *cohortFleet) watch(pace time.Duration) {
	c.t.Helper()
	c.traffic = startTraffic(c.root, c, pace)
	c.sampler = startSampler(c.root, c)
}

// soak runs once, or over and over for the duration that GUARDYN_TEST_SOAK names, until something fails.
func soak(t *testing.T, run func()) {
	t.Helper()
	length := time.Duration(0)
	if soak := os.Getenv("GUARDYN_TEST_SOAK"); soak != "" {
		var err error
		if length, err = time.ParseDuration(soak); err != nil {
			t.Fatal(err)
		}
	}
	for end := time.Now().Add(length); ; {
		run()
		if t.Failed() || !time.Now().Before(end) {
			return
		}
	}
}

// scenario runs one with the fleet settled before and after it, and clients and a sampler all along.
func (c *cohortFleet) scenario(t *testing.T, name string, run func() (check func([]fleetsample.Sample))) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		c.t, c.f.t = t, t
		c.settled()
		answered := c.traffic.count()
		c.sampler.begin(t)
		defer c.sampler.stop()
		check := run()
		c.settled()
		samples := c.sampler.end(t)
		if check != nil {
			check(samples)
		}
		c.traffic.check(t, answered)
	})
}

// TestIntegrationTimedCoordinated kills and restarts processes during rollouts. It runs five nodes
// and two control planes on PostgreSQL, while clients query every node. GUARDYN_TEST_SOAK repeats
// it.
func TestIntegrationTimedCoordinated(t *testing.T) {
	t.Parallel()
	if _, err := older(); err != nil {
		t.Fatal(err)
	}
	c := newCohortFleet(t)
	c.watch(20 * time.Millisecond)
	soak(t, func() { c.scenarios(t) })
}

func (c *cohortFleet) scenarios(t *testing.T) {
	c.scenario(t, "restarted in the window", c.restarted)
	c.scenario(t, "control planes and database gone", c.gone)
	c.scenario(t, "killed before its vote", c.diesBeforeItsVote)
	c.scenario(t, "an older build", c.olderBuild)
	c.scenario(t, "a key that a node was not told of", c.newKey)
}

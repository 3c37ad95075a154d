//go:build integration

package e2e_test

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/fleetsample"
)

// allTried checks that every node served the generation, and in the end none does.
func (c *cohortFleet) allTried(generation uint64) func([]fleetsample.Sample) {
	return func(samples []fleetsample.Sample) {
		if got := fleetsample.Served(samples)[generation]; len(got) != len(c.members) {
			c.t.Errorf("generation %d was seen at %v", generation, got)
		}
		if got := fleetsample.Served(samples[len(samples)-1:])[generation]; got != nil {
			c.t.Errorf("generation %d is still served by %v", generation, got)
		}
	}
}

// restarted: a node dies on trial and comes back, by what was confirmed. The cohort goes back at once, long before the time is up.
func (c *cohortFleet) restarted() func([]fleetsample.Sample) {
	before := c.live
	c.next()
	r := c.propose("--confirm-window", "1m", "--soak", "30s")
	c.serve(r.Generation, c.members...)
	c.sampler.another()
	n := c.members[2]
	began := time.Now()
	n.restart(c)
	ended := c.ends(r.ID, exitReverted)
	if took := time.Since(began); took > 20*time.Second {
		c.t.Errorf("it was reverted %s after the restart", took)
	}
	if !strings.Contains(ended.Reason, "restart") || !strings.Contains(ended.Reason, n.name) && !strings.Contains(ended.Reason, n.id) {
		c.t.Errorf("the reason does not tell which node restarted: %s", ended.Reason)
	}
	c.settled()
	c.f.answers(strconv.Itoa(before))
	tried := c.allTried(r.Generation)
	return func(samples []fleetsample.Sample) {
		tried(samples)
		for i, s := range samples {
			for _, o := range s.Nodes {
				if o.Name == n.name && o.Downs == n.downs.Load() && o.Generation == r.Generation {
					c.t.Fatalf("sample %d: the new process serves the trial", i)
				}
			}
		}
	}
}

// gone: from the commit on no control plane and no database answers. Every node goes back by itself; when they are back all agree.
func (c *cohortFleet) gone() func([]fleetsample.Sample) {
	before := c.live
	c.next()
	flaps := c.flaps()
	r := c.propose("--confirm-window", "16s", "--soak", "8s")
	c.serve(r.Generation, c.members...)
	// One control plane dies; the other lives, and gets no answer from the database.
	c.data.cut()
	mend := sync.OnceFunc(c.data.mend)
	defer mend()
	c.planes[0].control.Kill()
	c.f.await("every node went back by guess", func() error {
		for _, n := range c.members {
			if h, err := n.health(http.DefaultClient); err != nil || h.Rollout.TakenBack != "guess" || h.Generation >= r.Generation {
				return fmt.Errorf("%s: %+v %w", n.name, h, err)
			}
		}
		return nil
	})
	if s := c.reaches(r, "committed"); time.Now().Before(s.Rollouts[0].Due.Add(-time.Second)) {
		c.t.Errorf("they went back before %s", s.Rollouts[0].Due)
	}
	c.f.answers(strconv.Itoa(before))
	c.planes[1].control.Kill()
	mend()
	for _, p := range c.planes {
		p.startControl()
	}
	c.ends(r.ID, exitReverted)
	c.settled()
	c.f.answers(strconv.Itoa(before))
	if now := c.flaps(); !slices.Equal(now, flaps) {
		c.t.Errorf("flaps: %v, %v before", now, flaps)
	}
	return c.allTried(r.Generation)
}

// flaps is what every node counts.
func (c *cohortFleet) flaps() (all []float64) {
	for _, n := range c.members {
		all = append(all, n.metric(c.t, "guardyn_rollout_flaps_total"))
	}
	return all
}

// resume continues a node that stop suspended.
func (n *cohortNode) resume(c *cohortFleet) {
	c.t.Helper()
	c.signal(n.process, syscall.SIGCONT)
	c.f.await(n.name+" responds again", func() error { return httpOK("http://" + n.admin + "/healthz") })
	n.up()
}

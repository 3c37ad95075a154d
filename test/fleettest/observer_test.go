package fleettest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/fleetsample"
	"github.com/guardyn-edge/guardyn/test/support/marks"
)

// observerPace is the time between two rounds of requests and samples.
const observerPace = 250 * time.Millisecond

// errBroken is a failure that the test asked the origin for.
var errBroken = errors.New(brokenPage)

// markQueries each read the mark that a node serves.
var markQueries = []func(*rig.Node) (string, error){
	func(n *rig.Node) (string, error) { return lookupMark(n, "one.test") },
	func(n *rig.Node) (string, error) { return lookupMark(n, "alias.one.test") },
	func(n *rig.Node) (string, error) {
		resp, body, err := n.Request(marks.PageURL)
		if err != nil {
			return "", err
		}
		if body == brokenPage+"\n" {
			return "", errBroken
		}
		return marks.OfPage(resp, body)
	},
}

func lookupMark(n *rig.Node, name string) (string, error) {
	answer, err := n.Lookup(name, dns.TypeTXT)
	if err != nil {
		return "", err
	}
	return marks.OfAnswer(answer)
}

// observer sends requests to every node, none of which may fail. It also samples the fleet, and
// checks the samples when the test ends.
type observer struct {
	// busy is full during a round. Unlike a mutex, it lets virtual time pass.
	busy    chan struct{}
	nodes   []*rig.Node
	away    *rig.Node // may lag behind decisions
	samples []fleetsample.Sample
	broken  uint64 // counts errBroken
}

func observe(c *cohort) *observer {
	o := &observer{busy: make(chan struct{}, 1), nodes: slices.Clone(c.Nodes)}
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(observerPace); ; {
			synctest.Wait()
			o.between(func() { o.round(c) })
			select {
			case <-tick:
			case <-c.t.Context().Done():
				return
			}
		}
	})
	c.t.Cleanup(func() {
		running.Wait()
		if found, _ := fleetsample.Check(o.samples); len(found) > 0 {
			c.t.Error(strings.Join(found[:min(len(found), 5)], "\n"))
		}
		if len(o.samples) < minSamples {
			c.t.Errorf("only %d samples were taken", len(o.samples))
		}
	})
	return o
}

const minSamples = 10

// round samples the fleet and then sends requests. The sample is consistent, because every other
// goroutine is blocked.
func (o *observer) round(c *cohort) {
	db, err := readDatabase(c)
	if err != nil {
		c.t.Errorf("sample the database: %v", err)
	}
	sample := fleetsample.Sample{Before: db, After: db}
	for _, n := range o.nodes {
		s := n.Status()
		sample.Nodes = append(sample.Nodes, fleetsample.Node{
			Name: n.Name, Generation: s.Generation, Version: s.Version, Away: n == o.away,
			TakenBack: s.Rollout.TakenBack, Pending: s.Rollout.ConfirmPending,
		})
	}
	o.samples = append(o.samples, sample)
	for _, n := range o.nodes {
		for _, query := range markQueries {
			if _, err := query(n); errors.Is(err, errBroken) {
				o.broken++
			} else if err != nil {
				c.t.Errorf("a request to %s failed: %v", n.Name, err)
			}
		}
	}
}

func readDatabase(c *cohort) (fleetsample.Database, error) {
	platform, err := c.Control.Store().Platform(context.Background())
	row, rowErr := c.store.Current(context.Background())
	db := fleetsample.Database{At: time.Now(), Generation: platform.Generation}
	if r := row.Rollout; r != nil {
		newest := fleetsample.Rollout{Generation: r.Generation, State: string(r.State), Window: r.Window.Milliseconds()}
		if !r.ConfirmDeadline.IsZero() {
			newest.Due = new(r.RevertDue())
		}
		db.Rollouts = append(db.Rollouts, newest)
	}
	if r := row.Previous; r != nil {
		db.Rollouts = append(db.Rollouts, fleetsample.Rollout{Generation: r.Generation, State: string(r.State)})
	}
	return db, errors.Join(err, rowErr)
}

// between runs f while no other round is running.
func (o *observer) between(f func()) {
	o.busy <- struct{}{}
	defer func() { <-o.busy }()
	f()
}

// observed lets the observer watch the fleet for a while longer, and returns all samples.
func (o *observer) observed() (samples []fleetsample.Sample) {
	time.Sleep(minSamples * observerPace)
	o.between(func() { samples = slices.Clone(o.samples) })
	return samples
}

// wantServedBy checks how many nodes ever served each of the generations.
func (c *cohort) wantServedBy(nodes map[uint64]int) {
	c.t.Helper()
	served := fleetsample.Served(c.observed())
	for generation, want := range nodes {
		if got := served[generation]; len(got) != want {
			c.t.Errorf("generation %d was served by %v, want %d nodes", generation, got, want)
		}
	}
}

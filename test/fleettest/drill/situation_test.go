package drill

import (
	"flag"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var situationNames = flag.String("drills.states", "neighbours,restart,idle", "with -drills, the states in which to publish each change")

// A situation is what happens between the first visitors and the change. The flag and the tables call
// it a state.
type situation string

const (
	withTraffic     situation = "traffic"    // the visitors go on
	amongNeighbours situation = "neighbours" // they go on, and other people keep working
	afterRestart    situation = "restart"    // they leave, and every node restarts
	afterIdle       situation = "idle"       // they leave for an hour
)

func selectedSituations(t *testing.T) (selected []situation) {
	switch {
	case *unguarded:
		return []situation{withTraffic}
	case !*allDrills:
		return []situation{withTraffic, amongNeighbours}
	}
	for name := range strings.SplitSeq(*situationNames, ",") {
		s := situation(name)
		if !slices.Contains([]situation{withTraffic, amongNeighbours, afterRestart, afterIdle}, s) {
			t.Fatalf("-drills.states must list traffic, neighbours, restart or idle, got %q", name)
		}
		selected = append(selected, s)
	}
	return selected
}

func (s situation) hasTraffic() bool { return s == withTraffic || s == amongNeighbours }

// floor returns the percentage of the harmful changes that must be stopped, even if bakes only warn.
// With traffic, replay alone stops 83%, so the floor also needs the trials.
func (s situation) floor() int {
	if s.hasTraffic() {
		return 88
	}
	return 70
}

// label returns a name that includes the situation, unless that is the usual one.
func (s situation) label(name string) string {
	if s == withTraffic {
		return name
	}
	return name + " (" + string(s) + ")"
}

// longestVisit is long enough for any visit in progress to end, even a long poll.
const longestVisit = time.Minute

// enter brings the fleet into a situation. Visitors who leave stay away until d.door opens.
func (d *drill) enter(s situation) {
	d.situation = s
	if s.hasTraffic() {
		return
	}
	d.door.close()
	time.Sleep(longestVisit)
	if s == afterIdle {
		time.Sleep(time.Hour)
	} else {
		d.restartNodes()
	}
	d.tally.take()
}

func (d *drill) restartNodes() {
	for _, n := range d.Nodes {
		n.Stop()
		n.Start()
		// The node has then connected to the control plane again.
		synctest.Wait()
	}
}

// A door delays new visits while it is closed. The zero value is open.
type door struct {
	mu     sync.Mutex
	opened chan struct{} // nil while the door is open
}

func (o *door) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.opened = make(chan struct{})
}

func (o *door) open() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.opened != nil {
		close(o.opened)
		o.opened = nil
	}
}

// pass waits until the door is open, and reports false if done is closed first.
func (o *door) pass(done <-chan struct{}) bool {
	o.mu.Lock()
	opened := o.opened
	o.mu.Unlock()
	if opened == nil {
		return true
	}
	select {
	case <-opened:
		return true
	case <-done:
		return false
	}
}

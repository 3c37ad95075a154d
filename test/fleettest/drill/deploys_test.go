package drill

import (
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// longestTrial is the time for which the manual lets a trial hold up the queue.
const longestTrial = 20 * time.Second

func TestDeploysAmongColleagues(t *testing.T) {
	for name, run := range map[string]func(*company){
		"pause beside ten moves":           pauseBesideTenMoves,
		"pause during the site's own move": pauseDuringOwnMove,
		"twelve pauses":                    pauseTwelveSites,
		"pause after faults":               pauseAfterFaults,
		"resuming a broken site":           resumeBrokenSite,
		"untried writes of two moves":      nameOwnUntriedWrites,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { run(newCompany(newDrill(t, threeNodes, withTraffic))) })
		})
	}
}

func pauseOf(label string) string { return "site set " + hostOf(label) + " --maintenance --now" }

// inBackground starts commands a moment apart. The result waits for them.
func (c *company) inBackground(commands ...string) (wait func() []job) {
	jobs := make([]job, len(commands))
	var running sync.WaitGroup
	for i, command := range commands {
		running.Go(func() { jobs[i] = c.do(command) })
		time.Sleep(10 * time.Millisecond)
	}
	c.t.Cleanup(running.Wait)
	return func() []job {
		running.Wait()
		return jobs
	}
}

func (c *company) wantPaused(label string, pause job) {
	if pause.exit != 0 || c.statusOf(urlOf(label)) != http.StatusServiceUnavailable {
		c.t.Errorf("%s is not paused:\n%s", label, pause.output)
	}
}

// pauseBesideTenMoves pauses a site while one move is on trial, and nine wait. One of those moves that site.
func pauseBesideTenMoves(c *company) {
	c.openForBusiness()
	var moves []string
	for i := range 10 {
		moves = append(moves, move(labelOf(10+i), c.start(office)))
	}
	first := c.inBackground(moves[0])
	c.awaitTrial()
	queued := c.inBackground(moves[1:]...)
	time.Sleep(time.Second)

	paused := labelOf(19)
	pause := c.do(pauseOf(paused))
	c.wantPaused(paused, pause)
	if pause.took > longestTrial || !pause.prints("✓ v3 is live") {
		c.t.Errorf("the pause took %s, want it in the version after the open trial", pause.took)
	}
	jobs := slices.Concat(first(), queued())
	for i, j := range jobs[:9] {
		if j.exit != 0 {
			c.t.Errorf("move %d ends with exit code %d", i, j.exit)
		}
	}
	if overtaken := jobs[9]; overtaken.exit == 0 || !overtaken.prints("gdn "+moves[9]) {
		c.t.Errorf("the move of the paused site should fail, and offer to repeat it:\n%s", overtaken.output)
	}
	c.wantPaused(paused, c.do(moves[9]))
}

func pauseDuringOwnMove(c *company) {
	c.openForBusiness("pay")
	next := c.start(office)
	moved := c.inBackground(move("pay", next))
	c.awaitTrial()
	c.wantPaused("pay", c.do(pauseOf("pay")))
	c.wantPromptTick(moved()[0])
	c.must("site set pay.example.com --maintenance=false --now")
	if !next.isServing() {
		c.t.Error("the pause has taken the move back")
	}
}

func pauseTwelveSites(c *company) {
	c.openForBusiness()
	c.inBackground(move("pay", c.start(office)))
	c.awaitTrial()
	var pauses []string
	for i := range 12 {
		pauses = append(pauses, pauseOf(labelOf(10+i)))
	}
	for i, j := range c.inBackground(pauses...)() {
		c.wantPaused(labelOf(10+i), j)
		if !j.prints("✓ v3 is live") {
			c.t.Errorf("pause %d is not in the version after the move", i)
		}
	}
}

// pauseAfterFaults stops the database, restarts the control plane and kills a node while a pause waits
// behind a move.
func pauseAfterFaults(c *company) {
	c.openForBusiness()
	c.must("change freeze -m drill")
	c.do(move("pay", c.start(office)) + " --timeout 1s")
	c.do(pauseOf("shop") + " --timeout 1s")
	open := c.openChanges()
	c.door.close()
	defer c.door.open()
	c.Must(nil, c.Control.Store().Close())
	if pause := c.do(pauseOf("blog")); pause.exit == 0 || c.statusOf(urlOf("blog")) != http.StatusOK {
		c.t.Error("a pause without a database should fail, and change nothing")
	}
	c.RestartControl()
	c.Nodes[2].Crash()
	time.Sleep(30 * time.Second)
	c.must("change resume")
	if pause := c.must("change wait " + open[0].ID); !pause.prints("v2 is live") {
		c.t.Error("the pause did not go first")
	}
	c.must("change wait " + open[1].ID)
}

func resumeBrokenSite(c *company) {
	c.openForBusiness("pay")
	c.visit("pay", 20)
	c.must(pauseOf("pay"))
	fails(c.servers["pay"])
	time.Sleep(10 * time.Second)
	if resumed := c.must("site set pay.example.com --maintenance=false --now"); !resumed.prints("its latest responses are errors") {
		c.t.Error("the result does not warn of the errors")
	}
}

func nameOwnUntriedWrites(c *company) {
	for _, label := range []string{"retired", "site20"} {
		c.repeat("uploader", 0, 3, time.Second, func(v *visit) { v.fetch(http.MethodPut, urlOf(label)+"/invoice/1", "") })
	}
	c.openForBusiness("pay")
	jobs := c.together(move("pay", c.start(office)), move("retired", c.start(office)))()
	if jobs[0].prints("PUT /invoice") || !jobs[1].prints("not yet requested: PUT /invoice\n") {
		c.t.Error("only the move of the site with uploads should name them")
	}
}

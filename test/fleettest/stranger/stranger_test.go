package stranger

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"golang.org/x/sync/errgroup"
)

const (
	sampleSeeds   = 20
	soakSeeds     = 500
	maxExtraSeeds = 100
	rounds        = 6
)

var (
	seedCount = flag.Uint64("stranger.seeds", 0, "the number of seeds (default a sample, or more with GUARDYN_TEST_SOAK)")
	firstSeed = flag.Uint64("stranger.first", 1, "the first seed")
	onlySeed  = flag.Uint64("stranger.seed", 0, "run only this seed, and log its steps")
)

func selectedSeeds() (first, count uint64) {
	switch {
	case *onlySeed != 0:
		return *onlySeed, 1
	case *seedCount != 0:
		return *firstSeed, *seedCount
	case os.Getenv("GUARDYN_TEST_SOAK") != "":
		return *firstSeed, soakSeeds
	}
	return *firstSeed, sampleSeeds
}

func TestStrangerGetsNoPrivatePage(t *testing.T) {
	// A fleet has a small heap and allocates quickly, so the default spends much time collecting.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	first, count := selectedSeeds()
	effects := map[string]int{}
	played := playSeeds(t, first, count, effects)
	if played < sampleSeeds {
		return // a few seeds need not have every kind of step
	}
	// The fleet's own timing varies between runs, so a rare kind can need a few more seeds.
	isMissing := func(name string) bool { return effects[name] == 0 }
	for extra := uint64(0); extra < maxExtraSeeds && slices.ContainsFunc(expectedEffects(), isMissing); extra++ {
		t.Logf("adding a seed for %q", expectedEffects()[slices.IndexFunc(expectedEffects(), isMissing)])
		playSeeds(t, first+count+extra, 1, effects)
	}
	for _, name := range expectedEffects() {
		t.Logf("%5d × %s", effects[name], name)
		if isMissing(name) {
			t.Errorf("%q never took effect", name)
		}
	}
}

// playSeeds runs seeds in parallel, and adds to effects. It returns how many ran to their end.
func playSeeds(t *testing.T, first, count uint64, effects map[string]int) (played int) {
	var mu sync.Mutex
	var seeds errgroup.Group
	seeds.SetLimit(runtime.GOMAXPROCS(0))
	for seed := first; seed < first+count; seed++ {
		simulated := func(t *testing.T) {
			found := play(t, seed)
			mu.Lock()
			defer mu.Unlock()
			played++
			for name, n := range found {
				effects[name] += n
			}
		}
		seeds.Go(func() error {
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { synctest.Test(t, simulated) })
			return nil
		})
	}
	_ = seeds.Wait() // failures are reported through t
	return played
}

// play runs a seed, and returns how often each kind of step took effect.
func play(t *testing.T, seed uint64) map[string]int {
	w := newWorld(t, seed)
	defer func() {
		if t.Failed() {
			w.nodes = nil // so that no further check interrupts the command
			w.run(w.operator, "history", "--limit", "3")
		}
		if t.Failed() || *onlySeed != 0 {
			t.Logf("the steps of -stranger.seed=%d:\n%s", seed, &w.journal)
		}
	}()
	w.setUp()
	remaining := rounds
	if seed%4 == 2 {
		w.playRetirement()
		remaining -= 3 // it publishes as often as three rounds do
	}
	if w.beginsWithMistake() {
		w.playMistake()
		remaining--
	}
	for range remaining {
		w.playRound()
	}
	// Whatever a node has held back, it must be able to rejoin the fleet.
	w.take(w.tenants[0], []step{releaseStep}, false)
	return w.effects
}

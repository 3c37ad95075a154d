package composed

import (
	"flag"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testseeds"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	sampleSeeds = 2500
	soakSeeds   = 50_000
	// fewSeeds is the size below which a run need not have every kind of edit and content.
	fewSeeds = 500
	// maxPrinted limits the failures that are printed for each kind of content.
	maxPrinted = 5
)

var (
	seedCount = flag.Int("composed.seeds", 0, "the number of histories (default a sample, or more with GUARDYN_TEST_SOAK)")
	firstSeed = flag.Uint64("composed.first", 1, "the first seed")
)

// A tally holds the results of all histories.
type tally struct {
	tookEffect map[string]bool // by kind of edit
	verdicts   map[string]verdicts
}

// verdicts counts the valid compositions of one kind.
type verdicts struct{ passed, missed, needed, needless int }

func TestCheckObjectsToEveryOpening(t *testing.T) {
	// The heap is small and allocation is fast, so the default spends much time collecting.
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	count := testseeds.Count(sampleSeeds)
	if *seedCount != 0 {
		count = *seedCount
	} else if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		count = soakSeeds
	}
	counts := &tally{tookEffect: map[string]bool{}, verdicts: map[string]verdicts{}}
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t)
		for i := range uint64(count) {
			play(t, n, counts, *firstSeed+i)
		}
		if count >= fewSeeds {
			counts.report(t)
		}
	})
}

// pace advances virtual time, so that the stranger stays below the zone's request rate.
func pace() { time.Sleep(10 * time.Millisecond) }

func play(t *testing.T, n *node, counts *tally, seed uint64) {
	h := newHistory(n, counts, seed)
	for _, compose := range composers {
		for _, c := range compose(h) {
			if !h.isValid(c.result) {
				continue
			}
			leaked := h.leaks(c)
			v := counts.verdicts[c.kind]
			switch {
			case c.objected && leaked != nil:
				v.needed++
			case c.objected:
				v.needless++
			case leaked == nil:
				v.passed++
			default:
				v.missed++
				if v.missed <= maxPrinted {
					t.Errorf("-composed.first=%d -composed.seeds=1: the %s opens %v without an objection\n%s", seed, c.kind, leaked, h.describe(c.result))
				}
			}
			counts.verdicts[c.kind] = v
		}
	}
}

// leaks returns the private markers that the stranger gets from composed content.
func (h *history) leaks(c composition) (leaked []marker) {
	for m := range h.public(c.result) {
		serves := func(z *zone.Zone) bool { return h.public(z)[m] }
		protects := func(z *zone.Zone) bool { return h.isPrivate(m, z) }
		if !slices.ContainsFunc(c.chosen, serves) && slices.ContainsFunc(c.guarded, protects) {
			leaked = append(leaked, m)
		}
	}
	return leaked
}

func (counts *tally) report(t *testing.T) {
	for _, e := range allEdits {
		if !counts.tookEffect[e.name] {
			t.Errorf("the edit %q never changed what a stranger gets", e.name)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(counts.verdicts)) {
		v := counts.verdicts[kind]
		t.Logf("%-27s %6d passed, %d missed, %5d objections, of which %5d protect nothing", kind, v.passed, v.missed, v.needed+v.needless, v.needless)
		if v.passed == 0 || v.needed == 0 {
			t.Errorf("the %s must both pass and need an objection, but got %+v", kind, v)
		}
	}
}

package verdict

import (
	"math/rand/v2"
	"testing"
)

func TestFailingNeedsMoreThanTheBaselineExplains(t *testing.T) {
	for _, c := range []struct {
		before, now Proportion
		clear       bool
	}{
		{Proportion{0, 1}, Proportion{3, 4}, true},
		{Proportion{0, 1}, Proportion{3, 5}, false},
		{Proportion{0, 44}, Proportion{3, 15}, true},
		{Proportion{0, 44}, Proportion{3, 16}, false},
		{Proportion{0, 44}, Proportion{2, 2}, false},
		{Proportion{20, 100}, Proportion{4, 4}, false},
		{Proportion{20, 100}, Proportion{90, 100}, true},
		{Proportion{9, 9}, Proportion{100, 100}, false},
	} {
		if got := (Test{Margin: 0.05, Share: 0.2}).Failing(c.before, c.now); (got == Clear) != c.clear {
			t.Errorf("%+v: got level %d", c, got)
		}
	}
}

func TestMoreEarlierSuccessesNeverWeakenAVerdict(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		test := Test{Margin: random.Float64() / 10, Share: float64(random.IntN(3)) / 10, Comparisons: random.IntN(100)}
		now := Proportion{Total: 1 + random.Uint64N(100)}
		now.Failed = random.Uint64N(now.Total + 1)
		failed, strongest := random.Uint64N(4), None
		for successes := uint64(0); successes < 100_000; successes += 1 + random.Uint64N(successes+1) {
			level := test.Failing(Proportion{failed, failed + successes}, now)
			if level < strongest {
				t.Fatalf("%+v, %+v: after %d failures and %d successes, the level falls to %d", test, now, failed, successes, level)
			}
			strongest = level
		}
	}
}

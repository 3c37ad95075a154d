package verdict

import (
	"math/rand/v2"
	"testing"
)

func TestCompare(t *testing.T) {
	usual := Test{Margin: 0.01, Comparisons: 40}
	for name, c := range map[string]struct {
		test            Test
		baseline, trial Proportion
		want            Level
	}{
		"no outcomes":                 {usual, Proportion{}, Proportion{}, None},
		"no baseline":                 {usual, Proportion{}, Proportion{50, 50}, None},
		"presumed baseline":           {usual, Proportion{}.PresumeHealthy(), Proportion{18, 18}, Clear},
		"failures are not presumed":   {usual, Proportion{2, 2}.PresumeHealthy(), Proportion{18, 18}, None},
		"noise":                       {usual, Proportion{28, 1400}, Proportion{4, 121}, None},
		"one failure in five":         {usual, Proportion{0, 500}, Proportion{1, 5}, Suspicious},
		"three failures in four":      {usual, Proportion{0, 500}, Proportion{3, 4}, Likely},
		"the same among many":         {Test{Margin: 0.01, Subjects: 100_000}, Proportion{0, 500}, Proportion{3, 4}, None},
		"within the margin":           {usual, Proportion{0, 1e9}, Proportion{1e7, 1e9}, None},
		"just above the margin":       {usual, Proportion{0, 1e9}, Proportion{1.01e7, 1e9}, Clear},
		"a margin of everything":      {Test{Margin: 1}, Proportion{0, 1000}, Proportion{1000, 1000}, None},
		"more failures than outcomes": {usual, Proportion{0, 100}, Proportion{60, 50}, Clear},
	} {
		if got := c.test.Compare(c.baseline, c.trial); got != c.want {
			t.Errorf("%s: level %d, want %d", name, got, c.want)
		}
	}
}

// The worst harmless case is a rise of exactly the margin, with a look after every outcome.
func TestRepeatedLooksKeepTheFalseAlarmRate(t *testing.T) {
	const runs = 1000
	random, test, alarms := rand.New(rand.NewPCG(1, 1)), Test{Margin: 0.05}, 0
	observe := func(p *Proportion, rate float64) {
		if p.Total++; random.Float64() < rate {
			p.Failed++
		}
	}
	for range runs {
		var baseline, trial Proportion
		for range 500 {
			observe(&baseline, 0.2)
			if observe(&trial, 0.25); test.Compare(baseline, trial) == Clear {
				alarms++
				break
			}
		}
	}
	if alarms > runs*FalseAlarmRate {
		t.Errorf("%d false alarms in %d runs", alarms, runs)
	}
}

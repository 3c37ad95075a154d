package evidence

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
	"github.com/guardyn-edge/guardyn/test/support/testseeds"
)

// trialModel is a cohort whose changed host fails 2% of requests before a trial.
type trialModel struct {
	nodes                 int
	perSecond, errorsThen float64
	history, soak, window time.Duration
}

// reverts plays one trial, with a look after each round of reports.
func (m trialModel) reverts(seed uint64) bool {
	random := rand.New(rand.NewPCG(seed, uint64(m.nodes)))
	serve := func(c *TrafficCounts, d time.Duration, errors float64) {
		n := math.Floor(d.Seconds()*m.perSecond + random.Float64())
		c.Requests += uint64(n)
		for { // the distance between failures is geometric
			if n -= 1 + math.Floor(random.ExpFloat64()/-math.Log1p(-errors)); n < 0 {
				return
			}
			c.ServerErrors++
		}
	}
	members := make([]Member, m.nodes)
	for i := range members {
		members[i] = switched(TrafficCounts{}, TrafficCounts{})
		serve(&members[i].Report.Subjects[0].Before, m.history, 0.02)
	}
	step := ReportInterval(m.nodes, false)
	for elapsed := step; ; elapsed += step {
		for _, member := range members {
			member.Report.ElapsedMS = elapsed.Milliseconds()
			serve(&member.Report.Subjects[0].After, step, m.errorsThen)
		}
		a := Assess(Criteria{Margin: 0.01, Soak: m.soak, Final: elapsed >= m.window-2*time.Second}, members)
		if a.Verdict == verdict.Harmful || elapsed >= m.soak && !a.Waiting {
			return a.Verdict == verdict.Harmful
		}
	}
}

func TestSimulatedTrials(t *testing.T) {
	runs := testseeds.Count(1000)
	for _, timing := range [][3]time.Duration{
		{70 * time.Second, 10 * time.Second, 90 * time.Second},
		{10 * time.Second, 5 * time.Second, 12 * time.Second},
	} {
		for _, nodes := range []int{3, 100} {
			for _, traffic := range [][2]float64{{5, 0.02}, {20, 0.02}, {5, 0.25}} {
				m := trialModel{nodes, traffic[0], traffic[1], timing[0], timing[1], timing[2]}
				reverted := 0
				for seed := range uint64(runs) {
					if m.reverts(seed) {
						reverted++
					}
				}
				result := fmt.Sprintf("%d nodes, %g requests/s, 2%% → %g%% errors, window %s: %d of %d reverted",
					nodes, m.perSecond, m.errorsThen*100, m.window, reverted, runs)
				if harmless := m.errorsThen == 0.02; harmless && reverted > runs/100 || !harmless && reverted < runs*99/100 {
					t.Error(result)
				} else {
					t.Log(result)
				}
			}
		}
	}
}

// A tenth of the requests fail, which one short soak seldom shows.
func TestPartialOutageOutlastsTheSoak(t *testing.T) {
	runs := testseeds.Count(1000)
	m := trialModel{2, 10, 0.12, 70 * time.Second, 3 * time.Second, 90 * time.Second}
	reverted := 0
	for seed := range uint64(runs) {
		if m.reverts(seed) {
			reverted++
		}
	}
	if t.Logf("%d of %d reverted", reverted, runs); reverted < runs*95/100 {
		t.Error("want at least 95%")
	}
}

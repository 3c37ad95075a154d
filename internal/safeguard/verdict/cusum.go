package verdict

import "math"

// CUSUM finds the start and the end of a run of failures in a stream of outcomes, with Page's
// cumulative sum test (Biometrika 41, 1954). Unlike Test, it takes the usual failure rate as known and
// promises no false alarm rate, so it is for warnings only.
type CUSUM struct {
	// failure and success are the log likelihood ratios of one outcome.
	failure, success float64
	sum              float64
}

const (
	// The test weighs twice the usual failure rate, and at least toleratedRate, against three times
	// that, and at least alarmingRate. Without earlier failures, three among 20 outcomes raise an alarm.
	toleratedRate = 0.005
	alarmingRate  = 0.10
	alarmSum      = 7
)

// NewCUSUM returns a test for outcomes that usually fail at the given rate.
func NewCUSUM(usual float64) CUSUM {
	halfwayToOne := func(rate float64) float64 { return (1 + rate) / 2 }
	usual = min(usual, 0.9)
	tolerated := min(max(2*usual, toleratedRate), halfwayToOne(usual))
	alarming := min(max(3*tolerated, alarmingRate), halfwayToOne(tolerated))
	return CUSUM{failure: math.Log(alarming / tolerated), success: math.Log((1 - alarming) / (1 - tolerated))}
}

// Fail adds a failure. The sum is limited, so that a long outage ends as quickly as a short one.
func (c *CUSUM) Fail() { c.sum = min(c.sum+c.failure, 2*alarmSum) }

// Succeed adds a success.
func (c *CUSUM) Succeed() { c.sum = max(c.sum+c.success, 0) }

// Reset forgets all outcomes.
func (c *CUSUM) Reset() { c.sum = 0 }

// Alarming reports whether failures have become more frequent.
func (c *CUSUM) Alarming() bool { return c.sum >= alarmSum }

// Calm reports whether later successes have outweighed all failures.
func (c *CUSUM) Calm() bool { return c.sum == 0 }

// Package verdict decides whether a failure rate has risen. It works on counts alone, so it serves
// requests, queries and messages alike. It performs no I/O and reads no clock.
//
// [Test.Failing] finds a rise clear in two ways: by the sequential test, or by a rule for rare requests.
// That rule needs three failures, at a rate that reaches both Test.Share and
//
//	(3 + 10 × earlier failures) / (3 + earlier requests)
//
// With a Share of 20%, 3 failures in 6 requests are clear after 44 successes (3/47), but not after one
// (3/4). After 5 failures in 50 requests the rule needs 53/53, which leaves the decision to the test.
//
// The sequential test is the mixture form of universal inference (Wasserman, Ramdas and
// Balakrishnan, PNAS 117(29), 2020). It divides the likelihood of the counts, averaged over a prior,
// by their highest likelihood under the hypothesis "the rate rose by at most the margin". If that
// hypothesis holds and outcomes are independent, the ratio ever reaches 1/α with a probability of
// at most α. A caller may therefore look as often as it likes and stop at the first alarm.
package verdict

import "math"

// Verdict is the conclusion about a change.
type Verdict string

// The possible verdicts.
const (
	Healthy      Verdict = "healthy"
	Harmful      Verdict = "harmful"
	Inconclusive Verdict = "inconclusive"
)

// Proportion counts failures among all outcomes.
type Proportion struct {
	Failed uint64 `json:"failed"`
	Total  uint64 `json:"total"`
}

// Rate returns the share of failures, or 0 if there are no outcomes.
func (p Proportion) Rate() float64 {
	if p.Total == 0 {
		return 0
	}
	return min(float64(p.Failed)/float64(p.Total), 1)
}

// presumedSuccesses is the least weight of a baseline that has no failures.
const presumedSuccesses = 30

// PresumeHealthy enlarges a small baseline that has no failures. Without it, not even a total
// outage would be significant for a service with little history.
func (p Proportion) PresumeHealthy() Proportion {
	if p.Failed == 0 {
		p.Total = max(p.Total, presumedSuccesses)
	}
	return p
}

// Level is the strength of the evidence for a rise.
type Level int

// Levels, from weakest to strongest.
const (
	// None means that the counts give no reason to wait.
	None Level = iota
	// Suspicious means that the caller should wait for more outcomes if it can.
	Suspicious
	// Likely means that a single look finds the rise significant. It counts as harm only when no
	// time is left to wait.
	Likely
	// Clear means that the sequential test finds the rise significant. The caller can act at once.
	Clear
)

// FalseAlarmRate bounds the probability that any comparison of a harmless change is ever Clear.
const FalseAlarmRate = 0.005

// Thresholds of the log likelihood ratio for one subject at a single look. They correspond to
// one-sided p-values of about 0.24, 0.04 and 0.002.
const (
	sensitiveRatio  = 0.25
	suspiciousRatio = 1.5
	likelyRatio     = 4
)

// Test holds the parameters of a family of comparisons.
type Test struct {
	// Margin is the largest rise of the failure rate that is not harm, from 0 to 1.
	Margin float64
	// Subjects is the number of things that are evaluated, such as hosts or routes.
	Subjects int
	// Comparisons is the number of comparisons for each subject, such as signals times nodes.
	Comparisons int
	// Sensitive lowers the threshold for Suspicious, for a caller to whom waiting costs little.
	Sensitive bool
	// Share, if not 0, is the least failure rate that Failing can find Clear without the sequential test.
	Share float64
}

// Compare returns the strength of the evidence that the failure rate of trial exceeds that of
// baseline by more than the margin.
func (t Test) Compare(baseline, trial Proportion) Level {
	if baseline.Total == 0 || trial.Rate() <= baseline.Rate()+t.Margin {
		return None
	}
	b, a := outcomesOf(baseline), outcomesOf(trial)
	harmless := bestHarmlessFit(b, a, t.Margin)
	subjects := math.Log(float64(max(t.Subjects, 1)))
	if b.logMixture()+a.logMixture()-harmless >= subjects+math.Log(float64(max(t.Comparisons, 1))/FalseAlarmRate) {
		return Clear
	}
	switch ratio := b.logLikelihood(baseline.Rate()) + a.logLikelihood(trial.Rate()) - harmless - subjects; {
	case ratio >= likelyRatio:
		return Likely
	case ratio >= suspiciousRatio, t.Sensitive && ratio >= sensitiveRatio:
		return Suspicious
	}
	return None
}

type outcomes struct{ failed, succeeded float64 }

func outcomesOf(p Proportion) outcomes {
	failed := min(p.Failed, p.Total)
	return outcomes{float64(failed), float64(p.Total - failed)}
}

func (o outcomes) logLikelihood(rate float64) (sum float64) {
	if o.failed > 0 {
		sum += o.failed * math.Log(rate)
	}
	if o.succeeded > 0 {
		sum += o.succeeded * math.Log1p(-rate)
	}
	return sum
}

// slope is the derivative of logLikelihood.
func (o outcomes) slope(rate float64) float64 { return o.failed/rate - o.succeeded/(1-rate) }

// logMixture averages the likelihood over the Jeffreys prior, Beta(½, ½).
func (o outcomes) logMixture() float64 {
	failed, _ := math.Lgamma(o.failed + 0.5)
	succeeded, _ := math.Lgamma(o.succeeded + 0.5)
	all, _ := math.Lgamma(o.failed + o.succeeded + 1)
	return failed + succeeded - all - math.Log(math.Pi)
}

// bestHarmlessFit returns the highest log likelihood of two rates that differ by at most margin.
// The observed rates differ by more and the function is concave, so the maximum is on the boundary.
func bestHarmlessFit(baseline, trial outcomes, margin float64) float64 {
	low, high := 0.0, 1-margin
	for range 36 {
		if mid := (low + high) / 2; baseline.slope(mid)+trial.slope(mid+margin) > 0 {
			low = mid
		} else {
			high = mid
		}
	}
	rate := (low + high) / 2
	return baseline.logLikelihood(rate) + trial.logLikelihood(rate+margin)
}

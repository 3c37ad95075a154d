package verdict

// MinFailures is the least number of failures that can be Clear without the sequential test.
const MinFailures = 3

// failureWeight is how many new failures one earlier failure explains.
const failureWeight = 10

// Failing returns the strength of the evidence that requests which used to work now fail. Trials, bakes,
// warnings and health all decide that here. More successes in before never lower the result.
//
// The sequential test needs dozens of outcomes, which a rare kind of request may not have for hours. If
// t.Share is set, a rate that before cannot explain is therefore Clear too. By the rule of three, n
// successes explain a rate of about 3/n. So after 1 success, three quarters of the requests must fail, and
// after 12, a fifth. Earlier failures raise that quickly, which leaves a kind that often fails to the test.
func (t Test) Failing(before, now Proportion) Level {
	explained := float64(MinFailures+failureWeight*before.Failed) / float64(MinFailures+before.Total)
	least := max(explained, t.Share, before.Rate()+t.Margin)
	if t.Share > 0 && now.Failed >= MinFailures && now.Rate() >= least {
		return Clear
	}

	before = before.PresumeHealthy()
	if level := t.Compare(before, now); level < Likely {
		return level
	}
	// The test's prior penalises a long baseline, so try the shorter ones that it contains too.
	for successes := uint64(1); before.Failed+successes <= before.Total; successes += max(successes/16, 1) {
		if t.Compare(Proportion{before.Failed, before.Failed + successes}, now) == Clear {
			return Clear
		}
	}
	return Likely
}

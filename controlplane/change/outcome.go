package change

// Outcome is how a change ended, for metrics. It is its final state, except for OutcomeExpired.
type Outcome string

// OutcomeExpired is the outcome of a change that failed because it waited for longer than MaxWait.
const OutcomeExpired Outcome = CodeExpired

// Outcomes returns every outcome.
func Outcomes() []Outcome {
	return []Outcome{Outcome(Published), Outcome(Reverted), Outcome(Failed), Outcome(Cancelled), OutcomeExpired}
}

// Outcome returns the outcome of a change in a final state.
func (p *Progress) Outcome() Outcome {
	if p.State == Failed && p.Reason != nil && p.Reason.Code == CodeExpired {
		return OutcomeExpired
	}
	return Outcome(p.State)
}

package barrier

import (
	"cmp"
	"context"
)

// Review is an application's assessment of an open rollout, from evidence that no single member
// has. It can stop or delay a rollout, but never advance it. The zero value raises no objection.
type Review struct {
	Fail string // if set, why the rollout must be aborted or reverted now
	Hold string // if set, why it must not yet commit, start another stage or be confirmed

	// Cause is the reason code for Fail. The default is ReasonNack during the vote, and ReasonFailed
	// during the trial.
	Cause Cause
}

// Reviewer assesses the open rollout in row. next is the action that the coordinator would take:
// Wait, Commit, StartStage, Confirm, Abort or Revert. An error holds the rollout, which then fails
// at its deadline.
type Reviewer func(ctx context.Context, row Row, stages Stages, next Verb) (Review, error)

// Amend returns d, a decision on the open rollout in row, as changed by the review.
func (r Review) Amend(d Decision, row Row, stages Stages) Decision {
	ro := row.Rollout
	switch {
	case d.Verb == Abort || d.Verb == Revert:
		if d.Cause == ReasonDeadline && r.Hold != "" && membersReady(row, stages) {
			d.Reason = "the deadline passed: " + r.Hold
		}
	case r.Fail != "" && ro.Voting():
		return Decision{Verb: Abort, Ref: ro.Ref, Cause: cmp.Or(r.Cause, ReasonNack), Reason: r.Fail}
	case r.Fail != "":
		return Decision{Verb: Revert, Ref: ro.Ref, Cause: cmp.Or(r.Cause, ReasonFailed), Reason: r.Fail}
	case r.Hold != "" && d.Verb != Wait:
		return Decision{Verb: Wait, Reason: r.Hold}
	}
	return d
}

// membersReady reports whether the members have supplied all the votes or evidence that the open
// rollout needs.
func membersReady(row Row, stages Stages) bool {
	if row.Rollout.Voting() {
		return len(count(*row.Rollout, row.Seats).missing) == 0
	}
	row = stages.started(row)
	return weigh(*row.Rollout, row.Seats, row.Now, row.Margin).confirmed()
}

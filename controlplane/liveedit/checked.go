package liveedit

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// maxCheckTime limits the dry run after which the same request submits the edit. After a slower one, the
// author sees the plan first, and the second request has its whole timeout.
const maxCheckTime = 5 * time.Second

// maxAnswer limits the size in bytes of a dry run's result that is stored with the change. After a larger
// one, the client submits the edit in a second request.
const maxAnswer = 64 << 10

// CheckAndPublish makes the dry run of an edit. Unless that needs the author's attention, it then publishes
// the edit on the dry run's base. So a refusal or a missing consent leaves no change in the history.
//
// The result is nil if the edit was not submitted. If the submission fails, there is both a result and an error.
//
// describe encodes a successful dry run for the client, and the change stores those bytes. A client that lost
// the response and retries gets them in the result's Answer, because a live edit has no plan any more.
func (s *Publisher) CheckAndPublish(
	ctx context.Context, p model.Principal, e Edit, o Options, describe func(Result) ([]byte, error),
) (sent *Result, _ error) {
	terms, err := termsOf(p, e, o)
	if err != nil {
		return nil, err
	}
	checking := terms
	checking.DryRun, checking.SubmitsNext = true, true
	began := time.Now()
	dryRun, err := s.publish(ctx, p, e, o.Base, checking)
	if err == nil {
		terms.Answer, err = describe(dryRun)
	}
	isAwaited := ctx.Err() == nil && time.Since(began) < maxCheckTime
	mayFollow := isAwaited && len(terms.Answer) <= maxAnswer
	if err == nil && mayFollow && dryRun.admits(o.Accept) {
		res, err := s.publish(ctx, p, e, &dryRun.Base, terms)
		return &res, err
	}

	// The obstacle may be an earlier attempt of this request, whose response was lost.
	earlier, lookupErr := s.Changes.Earlier(ctx, p, terms)
	if earlier.Replayed {
		return &Result{ChangeResult: earlier}, lookupErr
	}
	return nil, cmp.Or(err, lookupErr)
}

// admits reports whether a dry run has found something to publish, which needs no further consent.
func (r *Result) admits(accepted []string) bool {
	if r.Refusal != nil || r.Plan == nil {
		return false
	}
	effects := evidence.Repetitions(r.Plan.Zones)
	if r.Impact != nil {
		effects = append(effects, r.Impact.Effects...)
	}
	isRefusal := func(e evidence.ImpactEffect) bool { return e.Harmful && evidence.IsRefusal(e) }
	return len(rollout.Unaccepted(effects, accepted)) == 0 && !slices.ContainsFunc(effects, isRefusal)
}

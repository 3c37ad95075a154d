package publish

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// mayConsent checks the options that only operators and some tokens may use.
func mayConsent(p model.Principal, method *rollout.RolloutRequest, consent change.Consent) error {
	switch admin := model.PublishesAsAdmin(p); {
	case admin && method != nil:
		return fmt.Errorf("overriding the rollout settings is %w", model.ErrSafeOnly)
	case admin && consent.Disruption:
		return fmt.Errorf("accepting every disruption is %w", model.ErrSafeOnly)
	case admin && consent.RolledBack:
		return fmt.Errorf("repeating a rolled-back edit is %w", model.ErrSafeOnly)
	case p.Scope == nil:
	case method != nil:
		return fmt.Errorf("overriding the rollout settings or accepting every predicted effect is %w; accept single effects with --accept=ID, or ask an operator", model.ErrOutOfScope)
	case consent.RolledBack && !model.ScopeAllows(p.Scope, model.TokenRepublish):
		return fmt.Errorf("repeating a rolled-back edit is %w; ask an operator to publish it, or for a token with the action republish", model.ErrOutOfScope)
	}
	return nil
}

// applyAsTenant is Submit for a scoped token or an admin, who cannot bypass the cluster's rollout settings.
func (s *Applier) applyAsTenant(ctx context.Context, p model.Principal, r ApplyRequest) (res ApplyResult, c *change.Change, err error) {
	if r.Scope, err = build.PublishScope(p, model.TokenPublish, r.Scope); err != nil {
		return res, nil, err
	}
	if r.Reseal || r.LiveOnly {
		return res, nil, fmt.Errorf("resealing is %w", build.Forbidden(p))
	}
	if err := mayConsent(p, r.Rollout, change.Consent{Disruption: r.AcceptDisruption, RolledBack: r.AcceptRolledBack}); err != nil {
		return res, nil, err
	}
	r.Safe = r.Safe || model.PublishesAsAdmin(p)
	if res, c, err = s.applyAs(ctx, p, r); err != nil {
		return ApplyResult{}, nil, build.ConcealError(err)
	}
	build.ConcealPlan(res.Plan)
	if res.Zones = len(res.Plan.Zones); res.Rollout != nil {
		res.Rollout.By = model.Actor(p) // it may contain the changes of others too
		res.Rollout = new(rollout.ConcealRollout(*res.Rollout))
	}
	return res, c, nil
}

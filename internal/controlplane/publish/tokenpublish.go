package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// isTenant reports whether p can publish only the zones of its workspace, if any, and must learn
// nothing of the others.
func isTenant(p model.Principal) bool { return p.Scope != nil || !p.Operator }

// mayPublish checks that p is an operator, an admin whom an operator lets publish, or has a scoped
// token that an operator granted action.
func mayPublish(p model.Principal, action model.TokenAction) error {
	if p.Scope != nil && p.InScope && model.ScopeAllows(p.Scope, action) || model.PublishesAsAdmin(p) {
		return nil
	}
	return model.RequireOperator(p)
}

// publishScope authorises a plan or apply, and returns its scope. A tenant selects all of its
// zones by default, and never any others.
func publishScope(p model.Principal, action model.TokenAction, requested *Scope) (*Scope, error) {
	if err := mayPublish(p, action); err != nil || !isTenant(p) {
		return requested, err
	}
	sc := &Scope{Zones: model.Given(p.Scope, model.TokenScope{}).Zones, Workspace: p.Workspace, optional: true, forTenant: true, vouched: model.Vouches(p)}
	if requested == nil {
		return sc, nil
	}
	if w := requested.Workspace; w != "" && w != p.Workspace && w != p.WorkspaceName {
		return nil, fmt.Errorf("another workspace is %w", forbidden(p))
	}
	for _, ref := range requested.Zones {
		if !model.ScopeCoversRef(p.Scope, ref) {
			return nil, fmt.Errorf("zone %.300q is %w", ref, model.ErrOutOfScope)
		}
	}
	if len(requested.Zones) > 0 {
		sc.Zones, sc.optional = requested.Zones, false
	} else if requested.Workspace == "" {
		return requested, nil // resolveScope rejects an empty scope
	}
	return sc, nil
}

// forbidden returns the error for something that a tenant may not do.
func forbidden(p model.Principal) error {
	if p.Scope == nil {
		return model.ErrForbidden
	}
	return model.ErrOutOfScope
}

// mayConsent checks the options that only operators and some tokens may use.
func mayConsent(p model.Principal, method *RolloutRequest, consent change.Consent) error {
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
func (s *Applier) applyAsTenant(ctx context.Context, p model.Principal, r Submission) (res ApplyResult, c *change.Change, err error) {
	if r.Scope, err = publishScope(p, model.TokenPublish, r.Scope); err != nil {
		return res, nil, err
	}
	if r.Reseal || r.LiveOnly {
		return res, nil, fmt.Errorf("resealing is %w", forbidden(p))
	}
	if err := mayConsent(p, r.Rollout, change.Consent{Disruption: r.AcceptDisruption, RolledBack: r.AcceptRolledBack}); err != nil {
		return res, nil, err
	}
	r.Safe = r.Safe || model.PublishesAsAdmin(p)
	if res, c, err = s.applyAs(ctx, p, r); err != nil {
		return ApplyResult{}, nil, concealError(err)
	}
	concealPlan(res.Plan)
	if res.Zones = len(res.Plan.Zones); res.Rollout != nil {
		res.Rollout.By = model.Actor(p) // it may contain the changes of others too
		res.Rollout = new(concealRollout(*res.Rollout))
	}
	return res, c, nil
}

// The conceal functions remove what could tell a tenant about other zones.

// concealRollout keeps the progress of r, but no free text: health reports can name any zone.
func concealRollout(r Rollout) Rollout {
	out := Rollout{Rollout: r.Rollout, Kind: r.Kind, By: r.By, Margin: r.Margin, Now: r.Now, Seen: r.Seen}
	out.Proposer, out.DecidedBy = r.By, ""
	if r.Reason != "" {
		out.Reason = "see gdn status, or ask an operator for the reason"
	}
	return out
}

func concealPlan(plan *snapshot.Plan) {
	if plan == nil {
		return
	}
	for i := range plan.Zones {
		z := &plan.Zones[i]
		// The DNS lines of a new zone quote its parent's records.
		isDNS := func(l snapshot.Line) bool { return l.Kind == "dns" }
		if z.Action == snapshot.ActionAdd && slices.ContainsFunc(z.Lines, isDNS) {
			z.Lines = append(slices.DeleteFunc(z.Lines, isDNS), snapshot.Line{Kind: "dns", Text: "hides names that are already served", Disruptive: true})
		}
	}
	for i, w := range plan.Warnings {
		if w.Code == codeImpactHarmful {
			plan.Warnings[i].Message = concealMessage(w.Code, w.Message)
		}
	}
	for h := range plan.Held {
		held := &plan.Held[h]
		held.Problems = slices.Clone(held.Problems) // the build may have cached them
		for i, p := range held.Problems {
			held.Problems[i].Message = concealMessage(p.Code, p.Message)
		}
	}
}

func concealMessage(code, message string) string {
	switch code {
	case codeImpactHarmful:
		return "replay of recent traffic predicts harm; gdn apply --safe shows the effects and how to accept them"
	case codeImpactUnknown, "cohort_unreachable", "canary_unmatched":
		return "the nodes are not ready for this change; retry later or ask an operator"
	case "host_duplicate", "zone_not_delegated", model.CodeConsentMissing:
		return "the zone conflicts with a parent or child zone; a workspace member can see the details with gdn status"
	}
	return message
}

func concealProblems(problems []model.Problem) {
	for i, p := range problems {
		problems[i].Message = concealMessage(p.Code, p.Message)
	}
}

func concealError(err error) error {
	if e, ok := errors.AsType[*model.ProblemsError](err); ok {
		concealProblems(e.Problems)
	}
	if e, ok := errors.AsType[*model.DisruptiveError](err); ok {
		concealPlan(e.Plan)
	}
	if e, ok := errors.AsType[*model.PlanChangedError](err); ok {
		concealPlan(e.Plan)
	}
	if e, ok := errors.AsType[*model.StaleError](err); ok {
		concealPlan(e.Plan)
	}
	if e, ok := errors.AsType[*model.RolloutOpenError](err); ok {
		e.Rollout = concealRollout(Rollout{Rollout: e.Rollout}).Rollout
	}
	return err
}

// concealLive omits the author, message and size of the live version, which may be nil.
func concealLive(live *model.SnapshotRow) *model.SnapshotRow {
	if live == nil {
		return nil
	}
	row := *live
	row.CreatedBy, row.Message, row.Zones, row.Bytes = "", "", 0, 0
	return &row
}

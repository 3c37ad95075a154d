package build

import (
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// PublishScope authorises a plan or apply, and returns its scope. A tenant selects all of its
// zones by default, and never any others.
func PublishScope(p model.Principal, action model.TokenAction, requested *Scope) (*Scope, error) {
	if err := model.MayPublish(p, action); err != nil || !model.IsTenant(p) {
		return requested, err
	}
	sc := &Scope{Zones: model.Given(p.Scope, model.TokenScope{}).Zones, Workspace: p.Workspace, optional: true, forTenant: true, vouched: model.Vouches(p)}
	if requested == nil {
		return sc, nil
	}
	if w := requested.Workspace; w != "" && w != p.Workspace && w != p.WorkspaceName {
		return nil, fmt.Errorf("another workspace is %w", Forbidden(p))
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

// Forbidden returns the error for something that a tenant may not do.
func Forbidden(p model.Principal) error {
	if p.Scope == nil {
		return model.ErrForbidden
	}
	return model.ErrOutOfScope
}

// ConcealPlan removes from a plan, which may be nil, what could tell a tenant about other zones.
func ConcealPlan(plan *snapshot.Plan) {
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
		if w.Code == CodeImpactHarmful {
			plan.Warnings[i].Message, plan.Warnings[i].Cause = conceal(w.Code, w.Message, w.Cause)
		}
	}
	for h := range plan.Held {
		held := &plan.Held[h]
		held.Problems = slices.Clone(held.Problems) // the build may have cached them
		for i, p := range held.Problems {
			held.Problems[i].Message, held.Problems[i].Cause = conceal(p.Code, p.Message, p.Cause)
		}
	}
}

// ConcealMessage returns the message of a problem as a tenant may see it.
func ConcealMessage(code, message string) string {
	concealed, _ := conceal(code, message, "")
	return concealed
}

// conceal is like ConcealMessage, and replaces the cause too.
func conceal(code, message, cause string) (string, string) {
	switch code {
	case CodeImpactHarmful:
		cause = "replay of recent traffic predicts harm"
		return cause + "; gdn apply --safe shows the effects and how to accept them", cause
	case rollout.CodeImpactUnknown, "cohort_unreachable", "canary_unmatched":
		return "the nodes are not ready for this change; retry later or ask an operator", ""
	case "host_duplicate":
		return "another published zone serves this name; if that zone was deleted, ask an operator to publish its removal", ""
	case "zone_not_delegated", model.CodeConsentMissing:
		cause = "the zone conflicts with a parent or child zone"
		return cause + "; a workspace member can see the details with gdn status", cause
	}
	return message, cause
}

// ConcealProblems applies ConcealMessage to each problem.
func ConcealProblems(problems []model.Problem) {
	for i, p := range problems {
		message, cause := conceal(p.Code, p.Message, model.DetailOf(p).Cause)
		p.Message = message
		problems[i] = model.WithCause(p, cause)
	}
}

// ConcealError conceals the problems, plan or rollout in err, and returns it.
func ConcealError(err error) error {
	if e, ok := errors.AsType[*model.ProblemsError](err); ok {
		ConcealProblems(e.Problems)
	}
	if e, ok := errors.AsType[*model.DisruptiveError](err); ok {
		ConcealPlan(e.Plan)
	}
	if e, ok := errors.AsType[*model.PlanChangedError](err); ok {
		ConcealPlan(e.Plan)
	}
	if e, ok := errors.AsType[*model.StaleError](err); ok {
		ConcealPlan(e.Plan)
	}
	if e, ok := errors.AsType[*model.RolloutOpenError](err); ok {
		e.Rollout = rollout.ConcealRollout(rollout.Rollout{Rollout: e.Rollout}).Rollout
	}
	return err
}

// ConcealLive omits the author, message and size of the live version, which may be nil.
func ConcealLive(live *model.SnapshotRow) *model.SnapshotRow {
	if live == nil {
		return nil
	}
	row := *live
	row.CreatedBy, row.Message, row.Zones, row.Bytes = "", "", 0, 0
	return &row
}

// HideRepeats removes from the plan the IDs of the repetitions that p may not accept. It returns the
// first zone whose ID it has removed, or the zero name.
func (pre *Preview) HideRepeats(p model.Principal) (first zone.Name) {
	if model.Republishes(p) {
		return first
	}
	for i, z := range pre.Plan.Zones {
		if !pre.Undone[z.ID].ByOperator {
			continue
		}
		if first.IsZero() {
			first = z.Name
		}
		pre.Plan.Zones[i].Repeat = ""
	}
	return first
}

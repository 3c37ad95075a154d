package approval

import (
	"cmp"
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Gate holds back the actions that have no draft to review. A nil *Gate lets everything pass.
type Gate struct {
	store Store
	clock *model.Clock
	audit *access.AuditLog
}

// Run calls do, unless the workspace requires a second person and none has agreed. It then records a
// request, and returns a *change.Reason. A second person agrees by approving the request, or by asking for
// the same action. do gets the name of the person who is not p, if there is one.
//
// The caller must have checked that p may perform the action.
func (g *Gate) Run(ctx context.Context, p model.Principal, a Action, do func(other string) error) error {
	if p.Source.ReviewExempt && a.Kind != KindStop {
		return do("")
	}
	required, err := g.store.Required(ctx, a.Workspace)
	if err != nil {
		return err
	}
	if !required {
		return do("")
	}
	r, err := g.latest(ctx, a)
	if err != nil {
		return err
	}
	if r.State != Open && r.State != Approved {
		r = g.newRequest(p, a)
		if err := g.store.Add(ctx, r, g.entry(p, r, "review.request")); err != nil {
			return err
		}
	}
	isRequester := r.Holders.Shared(model.HoldersOf(p)) != ""
	if isRequester && r.State == Open {
		why := change.Because(change.CodeReview, "the workspace requires a second person to %s, so it is waiting for a review", r.Summary)
		return change.WithFix(why, "a colleague can repeat your request, or run gdn review approve %s", r.ID)
	}
	other := r.By
	if isRequester {
		other = r.DecidedBy
	}
	return g.use(ctx, p, r, func() error { return do(other) })
}

// use marks r as done before it calls do, so that one agreement is never used twice. It takes that back if
// do fails.
func (g *Gate) use(ctx context.Context, p model.Principal, r Request, do func() error) error {
	used := r
	used.State, used.DecidedBy = Done, cmp.Or(r.DecidedBy, model.Actor(p))
	var entries []model.AuditEntry
	if r.State == Open {
		entries = append(entries, g.entry(p, r, "review.approve"))
	}
	if err := g.store.Decide(ctx, used, r.State, entries...); err != nil {
		return err
	}
	err := do()
	if err != nil {
		used.State = Approved
		_ = g.store.Decide(context.WithoutCancel(ctx), used, Done) // otherwise the action needs a new request
	}
	return err
}

// latest returns the zero value if there is no request for a.
func (g *Gate) latest(ctx context.Context, a Action) (Request, error) {
	r, err := g.store.Latest(ctx, a)
	if errors.Is(err, model.ErrNotFound) {
		return Request{}, nil
	}
	return g.withExpiry(r), err
}

func (g *Gate) withExpiry(r Request) Request {
	waits := r.State == Open || r.State == Approved
	if waits && r.Kind != KindPlan && g.clock.Now().Sub(r.CreatedAt) > actionLifetime {
		r.State = Void
	}
	return r
}

func (g *Gate) newRequest(p model.Principal, a Action) Request {
	return Request{ID: model.NewID(), Action: a, By: model.Actor(p), Holders: model.HoldersOf(p), CreatedAt: g.clock.Now().UTC(), State: Open}
}

func (g *Gate) entry(p model.Principal, r Request, action string) model.AuditEntry {
	a := g.audit.Entry(p, r.Workspace, action, cmp.Or(r.ZoneName, "review "+r.ID))
	detail := map[string]any{"request": r.ID, "to": r.Summary, "requested_by": r.By, "message": r.Message, "reason": r.Reason}
	if r.Kind == KindPlan {
		detail["plan_hash"] = r.Subject
	}
	a.Detail = model.AuditDetail(detail)
	return a
}

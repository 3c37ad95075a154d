package approval

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/history"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Requests lets members ask for a review and answer one, whether or not their workspace requires it.
type Requests struct {
	store    Store
	gate     *Gate
	policy   *Policy
	audit    *access.AuditLog
	resolver *access.Resolver
	builder  *build.Builder
	zones    *history.ZoneHistory
}

// List lists the requests of the caller's workspace, newest first. An operator gets those of all workspaces.
func (s *Requests) List(ctx context.Context, p model.Principal, page model.Page) (l model.Listing[Request], err error) {
	ws := ""
	if model.RequireOperator(p) != nil {
		ws, err = p.Workspace, p.MayView()
	}
	if err != nil {
		return l, err
	}
	if page, err = model.CheckPage(page); err != nil {
		return l, err
	}
	all, err := s.store.List(ctx, ws, page)
	for i, r := range all {
		all[i] = s.gate.withExpiry(r)
	}
	return model.NewListing(all, page, func(r Request) string { return r.ID }), err
}

// Get returns a request that List would show.
func (s *Requests) Get(ctx context.Context, p model.Principal, id string) (Request, error) {
	if err := p.MayView(); err != nil && !p.Operator {
		return Request{}, err
	}
	parsed, _ := zone.ParseID(id) // no request has the empty ID
	r, err := s.store.Get(ctx, string(parsed))
	if err == nil && !p.Operator && r.Workspace != p.Workspace {
		err = model.ErrNotFound
	}
	if err != nil {
		return Request{}, fmt.Errorf("review request %.80q: %w", id, model.Unrepeated(err))
	}
	return s.gate.withExpiry(r), nil
}

// Ask requests that a colleague publishes the saved edits of a zone as they are now. Asking again for the
// same plan returns the open request. It requires the editor role.
func (s *Requests) Ask(ctx context.Context, p model.Principal, ref, message string) (Request, error) {
	if err := model.JoinProblems(model.CheckMessage(message)); err != nil {
		return Request{}, err
	}
	r, err := s.requestForPlan(ctx, p, ref, "")
	if err != nil {
		return r, err
	}
	earlier, err := s.gate.latest(ctx, r.Action)
	if err != nil || earlier.State == Open {
		return earlier, err
	}
	r.Message = message
	return r, s.store.Add(ctx, r, s.gate.entry(p, r, "review.request"))
}

// requestForPlan returns a new request for the current plan of one of p's zones, which may be deleted.
// If the hash reviewed identifies that plan, it is the subject, because an earlier release may have stored it.
func (s *Requests) requestForPlan(ctx context.Context, p model.Principal, ref, reviewed string) (none Request, _ error) {
	if err := model.Require(p, model.RoleEditor); err != nil {
		return none, err
	}
	owners, err := s.resolver.LookUpZone(ctx, ref, p.Workspace)
	if err != nil {
		return none, err
	}
	if len(owners) == 0 || !model.ScopeCoversRef(p.Scope, ref) {
		return none, fmt.Errorf("zone %.300q: %w", ref, model.ErrNotFound)
	}
	done, err := s.builder.BuildSlotFor(ctx, p)
	if err != nil {
		return none, err
	}
	defer done()
	pre, err := s.builder.Preview(ctx, build.Options{Scope: build.ScopeForEditor(slices.Collect(maps.Keys(owners)), p.Workspace)})
	if err != nil {
		return none, build.ConcealError(err)
	}
	if len(pre.Plan.Zones) == 0 {
		return none, change.Because(change.CodeNoChanges, "zone %s has no saved edits to review", ref)
	}
	drafts, err := s.builder.Drafts(ctx, &pre)
	if err != nil {
		return none, err
	}
	z := pre.Plan.Zones[0]
	r := s.gate.newRequest(p, Action{
		Workspace: p.Workspace, Kind: KindPlan, Subject: pre.Plan.PlanHash, Zone: z.ID, ZoneName: z.Name.String(),
		Summary: "publish the saved edits of " + z.Name.String(),
	})
	r.Revision = drafts[z.ID].Revision
	current, err := build.PastFolds(s.builder).CurrentHash(ctx, &pre, reviewed)
	if reviewed != "" && pre.Matches(current) {
		r.Subject = reviewed
	}
	return r, err
}

// mayAnswer checks that p could perform the action of r.
func mayAnswer(p model.Principal, kind Kind) error {
	switch {
	case p.Operator, model.PublishesAsAdmin(p):
		return nil
	case kind == KindStop:
		return model.Require(p, model.RoleAdmin)
	}
	return fmt.Errorf("answering a review is %w; it needs an operator, or an admin who may publish", model.ErrForbidden)
}

// CanApprove reports whether to offer p to approve r. A plan is approved by publishing it.
func CanApprove(p model.Principal, r Request) bool {
	isOther := r.Holders.Shared(model.HoldersOf(p)) == ""
	return r.State == Open && r.Kind != KindPlan && isOther && mayAnswer(p, r.Kind) == nil
}

// CanReject reports whether to offer p to reject r. Its author can thus withdraw it.
func CanReject(p model.Principal, r Request) bool {
	waits := r.State == Open || r.State == Approved
	return waits && (r.Holders.User == p.Email || mayAnswer(p, r.Kind) == nil)
}

func errNotOpen(r Request) error {
	return change.Because(change.CodeState, "review request %s is %s", r.ID, r.State)
}

// Approve lets the author of a request repeat its action once. A request to stop requiring review takes
// effect at once.
func (s *Requests) Approve(ctx context.Context, p model.Principal, id string) (Request, error) {
	r, err := s.Get(ctx, p, id)
	if err != nil {
		return r, err
	}
	switch err := mayAnswer(p, r.Kind); {
	case err != nil:
		return r, err
	case r.State != Open:
		return r, errNotOpen(r)
	case r.Kind == KindPlan:
		why := change.Because(change.CodeState, "a plan is approved by publishing it")
		return r, change.WithFix(why, "run gdn apply --safe --zone %s --expect %s", r.ZoneName, r.Subject)
	case !CanApprove(p, r):
		return r, change.Because(change.CodeReview, "the request counts as yours, so a second person must approve it")
	case r.Kind == KindStop:
		return s.stopReview(ctx, p, r)
	}
	r.State, r.DecidedBy = Approved, model.Actor(p)
	return r, s.store.Decide(ctx, r, Open, s.gate.entry(p, r, "review.approve"))
}

func (s *Requests) stopReview(ctx context.Context, p model.Principal, r Request) (Request, error) {
	w, err := s.policy.workspaces.Find(ctx, r.Workspace)
	if err != nil {
		return r, err
	}
	err = s.gate.use(ctx, p, r, func() error { return s.policy.set(ctx, p, w, false, r.By) })
	r.State, r.DecidedBy = Done, model.Actor(p)
	return r, err
}

// Reject ends a request. The saved edits of a plan remain.
func (s *Requests) Reject(ctx context.Context, p model.Principal, id, reason string) (Request, error) {
	r, err := s.Get(ctx, p, id)
	if err != nil {
		return r, err
	}
	if r.State != Open && r.State != Approved {
		return r, errNotOpen(r)
	}
	if !CanReject(p, r) {
		return r, mayAnswer(p, r.Kind)
	}
	if err := model.JoinProblems(model.CheckMessage(reason)); err != nil {
		return r, err
	}
	if r.Kind == KindPlan {
		if err := s.checkNotQueued(ctx, r); err != nil {
			return r, err
		}
	}
	return s.reject(ctx, p, r, reason)
}

// checkNotQueued fails if someone has already sent the saved edits of r's zone to the queue. A rejection
// would not keep them from going live.
func (s *Requests) checkNotQueued(ctx context.Context, r Request) error {
	id, err := s.store.OpenApply(ctx, r.Zone)
	if err != nil || id == "" {
		return err
	}
	why := change.Because(change.CodeState, "a change is already publishing saved edits of %s, so nothing was rejected", r.ZoneName)
	return change.WithFix(why, "cancel it first with gdn undo %s", id)
}

func (s *Requests) reject(ctx context.Context, p model.Principal, r Request, reason string) (Request, error) {
	from := r.State
	r.State, r.DecidedBy, r.Reason = Rejected, model.Actor(p), reason
	return r, s.store.Decide(ctx, r, from, s.gate.entry(p, r, "review.reject"))
}

// Rejection refuses the plan of a zone.
type Rejection struct {
	PlanHash, Reason string
	// Drop holds the keys of the items that return to their live values. See change.KeyOf.
	Drop []string
}

// RejectPlan rejects the current plan of a zone, even without a request for a review, and takes some of
// its edits out of the saved zone. The caller must be an editor who may publish it.
func (s *Requests) RejectPlan(ctx context.Context, p model.Principal, ref string, in Rejection) (none Request, _ error) {
	if err := model.Require(p, model.RoleEditor); err != nil {
		return none, err
	}
	if err := mayAnswer(p, KindPlan); err != nil {
		return none, err
	}
	if err := model.JoinProblems(model.CheckMessage(in.Reason)); err != nil {
		return none, err
	}
	r, err := s.requestForPlan(ctx, p, ref, in.PlanHash)
	if err != nil {
		return none, err
	}
	if r.Subject != in.PlanHash {
		return none, change.Because(change.CodePlanChanged, "the plan of %s has changed, so nothing was rejected; review it again", r.ZoneName)
	}
	requested, err := s.gate.latest(ctx, r.Action)
	if err != nil {
		return none, err
	}
	if len(in.Drop) > 0 { // that also stops a queued change
		err = s.zones.Drop(ctx, p, r.ZoneName, in.Drop)
	} else {
		err = s.checkNotQueued(ctx, r)
	}
	if err != nil {
		return none, err
	}
	if requested.State == Open {
		return s.reject(ctx, p, requested, in.Reason)
	}
	r.By, r.Holders = "", model.Holders{}
	r.State, r.DecidedBy, r.Reason = Rejected, model.Actor(p), in.Reason
	return r, s.store.Add(ctx, r, s.gate.entry(p, r, "review.reject"))
}

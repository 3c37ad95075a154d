package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// ChangeOptions holds what the requests for a change have in common.
type ChangeOptions struct {
	Message string
	// AcceptDisruption alone selects the cluster's method without replay. Otherwise the change is safe,
	// and Accept names its intended effects.
	AcceptDisruption bool
	Accept           []string
	AcceptRolledBack bool
	// Override is an operator's reason to publish during a freeze.
	Override       string
	DryRun         bool
	IdempotencyKey string
	// SubmitsNext is that of rollout.Sides.
	SubmitsNext bool
	// Input, if set, is the request from which the operations were derived. The idempotency key then
	// belongs to it, because a retry may derive other operations.
	Input any
	// ChecksDrafts is that of change.Request.
	ChecksDrafts bool
	// Answer is an encoded response to store with the change. A retry of the request gets it back.
	Answer []byte
	// Losses holds the effects that the caller has found in the request.
	Losses []evidence.ImpactEffect
}

// ChangeSet is a request to run operations on one zone.
type ChangeSet struct {
	ChangeOptions
	Ops      []change.OpText
	SaveOnly bool // change the saved zone, and publish nothing
}

// ChangeResult is the outcome of a request for a change.
type ChangeResult struct {
	Change   *ChangeView     // nil for a dry run and with SaveOnly
	Ops      []change.Op     // in normal form
	Plan     *snapshot.Plan  // set for a dry run
	Impact   *rollout.Impact // set for a dry run, if the store supports previews
	Repeats  zone.Name       // set by a dry run, if the caller may not repeat an edit of this zone
	Replayed bool            // an earlier request with the same idempotency key made the change
	Answer   []byte          // the encoded response that the earlier request stored
}

// Submit runs operations on both the live and the saved zone, and leaves other drafts pending. It
// returns once the change is live or has to wait. A refusal is a *change.Reason.
//
// The caller must be an editor of the zone. To publish, the caller must also be an operator or an
// admin who may publish, or have a token with the publish action.
func (s *Changes) Submit(ctx context.Context, p model.Principal, ref string, set ChangeSet) (res ChangeResult, err error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return res, err
	}
	ops, err := ParseOpsOf(p, z.Name, set.Ops)
	if err != nil {
		return res, err
	}
	if set.SaveOnly {
		return ChangeResult{Ops: ops}, s.zones.RunOps(ctx, p, z, ops, set.DryRun)
	}
	if err := set.Check(p); err != nil {
		return res, err
	}
	if err := s.checkRecords(ctx, z, ops); err != nil {
		return res, err
	}
	set.Losses, err = s.UploadLosses(ctx, z, ops)
	if err != nil {
		return res, err
	}
	c := newChange(s.clock, p, change.KindOps, set.Message, nil)
	c.Scope = z.Name.String()
	c.AddZone(change.ZoneRef{ID: z.ID, Name: z.Name, Workspace: z.Workspace}, change.ZoneContent{Ops: ops})
	res, err = s.Send(ctx, p, c, set.ChangeOptions)
	res.Ops = ops
	return res, err
}

// checkRecords refuses operations that add a record which secondary name servers could not load.
func (s *Changes) checkRecords(ctx context.Context, z model.ZoneRow, ops []change.Op) error {
	if edit.PassInAnyZone(z.Name, ops) {
		return nil
	}
	live, err := s.liveZone(ctx, z.ID)
	if err != nil {
		return err
	}
	return edit.CheckOps(z.Name, live, ops)
}

// ParseOpsOf is like change.ParseOps, but also checks that p may change the items.
func ParseOpsOf(p model.Principal, apex zone.Name, texts []change.OpText) ([]change.Op, error) {
	ops, err := change.ParseOps(apex, texts)
	for i := 0; err == nil && i < len(ops); i++ {
		err = mayChangeItem(p, ops[i].Item)
	}
	return ops, err
}

// mayChangeItem enforces the record limits of p's token.
func mayChangeItem(p model.Principal, i change.Item) error {
	if !model.LimitsRecords(p) {
		return nil
	}
	name, err := zone.ParseOwner(i.Name)
	if !i.IsRecords() || err != nil {
		return fmt.Errorf("changing %s is %w", i, model.ErrOutOfScope)
	}
	return model.MayChangeRecord(p, name, i.Type)
}

// MayChange checks that p, who is an editor of a zone, may publish edits of it.
func MayChange(p model.Principal) error {
	switch {
	case p.Scope == nil && !p.Operator && !model.PublishesAsAdmin(p):
		return fmt.Errorf("%w: publishing needs an operator or a token with the action publish; an operator can also let the "+
			"workspace's admins publish, with gdn workspace admin-publish WORKSPACE on", model.ErrForbidden)
	case !model.ScopeAllows(p.Scope, model.TokenEditRecords) || !model.ScopeAllows(p.Scope, model.TokenPublishRecords):
		return fmt.Errorf("publishing a change is %w; it needs the actions edit and publish", model.ErrOutOfScope)
	}
	return nil
}

// Check verifies that p may edit and publish with the options, and that they are valid.
func (o ChangeOptions) Check(p model.Principal) error {
	consent := change.Consent{Disruption: o.AcceptDisruption, RolledBack: o.AcceptRolledBack}
	if o.Override != "" && model.RequireOperator(p) != nil {
		return fmt.Errorf("%w: only an operator can override a freeze", model.ErrForbidden)
	}
	invalid := model.JoinProblems(model.CheckMessage(o.Message), model.CheckMessage(o.Override), rollout.CheckAccepted(o.Accept), checkKey(o.IdempotencyKey))
	return cmp.Or(MayChange(p), mayConsent(p, nil, consent), invalid)
}

// Send submits c, or only checks it in a dry run. The caller must have checked the options, and that p
// may edit the items.
func (s *Changes) Send(ctx context.Context, p model.Principal, c *change.Change, o ChangeOptions) (res ChangeResult, err error) {
	c.Consent = change.Consent{Disruption: o.AcceptDisruption, RolledBack: o.AcceptRolledBack}
	c.Safe, c.Accept = !o.AcceptDisruption || len(o.Accept) > 0, o.Accept
	c.Method = rollout.EncodeRequest(&rollout.RolloutRequest{Override: o.Override})
	c.ChecksDrafts = o.ChecksDrafts
	c.Content.Answer = o.Answer
	if o.DryRun {
		res, err = s.dryRun(ctx, p, c, o.SubmitsNext)
		res.addLosses(o.Losses)
		return res, err
	}
	if err := s.checkLosses(ctx, p, c, o.Losses); err != nil {
		return res, err
	}
	if o.Input == nil {
		o.Input = []any{c.Zones, c.Content, c.Consent, c.Accept, c.Message, c.Method, c.Reverts}
	}
	request, err := requestOf(p, string(c.Kind), o.IdempotencyKey, o.Input)
	if err != nil {
		return res, err
	}
	if err := s.state.Restore.Await(ctx); err != nil {
		return res, err
	}
	stored, err := s.classifyUpload(ctx, c)
	if err == nil && stored == nil {
		stored, err = s.queue.Submit(ctx, c, request)
	}
	if err == nil && stored.ID == c.ID && stored.State == change.Queued {
		stored = s.refuseEarly(ctx, stored, c.Content)
	}
	if err != nil {
		return res, err
	}
	return s.resultOf(ctx, p, stored, stored.ID != c.ID)
}

// Earlier returns the result of the operations that were sent with the same idempotency key and
// input. It is zero if there were none.
func (s *Changes) Earlier(ctx context.Context, p model.Principal, o ChangeOptions) (res ChangeResult, _ error) {
	request, err := requestOf(p, string(change.KindOps), o.IdempotencyKey, o.Input)
	if err != nil {
		return res, err
	}
	stored, err := s.queue.rejoin(ctx, request)
	if stored == nil || err != nil {
		return res, err
	}
	if err := s.queue.loadContent(ctx, stored); err != nil {
		return res, err
	}
	res, err = s.resultOf(ctx, p, stored, true)
	res.Answer = stored.Content.Answer
	return res, err
}

// resultOf returns the receipt of a submitted change, or the reason why it has failed.
func (s *Changes) resultOf(ctx context.Context, p model.Principal, stored *change.Change, replayed bool) (ChangeResult, error) {
	res := ChangeResult{Replayed: replayed}
	if stored.State.Final() && stored.State != change.Published {
		return res, whyEnded(stored)
	}
	res.Change = s.Receipt(ctx, p, stored)
	return res, nil
}

// whyEnded returns the error for the request of a change that has ended unpublished.
func whyEnded(c *change.Change) error {
	why := *c.Reason
	if c.Version != 0 || c.State == change.Cancelled {
		ended := fmt.Sprintf("change %s ended as %s: ", c.ID, c.State)
		why.Message = ended + why.Message
		if why.Cause != "" {
			why.Cause = ended + why.Cause
		}
	}
	return &why
}

// dryRun returns the plan of c and its impact, which show what needs consent. If a draft conflicts with
// an edit that is published alone, it returns both the plan and that refusal.
func (s *Changes) dryRun(ctx context.Context, p model.Principal, c *change.Change, submitsNext bool) (res ChangeResult, err error) {
	c.Consent = everyConsent
	c.DryRun = true
	requested := slices.Clone(c.Content.Zones)
	var mg *merged
	impact, err := s.queue.merger.pipeline.previews.DryRun(ctx, p, func() (_ rollout.Sides, _ *snapshot.Plan, err error) {
		copy(c.Content.Zones, requested) // each build replaces the edits with those that it makes
		mg, res, err = s.plan(ctx, p, c)
		if err != nil {
			return rollout.Sides{}, nil, err
		}
		sides := mg.Sides()
		sides.SubmitsNext = submitsNext
		return sides, res.Plan, nil
	})
	res.Impact = impact
	if res.Impact != nil {
		mg.addUndoEffects(res.Impact)
		rollout.MarkHarm(res.Plan, res.Impact.Effects)
	}
	if err == nil && mg.conflict != nil {
		return res, mg.conflict
	}
	return res, err
}

// plan builds the dry run c on the live version. The result lacks only its impact.
func (s *Changes) plan(ctx context.Context, p model.Principal, c *change.Change) (_ *merged, res ChangeResult, _ error) {
	mg, err := s.queue.merger.preview(ctx, c)
	if err != nil {
		return nil, res, err
	}
	s.queue.merger.builder.MarkOlderWarnings(&mg.Preview)
	mg.warnOfUncompared()
	ofSaved, err := mg.savedWarnings(c)
	if err != nil {
		return nil, res, err
	}
	res.Plan = mg.Plan
	res.Plan.Warnings = append(res.Plan.Warnings, ofSaved...)
	if c.IsUndo() {
		res.Plan.Warnings = append(res.Plan.Warnings, mg.cacheWarnings()...)
	}
	if !p.Operator {
		build.ConcealPlan(res.Plan)
		res.Repeats = mg.HideRepeats(p)
	}
	res.Plan.Warnings = append(res.Plan.Warnings, reviewWarnings(&mg.draft, c)...)
	if c.Priority() >= change.PriorityOperator { // it will not wait for older changes
		if err := s.queue.overtakeFor(ctx, p, &mg.draft); err != nil {
			return nil, res, err
		}
	}
	s.queue.merger.pipeline.sendOwners(ctx, &mg.Preview, c.Workspace)
	return mg, res, nil
}

// DirectoryProblems is [rollout.Previews.DirectoryProblems].
func (s *Changes) DirectoryProblems(ctx context.Context, z *zone.Zone) ([]model.Problem, error) {
	return s.queue.merger.pipeline.previews.DirectoryProblems(ctx, z)
}

// Receipt describes a change that p has just made. The change is accepted, so if the nodes cannot be
// counted, the result only lacks their numbers.
func (s *Changes) Receipt(ctx context.Context, p model.Principal, c *change.Change) *ChangeView {
	nodes, err := s.presence.RecentCensus(ctx)
	if err != nil {
		nodes = new(fleet.Census)
	}
	v, _ := s.viewOf(ctx, p, c, nodes)
	v, _ = s.withAftermath(ctx, p, v, c)
	return &v
}

// refuseEarly fails a waiting change that could not be published now, unless an earlier change of
// its zones may make the difference. Each check costs a build, so only one runs at a time. A skipped
// check or an error leaves the decision to the change's turn.
func (s *Changes) refuseEarly(ctx context.Context, c *change.Change, content *change.Content) *change.Change {
	f := change.Filter{Open: true}
	for _, z := range c.Zones {
		f.Zones = append(f.Zones, string(z.ID))
	}
	if len(f.Zones) != 1 || !s.checking.TryLock() {
		return c
	}
	defer s.checking.Unlock()
	others, err := s.store.List(ctx, f, model.Page{After: c.ID, Limit: model.MaxPage})
	if err != nil || slices.ContainsFunc(others, func(o *change.Change) bool { return o.Touches(c.Zones[0].ID) }) {
		return c
	}
	trial := *c
	trial.Content = content
	_, err = s.queue.merger.preview(ctx, &trial)
	why, refused := errors.AsType[*change.Reason](err)
	if !refused {
		return c
	}
	refuse(&trial, why)
	trial.Refused = true
	if n, err := s.store.Update(ctx, []*change.Change{&trial}); n == 0 || err != nil {
		return c
	}
	return &trial
}

// preview merges c alone, or returns the *change.Reason for which it would be refused before replay.
func (m *merger) preview(ctx context.Context, c *change.Change) (*merged, error) {
	done, err := m.builder.BuildSlotFor(ctx, model.Principal{Workspace: c.Workspace})
	if err != nil {
		return nil, err
	}
	defer done()
	saved, err := m.builder.ReadSaved(ctx)
	if err != nil {
		return nil, err
	}
	saved.ForTenant = true
	mg, left, err := m.check(ctx, saved, []*change.Change{c})
	if err != nil {
		return nil, err
	}
	if why := left[c]; why != nil {
		if why.Code == change.CodeDraft && mg.conflict != nil { // that one names the editor
			return nil, mg.conflict
		}
		return nil, why
	}
	return mg, nil
}

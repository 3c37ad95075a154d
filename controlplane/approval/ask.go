package approval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file decides which saved edits a new request holds.

// Ask requests that a colleague publishes p's saved edits of a zone as they are now. Asking again for the
// same edits returns the open request. It requires the editor role.
func (s *Requests) Ask(ctx context.Context, p model.Principal, ref, message string) (none Request, _ error) {
	if err := model.JoinProblems(model.CheckMessage(message)); err != nil {
		return none, err
	}
	ids, err := s.lookUp(ctx, p, ref)
	if err != nil {
		return none, err
	}
	waiting, err := s.waitingIn(ctx, p, p.Workspace, func(r Request) bool { return r.IsOpenPlan() && slices.Contains(ids, r.Zone) })
	if err != nil {
		return none, err
	}
	done, err := s.builder.BuildSlotFor(ctx, p)
	if err != nil {
		return none, err
	}
	defer done()
	saved, err := s.builder.ReadSaved(ctx)
	if err != nil {
		return none, err
	}
	d, err := s.draftOf(ctx, p, saved, ids, ref)
	if err != nil {
		return none, err
	}
	own := editsToRequest(d, p.Email)
	for _, r := range waiting {
		if holdsExactly(d, r.review(), own) {
			r.Warning = s.warningFor(ctx, saved, d, own)
			return r, nil
		}
	}
	if len(waiting) >= MaxOpenPlans {
		why := change.Because(change.CodeState, "zone %s already has %d open review requests", d.Name, MaxOpenPlans)
		return none, change.WithFix(why, "have some of them published or rejected")
	}
	r, err := s.requestFor(ctx, p, saved, d, own)
	if err != nil {
		return none, err
	}
	r.Message = message
	return r, s.store.Add(ctx, r, s.gate.entry(p, r, "review.request"))
}

// lookUp returns the IDs that one of an editor's zones has had.
func (s *Requests) lookUp(ctx context.Context, p model.Principal, ref string) ([]zone.ID, error) {
	if err := model.Require(p, model.RoleEditor); err != nil {
		return nil, err
	}
	owners, err := s.resolver.LookUpZone(ctx, ref, p.Workspace)
	if err == nil && (len(owners) == 0 || !model.ScopeCoversRef(p.Scope, ref)) {
		err = fmt.Errorf("zone %.300q: %w", ref, model.ErrNotFound)
	}
	return slices.Sorted(maps.Keys(owners)), err
}

// draftOf returns the draft of the zone that lookUp found, or an error if it has no edits.
func (s *Requests) draftOf(ctx context.Context, p model.Principal, saved *build.Saved, ids []zone.ID, ref string) (*build.ZoneDraft, error) {
	if err := cmp.Or(saved.Unverified, saved.Unloaded(ids...)); err != nil {
		return nil, err
	}
	for _, id := range ids {
		if e := saved.Excluded[id]; e != nil {
			return nil, build.ConcealError(&model.ProblemsError{Problems: []model.Problem{e.Problem}})
		}
		z := cmp.Or(saved.Find(id).Zone, model.ZoneIn(saved.Old, id))
		if z == nil {
			continue
		}
		d, err := s.builder.SavedDraft(ctx, saved, p.Workspace, z.Name)
		if err != nil || (d != nil && len(d.Edits) > 0) {
			return d, err
		}
	}
	return nil, change.Because(change.CodeNoChanges, "zone %s has no saved edits to review", ref)
}

// editsToRequest returns the edits that a user means. A rejected edit, or one without an editor, must
// not travel unnoticed with new work, so it is included only if the user has nothing else to request.
func editsToRequest(d *build.ZoneDraft, user string) build.ItemEdits {
	candidates := d.Edits.Where(func(e *build.ItemEdit) bool { return e.IsBy(user) || e.LacksEditor() })
	if len(candidates) == 0 { // the user asks on behalf of others, such as a pipeline
		candidates = d.Edits
	}
	usual := candidates.Without(candidates.Where((*build.ItemEdit).LacksEditor))
	for _, r := range d.Requests {
		// An author who corrects a part of a rejected request still wants the rest of it.
		if r.Rejected && !d.IsRevised(r) {
			usual = usual.Without(d.RejectedBy(r.ID))
		}
	}
	isRequested := slices.ContainsFunc(d.Requests, func(r model.PlanReview) bool { return holdsExactly(d, r, usual) })
	if len(usual) == 0 || isRequested {
		return candidates
	}
	return usual
}

// holdsExactly reports whether r is an open request for these edits.
func holdsExactly(d *build.ZoneDraft, r model.PlanReview, edits build.ItemEdits) bool {
	own, _, ok := d.Pending(r)
	return ok && !r.Rejected && len(own) == len(edits) && len(own.Without(edits)) == 0
}

// requestFor returns a new request for some edits, and for those that they depend on.
func (s *Requests) requestFor(ctx context.Context, p model.Principal, saved *build.Saved, d *build.ZoneDraft, own build.ItemEdits) (none Request, _ error) {
	pre, needed, err := s.previewWithNeeded(ctx, saved, d, own)
	if err != nil {
		return none, err
	}
	// A request must not leave the user's own protection behind because it was once rejected.
	if forgotten := protectionsLeftOut(&pre, d).Where(func(e *build.ItemEdit) bool { return e.IsBy(p.Email) }); len(forgotten) > 0 {
		own = slices.Concat(own, forgotten)
		pre, needed, err = s.previewWithNeeded(ctx, saved, d, own)
		if err != nil {
			return none, err
		}
	}
	// The user's own rejected edits are requested again if the new ones need them.
	own = slices.Concat(own, needed.Where(func(e *build.ItemEdit) bool { return e.IsBy(p.Email) || e.LacksEditor() }))
	needed = needed.Without(own)
	if rejected := needed.Where((*build.ItemEdit).IsRejected); len(rejected) > 0 {
		why := change.Because(change.CodeReview, "your edits depend on %s, which was rejected", draftOfOthers(d, rejected, p.Email))
		return none, change.WithFix(why, "its editor must request it again first")
	}
	all := slices.Concat(own, needed)
	if err := s.checkNotUpdated(ctx, d, all); err != nil {
		return none, err
	}
	r := s.newPlanRequest(p, d, pre.Plan.PlanHash, own)
	if shared := draftOfOthers(d, all, p.Email); shared != "" {
		r.Summary += "; includes " + shared
		if saved.NeedsReview(d.ID()) && len(all.Users()) > 1 {
			r.Summary += ", so it needs a third person"
		}
	}
	if again := own.Where((*build.ItemEdit).IsRejected); len(again) > 0 {
		r.Summary += "; repeats the rejected edit of " + d.Describe(again)
	}
	if why := pre.WhyUnprotected(d.ID()); why != nil {
		r.Warning = why.Message
		r.Summary += "; needs the protection in " + cmp.Or(draftOfOthers(d, protectionsLeftOut(&pre, d), p.Email), "another draft")
	}
	r.Content = model.RequestContent{PlanHash: r.Subject, Disruptions: build.Disruptions(pre.Plan.Zones)}
	for i, e := range all {
		requested := e.Requested()
		requested.Needed = i >= len(own)
		r.Content.Edits = append(r.Content.Edits, requested)
	}
	r.Adopted = own.Where((*build.ItemEdit).LacksEditor).Keys()
	r.Amends, err = amendRejections(d, own)
	return r, err
}

// warningFor returns the Request.Warning of an open request for some edits.
func (s *Requests) warningFor(ctx context.Context, saved *build.Saved, d *build.ZoneDraft, own build.ItemEdits) string {
	pre, _, err := s.previewWithNeeded(ctx, saved, d, own)
	if err != nil { // its publisher will get this error
		return ""
	}
	return model.Given(pre.WhyUnprotected(d.ID()), change.Reason{}).Message
}

// protectionsLeftOut returns the edits without which a plan would expose something.
func protectionsLeftOut(pre *build.Preview, d *build.ZoneDraft) build.ItemEdits {
	_, items := pre.Unprotected(d.ID())
	return d.Edits.Where(func(e *build.ItemEdit) bool { return slices.Contains(items, e.Item) })
}

func (s *Requests) newPlanRequest(p model.Principal, d *build.ZoneDraft, hash string, edits build.ItemEdits) Request {
	r := s.gate.newRequest(p, Action{
		Workspace: d.Workspace, Kind: KindPlan, Subject: hash, Zone: d.ID(), ZoneName: d.Name.String(),
		Summary: fmt.Sprintf("publish the saved edits of %s: %s", d.Name, d.Describe(edits)),
	})
	r.Revision = d.Revision
	return r
}

// draftOfOthers describes those of some edits that others than the user have made, or returns "".
func draftOfOthers(d *build.ZoneDraft, edits build.ItemEdits, user string) string {
	others := slices.DeleteFunc(edits.Users(), func(editor string) bool { return editor == user })
	if len(others) == 0 {
		return ""
	}
	theirs := edits.Where(func(e *build.ItemEdit) bool { return slices.ContainsFunc(others, e.IsBy) })
	return fmt.Sprintf("the draft of %s by %.500s", d.Describe(theirs), strings.Join(others, ", "))
}

// maxDependencyTries limits the other drafts that are tried one by one. Each try costs a build.
const maxDependencyTries = 20

// previewWithNeeded builds some edits together with the others without which the zone is invalid.
func (s *Requests) previewWithNeeded(ctx context.Context, saved *build.Saved, d *build.ZoneDraft, own build.ItemEdits) (build.Preview, build.ItemEdits, error) {
	inseparable := d.Inseparable(own)
	others := d.Edits.Without(own).Without(inseparable)
	groups := d.BySubject(others)
	subjects := slices.Sorted(maps.Keys(groups))
	tries := []build.ItemEdits{nil}
	for _, subject := range subjects[:min(len(subjects), maxDependencyTries)] {
		tries = append(tries, groups[subject])
	}
	if len(subjects) > 1 {
		tries = append(tries, others.Without(others.Where((*build.ItemEdit).IsRejected)))
	}
	var firstErr error
	for _, extra := range tries {
		needed := slices.Concat(inseparable, extra)
		pre, err := s.builder.PreviewEdits(ctx, saved, d, slices.Concat(own, needed))
		if _, invalid := errors.AsType[*model.ProblemsError](err); !invalid {
			return pre, needed, err
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return build.Preview{}, nil, firstErr
}

// checkNotUpdated fails if no version has a dynamic update of an edited record set yet. The plan would
// show an old value that nodes no longer serve, and the next fold would void the request.
func (s *Requests) checkNotUpdated(ctx context.Context, d *build.ZoneDraft, edits build.ItemEdits) error {
	open, err := s.store.OpenChanges(ctx, d.ID())
	for _, c := range open {
		if !c.Logged {
			continue
		}
		if updated := writtenBy(c, d, edits); len(updated) > 0 {
			why := change.Because(change.CodeState, "a dynamic update has just changed %s, and the plan cannot show that yet", d.Describe(updated))
			return change.WithFix(why, "request the review again after the current rollout")
		}
	}
	return err
}

// writtenBy returns those of some edits whose items a change writes.
func writtenBy(c *change.Change, d *build.ZoneDraft, edits build.ItemEdits) build.ItemEdits {
	written, addsOrRemoves := map[change.Item]bool{}, false
	for i, content := range c.Content.Zones {
		if c.Zones[i].ID != d.ID() {
			continue
		}
		addsOrRemoves = content.Add || content.Remove
		for _, op := range content.Ops {
			written[op.Item] = true
		}
		for _, e := range content.Edits {
			written[e.Item] = true
		}
	}
	return edits.Where(func(e *build.ItemEdit) bool { return written[e.Item] || (e.IsZone() && addsOrRemoves) })
}

// amendRejections returns the new content of the rejections that change when some edits are requested.
// It also ends those beyond MaxIdleRejections.
func amendRejections(d *build.ZoneDraft, requested build.ItemEdits) (map[string]model.RequestContent, error) {
	amended, idle := map[string]model.RequestContent{}, 0
	for _, r := range slices.Backward(d.Requests) {
		if !r.Rejected {
			continue
		}
		rest, err := d.Lift(r, requested)
		if err != nil {
			return nil, err
		}
		if len(d.RejectedBy(r.ID)) == 0 {
			idle++
			if idle > MaxIdleRejections {
				rest.Edits = nil
			}
		}
		if len(rest.Edits) < len(r.Edits) || len(rest.Edits) == 0 {
			amended[r.ID] = rest
		}
	}
	return amended, nil
}

package build

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file builds the plans that review limits to a part of the saved edits.

// ForApply returns o for an apply by p. expected is the hash that the apply names, or "".
func ForApply(o Options, p model.Principal, expected string) Options {
	o.expected = expected
	if namesZones := o.Scope != nil && NamesZones(o.Scope); !namesZones && !model.IsTenant(p) {
		o.operatorOf = &p.Workspace
	}
	return o
}

// An omission holds the edits that a plan leaves out of one zone.
type omission struct {
	draft *ZoneDraft
	edits ItemEdits
}

// previewReviewed builds the edits of the request that r expects, or else the selection without what
// review keeps out.
func (s *Builder) previewReviewed(ctx context.Context, saved *Saved, sel *Selection, r Options) (Preview, error) {
	// An omitted item keeps its live value, which must be trustworthy.
	if r.LiveOnly || saved.Unverified != nil {
		return s.previewWithout(ctx, saved, sel, r, nil, nil)
	}
	if pre, found, err := s.previewRequest(ctx, saved, sel, r); found || err != nil {
		return pre, err
	}
	drafts, err := s.draftsUnderReview(ctx, saved, sel)
	if err != nil {
		return Preview{}, err
	}
	var omitted []omission
	var warnings []snapshot.Problem
	warn := func(d *ZoneDraft, code, cause, fix string) {
		warnings = append(warnings, snapshot.Problem{Zone: d.Name, ID: d.ID(), Code: code, Message: cause + "; " + fix, Cause: cause})
	}
	skipsTenant := false
	for _, d := range drafts {
		rejected := d.Edits.Where((*ItemEdit).IsRejected)
		ofTenant := r.operatorOf != nil && *r.operatorOf != d.Workspace
		if ofTenant && len(rejected) < len(d.Edits) {
			skipsTenant = true
			omitted = append(omitted, omission{d, d.Edits})
			warn(d, model.CodeZoneLeftOut, "left out its saved edits, because its workspace requires review",
				"to publish them as the reviewer, run gdn apply --safe --zone "+d.Name.String())
			continue
		}
		if len(rejected) > 0 {
			omitted = append(omitted, omission{d, rejected})
		}
		for _, request := range d.Requests {
			if len(d.RejectedBy(request.ID)) > 0 {
				warn(d, model.CodeEditRejected, "left out "+d.describeRejection(&request),
					"its editor can take it back, or run gdn review request "+d.Name.String())
			}
		}
	}
	pre, err := s.previewWithout(ctx, saved, sel, r, omitted, warnings)
	if skipsTenant && r.expected != "" && (err != nil || !pre.Matches(r.expected)) {
		r.operatorOf = nil // the hash may be from gdn plan, which shows every workspace
		return s.previewReviewed(ctx, saved, sel, r)
	}
	return pre, err
}

// draftsUnderReview returns the drafts of the selected zones whose workspaces require review.
func (s *Builder) draftsUnderReview(ctx context.Context, saved *Saved, sel *Selection) ([]*ZoneDraft, error) {
	ofOneWorkspace := sel != nil && sel.Workspace != ""
	if !saved.AnyReview() || (ofOneWorkspace && !saved.reviewed[sel.Workspace]) {
		return nil, nil
	}
	var ids []zone.ID
	for z := range s.Compose(saved, snapshot.Sources{Saved: sel.Includes}, false).Selected() {
		if z.Pending && saved.reviewed[z.Workspace] {
			ids = append(ids, z.ID)
		}
	}
	return s.zoneDrafts(ctx, saved, ids, saved.servedForm)
}

// previewRequest builds the edits of the open request whose hash r expects, if sel includes its zone.
func (s *Builder) previewRequest(ctx context.Context, saved *Saved, sel *Selection, r Options) (_ Preview, found bool, _ error) {
	if r.expected == "" {
		return Preview{}, false, nil
	}
	id, err := s.drafts.RequestedZone(ctx, r.expected)
	in := saved.Find(id)
	z := cmp.Or(in.Zone, model.ZoneIn(saved.Old, id))
	if err != nil || z == nil || !sel.Includes(z, in.Workspace) {
		return Preview{}, false, err
	}
	d, err := s.SavedDraft(ctx, saved, in.Workspace, z.Name)
	if err != nil || d == nil {
		return Preview{}, false, err
	}
	for _, request := range d.Requests {
		if request.Rejected || request.PlanHash != r.expected {
			continue
		}
		own, needed, ok := d.Pending(request)
		if !ok || len(own) == 0 {
			continue
		}
		pre, err := s.previewOnly(ctx, saved, d, slices.Concat(own, needed), r.HoldBroken)
		if err == nil && len(pre.Plan.Held) == 0 {
			// The hash of a plan also covers the objects that it leaves alone, but those do not void a request.
			pre.Plan.PlanHash = request.PlanHash
			pre.Request = &request
		}
		return pre, true, err
	}
	return Preview{}, false, nil
}

// PreviewEdits builds some edits of a zone for one of its editors. The caller must hold a build slot.
func (s *Builder) PreviewEdits(ctx context.Context, saved *Saved, d *ZoneDraft, edits ItemEdits) (Preview, error) {
	rows := *saved
	rows.ForTenant = true
	rows.vouched = true // an operator can publish an unverified zone
	pre, err := s.previewOnly(ctx, &rows, d, edits, false)
	return pre, ConcealError(err)
}

func (s *Builder) previewOnly(ctx context.Context, saved *Saved, d *ZoneDraft, edits ItemEdits, holdBroken bool) (Preview, error) {
	sel, err := s.ResolveScope(ctx, ScopeForEditor(d.IDs, d.Workspace))
	if err != nil {
		return Preview{}, err
	}
	var omitted []omission
	if others := d.Edits.Without(edits); len(others) > 0 {
		omitted = append(omitted, omission{d, others})
	}
	return s.previewWithout(ctx, saved, sel, Options{HoldBroken: holdBroken}, omitted, nil)
}

// previewWithout builds the selection with some items at their live values, as warnings explain.
func (s *Builder) previewWithout(ctx context.Context, saved *Saved, sel *Selection, r Options, omitted []omission, warnings []snapshot.Problem) (Preview, error) {
	if len(omitted) == 0 {
		return s.previewAllowed(ctx, saved, sel, r)
	}
	rows := *saved
	rows.Zones = slices.Clone(rows.Zones)
	r.unselected = map[zone.ID]bool{}
	for _, o := range omitted {
		d := o.draft
		if rest := d.Edits.Without(o.edits); len(rest) == 0 || len(d.Inseparable(rest)) > 0 {
			for _, id := range d.IDs {
				r.unselected[id] = true
			}
		} else if err := s.resetItems(ctx, &rows, o); err != nil {
			return Preview{}, err
		}
	}
	pre, err := s.previewAllowed(ctx, &rows, sel, r)
	if invalid, ok := errors.AsType[*model.ProblemsError](err); ok {
		// The other edits of a zone may depend on a rejected one.
		for _, w := range model.ProblemsOf(warnings) {
			if slices.ContainsFunc(invalid.Problems, func(p model.Problem) bool { return p.Zone == w.Zone }) {
				invalid.Problems = append(invalid.Problems, w)
			}
		}
	}
	if err != nil {
		return Preview{}, err
	}
	pre.Saved = saved
	pre.partial = true
	pre.rejected = map[zone.ID]ItemEdits{}
	for _, o := range omitted {
		pre.rejected[o.draft.ID()] = o.edits.Where((*ItemEdit).IsRejected)
	}
	pre.Plan.Warnings = append(pre.Plan.Warnings, warnings...)
	return pre, nil
}

// resetItems gives the omitted items their live values in rows.
func (s *Builder) resetItems(ctx context.Context, rows *Saved, o omission) (err error) {
	live := o.draft.live
	if live != nil {
		live, _, err = SavedForm(ctx, s.store, live, rows.Live.Version)
		if err != nil {
			return err
		}
	}
	var omitted []change.Edit
	for _, e := range o.edits {
		omitted = append(omitted, e.Edit)
	}
	at, _ := rows.Index(o.draft.ID())
	rows.Zones[at].Zone, err = change.TakeItems(rows.Zones[at].Zone, live, omitted)
	return err
}

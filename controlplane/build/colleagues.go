package build

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file finds the saved edits that are not the caller's own; see model.Credential.IsColleagueOf.

// ColleaguesAtRisk returns the colleagues of p who have unpublished edits of some zones, which a discard
// could drop. The keys are those of model.DraftEdit.Item.
func (s *Builder) ColleaguesAtRisk(ctx context.Context, p model.Principal, ids []zone.ID) (map[string][]string, error) {
	edits, err := s.drafts.DraftEdits(ctx, ids)
	me := model.CredentialOf(p)
	names := map[string][]string{}
	for _, id := range ids {
		for _, e := range edits[id] {
			// A discard is permanent, so a pipeline must not assume that such an edit is its own.
			mayBeOwners := me.Scoped && e.By.OnlyUser()
			isOthers := e.By.IsColleagueOf(me) || mayBeOwners
			if !e.Published && e.By.User != "" && isOthers {
				names[e.Item] = append(names[e.Item], e.By.NameFor(me))
			}
		}
	}
	return names, err
}

// PublishedEditors returns who saved the edits of an item that an apply has published last. It returns nil
// if the item was saved again since.
func (s *Builder) PublishedEditors(ctx context.Context, id zone.ID, item change.Item) (editors []model.Credential, _ error) {
	edits, err := s.drafts.DraftEdits(ctx, []zone.ID{id})
	for _, e := range edits[id] {
		if e.Published && e.By.User != "" && e.Item == change.KeyOf(item) {
			editors = append(editors, e.By)
		}
	}
	return editors, err
}

// ColleaguesIn returns the names of p's colleagues who have edits in a draft.
func ColleaguesIn(p model.Principal, d model.Draft) (names []string) {
	me := model.CredentialOf(p)
	for _, c := range d.Contributors {
		if c.IsColleagueOf(me) {
			names = append(names, c.NameFor(me))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// ColleagueEffects returns an effect for each zone in which p's apply of pre would publish the edits of a
// colleague by accident.
func (pre *Preview) ColleagueEffects(p model.Principal, drafts map[zone.ID]model.Draft) (effects []evidence.ImpactEffect) {
	me := model.CredentialOf(p)
	unintended := pre.unintendedEditors(p, drafts)
	for _, z := range pre.Plan.Zones {
		if len(unintended[z.ID]) == 0 {
			continue
		}
		// The revisions make consent end with a colleague's next edit, but not with the caller's.
		var names []string
		var revisions []int64
		for _, c := range unintended[z.ID] {
			names = append(names, c.NameFor(me))
			revisions = append(revisions, c.Revision)
		}
		slices.Sort(names)
		names = slices.Compact(names)
		id := evidence.EffectID(evidence.KindDraft, string(z.ID), fmt.Sprint(revisions))
		effects = append(effects, evidence.ImpactEffect{
			ID: id, Accept: id, Kind: evidence.KindDraft, Code: evidence.CodeColleagueEdits, Cause: evidence.CauseEdit, Harmful: true,
			Zone: z.Name.String(), Name: z.Name.String(),
			Before: "edits that " + plural.FirstNames(names, change.ShownNames) + " saved", After: "published",
		})
	}
	return effects
}

// unintendedEditors returns, by zone, the colleagues whose edits p may not mean to publish.
//
// A scoped token that may edit is a pipeline's, and means only its own. An operator or admin who has edits in
// the plan may have overlooked those of other users in the workspace. Anyone else is there to publish for others.
func (pre *Preview) unintendedEditors(p model.Principal, drafts map[zone.ID]model.Draft) map[zone.ID][]model.Contributor {
	me := model.CredentialOf(p)
	if me.Scoped && !model.ScopeAllows(p.Scope, model.TokenEditRecords) {
		return nil
	}
	others := map[zone.ID][]model.Contributor{}
	hasOwnEdits := false
	for _, z := range pre.Plan.Zones {
		for _, c := range drafts[z.ID].Contributors {
			switch {
			case !c.IsColleagueOf(me):
				hasOwnEdits = true
			case me.Scoped, c.User != me.User && pre.Find(z.ID).Workspace == p.Workspace:
				others[z.ID] = append(others[z.ID], c)
			}
		}
	}
	if !me.Scoped && !hasOwnEdits {
		return nil
	}
	return others
}

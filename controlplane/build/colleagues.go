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
// colleague by accident. That concerns only a scoped token that also edits. Operators, admins and tokens
// that can only publish exist to publish the edits of others.
func (pre *Preview) ColleagueEffects(p model.Principal, drafts map[zone.ID]model.Draft) (effects []evidence.ImpactEffect) {
	if p.Scope == nil || !model.ScopeAllows(p.Scope, model.TokenEditRecords) {
		return nil
	}
	me := model.CredentialOf(p)
	for _, z := range pre.Plan.Zones {
		names := ColleaguesIn(p, drafts[z.ID])
		if len(names) == 0 {
			continue
		}
		// The revisions make consent end with a colleague's next edit, but not with the caller's.
		var revisions []int64
		for _, c := range drafts[z.ID].Contributors {
			if c.IsColleagueOf(me) {
				revisions = append(revisions, c.Revision)
			}
		}
		id := evidence.EffectID(evidence.KindDraft, string(z.ID), fmt.Sprint(revisions))
		effects = append(effects, evidence.ImpactEffect{
			ID: id, Accept: id, Kind: evidence.KindDraft, Code: evidence.CodeColleagueEdits, Cause: evidence.CauseEdit, Harmful: true,
			Zone: z.Name.String(), Name: z.Name.String(),
			Before: "edits that " + plural.FirstNames(names, change.ShownNames) + " saved", After: "published",
		})
	}
	return effects
}

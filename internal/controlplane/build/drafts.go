package build

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// DraftStore knows who has edited the saved zones, and which workspaces require a second person.
type DraftStore interface {
	DraftEdits(ctx context.Context, ids []zone.ID) (map[zone.ID][]model.DraftEdit, error)
	ReviewedWorkspaces(ctx context.Context) (map[string]bool, error)
}

// AnyReview reports whether some workspace requires a second person.
func (r *Saved) AnyReview() bool { return len(r.reviewed) > 0 }

// NeedsReview reports whether a zone's workspace requires a second person.
func (r *Saved) NeedsReview(id zone.ID) bool { return r.reviewed[r.Find(id).Workspace] }

// Drafts returns who made the edits of each zone that pre changes, or nil if the store does not know. It
// reads them after the zones were read, so it cannot miss an editor.
func (s *Builder) Drafts(ctx context.Context, pre *Preview) (map[zone.ID]model.Draft, error) {
	if s.drafts == nil {
		return nil, nil
	}
	delta := pre.Snap.Delta(pre.Old)
	var ids []zone.ID
	for _, z := range slices.Concat(delta.Changed, delta.Removed) {
		ids = append(ids, z.ID)
	}
	edits, err := s.drafts.DraftEdits(ctx, ids)
	if err != nil {
		return nil, err
	}
	drafts := make(map[zone.ID]model.Draft, len(ids))
	removals := map[zone.Name][]model.DraftEdit{}
	for _, z := range delta.Removed {
		removals[z.Name] = editsBehind([]string{model.ItemZone}, edits[z.ID])
		drafts[z.ID] = draftOf(removals[z.Name], edits[z.ID])
	}
	for _, z := range delta.Changed {
		behind, err := editsBetween(model.ZoneIn(pre.Old, z.ID), z, edits[z.ID])
		if err != nil {
			return nil, fmt.Errorf("finding the editors of %s: %w", z.Name, err)
		}
		// The plan shows a zone that was deleted and created again as one change.
		drafts[z.ID] = draftOf(slices.Concat(behind, removals[z.Name]), edits[z.ID])
	}
	return drafts, nil
}

// editsBetween returns the edits that turned live, which may be nil, into next.
func editsBetween(live, next *zone.Zone, all []model.DraftEdit) ([]model.DraftEdit, error) {
	byOthers := slices.ContainsFunc(all, func(e model.DraftEdit) bool { return e.Editor != all[0].Editor || e.Holders != all[0].Holders })
	mayBeOnlyCeilings := live != nil && live.Ceilings != next.Ceilings
	if !byOthers && !mayBeOnlyCeilings { // this saves comparing the zones
		return all[:min(len(all), 1)], nil
	}
	differences, err := change.Between(live, next)
	var items []string
	for _, e := range differences {
		items = append(items, change.KeyOf(e.Item))
	}
	if live == nil {
		items = append(items, model.ItemZone)
	}
	return editsBehind(items, all), err
}

// editsBehind returns the edits that gave some items their saved values. Those are the unpublished ones.
// An item without any was published and rolled back, or left out of a publication.
func editsBehind(items []string, all []model.DraftEdit) (behind []model.DraftEdit) {
	pending, published := map[string][]model.DraftEdit{}, map[string][]model.DraftEdit{}
	for _, e := range all {
		if e.Published {
			published[e.Item] = append(published[e.Item], e)
		} else {
			pending[e.Item] = append(pending[e.Item], e)
		}
	}
	inBulk := map[bool]bool{} // by DraftEdit.Published
	for _, item := range items {
		switch {
		case pending[model.ItemAll] != nil:
			inBulk[false] = true
			behind = append(behind, pending[item]...)
		case pending[item] != nil:
			behind = append(behind, pending[item]...)
		default:
			inBulk[true] = inBulk[true] || lastRevision(published[model.ItemAll]) > lastRevision(published[item])
			behind = append(behind, published[item]...)
		}
	}
	for _, e := range all {
		if e.Item == model.ItemAll && inBulk[e.Published] {
			behind = append(behind, e)
		}
	}
	return behind
}

func lastRevision(edits []model.DraftEdit) (revision int64) {
	for _, e := range edits {
		revision = max(revision, e.Revision)
	}
	return revision
}

// draftOf returns the draft that consists of some of a zone's edits.
func draftOf(behind, all []model.DraftEdit) model.Draft {
	byEditor := func(a, b model.DraftEdit) int {
		return cmp.Or(strings.Compare(a.Editor, b.Editor), slices.Compare(a.Holders.All(), b.Holders.All()))
	}
	sorted := slices.SortedFunc(slices.Values(behind), byEditor)
	d := model.Draft{Revision: lastRevision(all)}
	for _, e := range slices.CompactFunc(sorted, func(a, b model.DraftEdit) bool { return a.Editor == b.Editor && a.Holders == b.Holders }) {
		d.Editors = append(d.Editors, e.Editor)
		d.Holders = append(d.Holders, e.Holders)
	}
	return d
}

// WhyNotReviewer returns why an author is no second person for the draft of a zone, or nil. An exempt
// pipeline publishes its own edits, but cannot review those of others.
func WhyNotReviewer(author change.Author, name zone.Name, d model.Draft) *change.Reason {
	publisher := change.HoldersOf(author)
	for i, editor := range d.Holders {
		var cause string
		switch shared := publisher.Shared(editor); {
		case author.Exempt && !editor.Within(publisher):
			cause = fmt.Sprintf("this token is exempt from review only for its own edits, and %s edited %s", d.Editors[i], name)
		case author.Exempt, shared == "":
			continue
		case editor.User == publisher.User:
			cause = fmt.Sprintf("you edited %s, and its workspace requires a second person to publish", name)
		default:
			cause = fmt.Sprintf("the workspace of %s requires a second person to publish; the credential of its editor %s and yours both "+
				"count as %s, who holds one or issued it as a token or recovery link", name, editor.User, shared)
		}
		why := change.Because(change.CodeReview, "%s", cause)
		if author.Operator { // their token may belong to another workspace, and their apply may cover all zones
			return change.WithFix(why, "have an admin of the workspace publish %s, and select other zones with --zone", name)
		}
		return change.WithFix(why, "ask a colleague with gdn review request %s", name)
	}
	return nil
}

// ReviewWarnings returns a warning for each zone of pre that p may not publish for lack of a second person.
func (pre *Preview) ReviewWarnings(p model.Principal, drafts map[zone.ID]model.Draft) (warnings []snapshot.Problem) {
	for _, z := range pre.Plan.Zones {
		if !pre.NeedsReview(z.ID) {
			continue
		}
		if why := WhyNotReviewer(change.AuthorOf(p), z.Name, drafts[z.ID]); why != nil {
			warnings = append(warnings, snapshot.Problem{Zone: z.Name, ID: z.ID, Code: why.Code, Message: why.Message, Cause: why.Cause})
		}
	}
	return warnings
}

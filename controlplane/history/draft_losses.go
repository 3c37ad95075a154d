package history

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// This file finds the saved edits of colleagues that a discard, a deletion, a restore or an import loses.

// Delete deletes a saved zone. No version has its draft, so the edits of colleagues need consent as in a
// discard. It requires the editor role.
func (h *ZoneHistory) Delete(ctx context.Context, p model.Principal, ref string, accepted []string) error {
	row, err := h.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return err
	}
	losses, err := h.lossesOfDeletion(ctx, p, row)
	if err != nil {
		return err
	}
	if err := change.RequireConsent(losses, accepted, "the zone has unpublished edits of others; nothing was deleted"); err != nil {
		return err
	}
	return h.restorer.zones.DeleteZone(ctx, p, ref)
}

func (h *ZoneHistory) lossesOfDeletion(ctx context.Context, p model.Principal, row model.ZoneRow) ([]evidence.ImpactEffect, error) {
	editors, err := h.builder.ColleaguesAtRisk(ctx, p, []zone.ID{row.ID})
	if err != nil || len(editors) == 0 {
		return nil, err
	}
	have, err := (&Restoration{Restorer: h.restorer}).read(ctx, p.Workspace, row.Name)
	if err != nil || have.zone == nil {
		return nil, err
	}
	saved, err := sortedConfig(have.zone)
	if err != nil {
		return nil, err
	}
	live, err := h.draftBase(ctx, p, row.ID, saved)
	if err != nil {
		return nil, err
	}
	if live == nil {
		live = &zone.Zone{ID: row.ID, Name: row.Name}
	}
	lost, err := droppedBetween(saved, live)
	return lost.effects(editors, row.Name, "this deletion"), err
}

// lossesOfRestore returns the effects of loading an earlier version.
func (h *ZoneHistory) lossesOfRestore(ctx context.Context, p model.Principal, r *Restoration) ([]evidence.ImpactEffect, error) {
	const operation = "this restore"
	if r.before != nil {
		saved, err := r.before.Config()
		if err != nil {
			return nil, err
		}
		saved.ID = r.before.ID
		return h.LossesOfReplacing(ctx, p, saved, r.after, operation)
	}
	editors, err := h.builder.ColleaguesAtRisk(ctx, p, []zone.ID{r.after.ID})
	if err != nil || len(editors) == 0 {
		return nil, err
	}
	// The deletion of the zone is a draft only while the zone is live.
	live, err := h.draftBase(ctx, p, r.after.ID, nil)
	if err != nil || live == nil {
		return nil, err
	}
	return lostWork{zoneItself: true}.effects(editors, r.after.Name, operation), nil
}

// LossesOfReplacing returns an effect for each colleague of p who loses a saved edit if next replaces saved.
// Objects that stay as they are may be missing from both. operation names the cause, as in "this import".
func (h *ZoneHistory) LossesOfReplacing(ctx context.Context, p model.Principal, saved, next *zone.Zone, operation string) ([]evidence.ImpactEffect, error) {
	editors, err := h.builder.ColleaguesAtRisk(ctx, p, []zone.ID{saved.ID})
	if err != nil || len(editors) == 0 {
		return nil, err
	}
	saved, next = withSortedRecords(saved), withSortedRecords(next)
	live, err := h.draftBase(ctx, p, saved.ID, saved)
	if err != nil {
		return nil, err
	}
	lost, err := droppedBetween(saved, next)
	lost.edits = slices.DeleteFunc(lost.edits, func(e change.Edit) bool {
		return keepsDraft(zonediff.Object(e.Item), live, saved, next)
	})
	return lost.effects(editors, saved.Name, operation), err
}

func withSortedRecords(z *zone.Zone) *zone.Zone {
	sorted := *z
	sorted.Records = slices.SortedFunc(slices.Values(z.Records), zone.Record.Compare)
	return &sorted
}

// draftBase returns the saved form of a live zone, or nil if it is not published. saved, which may be nil,
// supplies the details that the live version does not record.
func (h *ZoneHistory) draftBase(ctx context.Context, p model.Principal, id zone.ID, saved *zone.Zone) (*zone.Zone, error) {
	// A damaged live version must not prevent an edit. Its zones then count as unpublished.
	snap, err := h.open(ctx, p, 0)
	if err != nil && !errors.Is(err, archive.ErrDamaged) && snap == nil {
		return nil, err
	}
	served := model.ZoneIn(snap, id)
	if served == nil {
		return nil, nil
	}
	live, complete, err := build.SavedForm(ctx, h.restorer.store, served, snap.Meta().Version)
	if err != nil || complete {
		return live, err
	}
	return build.WithSources(live, saved), nil
}

// keepsDraft reports whether next has every edit of an object that leads from live, which may be nil, to saved.
// For example, a file that adds a second address to a name keeps the saved first one.
func keepsDraft(o zonediff.Object, live, saved, next *zone.Zone) bool {
	draft := zonediff.BetweenValues(o, o.In(live), o.In(saved))
	for _, state := range draft.StatesInValue(o.In(next)) {
		if state != zonediff.Live {
			return false
		}
	}
	if o.Kind != zonediff.Records {
		return true
	}
	// An added record counts as live whatever its TTL and proxying, but the draft has chosen those too.
	added := map[string]bool{} // by content
	for _, e := range draft {
		added[e.Path[0]] = e.Before == nil
	}
	overwrites := zonediff.BetweenValues(o, o.In(saved), o.In(next))
	return !slices.ContainsFunc(overwrites, func(e zonediff.Edit) bool { return added[e.Path[0]] })
}

// lostWork is what an operation takes from the draft of a zone.
type lostWork struct {
	zoneItself bool          // its saved creation or deletion
	edits      []change.Edit // each ends at the saved value
	subjectOf  func(change.Item) string
}

// droppedBetween returns the items of saved that next lacks or changes.
func droppedBetween(saved, next *zone.Zone) (lostWork, error) {
	edits, err := change.Between(next, saved)
	return lostWork{edits: edits, subjectOf: refused.Subjects(next, saved)}, err
}

// describe returns the text of each editor's loss.
func (w lostWork) describe(editors map[string][]string) (texts []string) {
	lost := map[string][]string{} // by user
	if w.zoneItself {
		for _, user := range editors[model.ItemZone] {
			lost[user] = []string{"the zone itself"}
		}
	}
	for _, e := range w.edits {
		for _, user := range slices.Concat(editors[change.KeyOf(e.Item)], editors[model.ItemAll]) {
			lost[user] = append(lost[user], w.subjectOf(e.Item))
		}
	}
	for _, user := range slices.Sorted(maps.Keys(lost)) {
		slices.Sort(lost[user])
		subjects := slices.Compact(lost[user])
		texts = append(texts, fmt.Sprintf("%s loses the saved edit of %s", user, plural.FirstNames(subjects, change.ShownNames)))
	}
	return texts
}

// effects returns an effect for each of the editors who loses something. The IDs cover the lost values, so
// consent ends when a colleague saves another.
func (w lostWork) effects(editors map[string][]string, name zone.Name, operation string) (losses []evidence.ImpactEffect) {
	values := sha256.New()
	for _, e := range w.edits {
		fmt.Fprintln(values, change.KeyOf(e.Item), e.After.Records, e.After.Body)
	}
	digest := fmt.Sprintf("%x", values.Sum(nil))
	for _, text := range w.describe(editors) {
		losses = append(losses, evidence.Loss(evidence.CodeDraftLost, name.String(), name.String(), operation, text, operation, digest))
	}
	return losses
}

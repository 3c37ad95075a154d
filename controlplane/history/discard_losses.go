package history

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// DiscardWarnings says whose saved edits a discard drops, other than the caller's, which waiting
// changes it makes fail, and which protections the remaining edits lose.
func DiscardWarnings(r *Restored) []string { return r.warnings }

// SafeParts returns the parts of a larger discard that loses no protection, if r loses one.
func SafeParts(r *Restored) []string { return r.safeParts }

func describeUnprotected(lost exposure.Findings) string {
	var hosts []string
	for _, host := range lost.Hosts() {
		hosts = append(hosts, host.String())
	}
	return fmt.Sprintf("the next publication would serve %s without %s", plural.FirstNames(hosts, change.ShownNames), lost.Names())
}

func errUnprotected(lost exposure.Findings, fix string) error {
	return change.WithFix(change.Because(change.CodeExposure, "%s", describeUnprotected(lost)), "%s", fix)
}

// lossesOf returns the DiscardWarnings of r.
func (h *ZoneHistory) lossesOf(ctx context.Context, p model.Principal, r *Restoration) ([]string, error) {
	ofColleagues, err := h.droppedWork(ctx, p, r)
	if err != nil {
		return nil, err
	}
	ofChanges, err := h.failedChanges(ctx, p, r)
	losses := slices.Concat(ofColleagues, ofChanges)
	if len(r.unprotected) > 0 {
		losses = append(losses, describeUnprotected(r.unprotected))
	}
	return losses, err
}

func (h *ZoneHistory) droppedWork(ctx context.Context, p model.Principal, r *Restoration) (warnings []string, _ error) {
	ids := []zone.ID{r.after.ID}
	if r.before != nil && r.before.ID != r.after.ID { // the zone was deleted and created again
		ids = append(ids, r.before.ID)
	}
	editors, err := h.builder.OtherEditors(ctx, ids, p.Email)
	if err != nil || len(editors) == 0 {
		return nil, err
	}
	lost := map[string][]string{} // by user
	if r.before == nil || len(ids) > 1 {
		for _, user := range editors[model.ItemZone] {
			lost[user] = []string{"the zone itself"}
		}
	}
	if r.before != nil {
		saved, err := sortedConfig(r.before)
		if err != nil {
			return nil, err
		}
		dropped, err := change.Between(r.after, saved)
		if err != nil {
			return nil, err
		}
		subjectOf := refused.Subjects(r.after, saved)
		for _, e := range dropped {
			for _, user := range slices.Concat(editors[change.KeyOf(e.Item)], editors[model.ItemAll]) {
				lost[user] = append(lost[user], subjectOf(e.Item))
			}
		}
	}
	for _, user := range slices.Sorted(maps.Keys(lost)) {
		slices.Sort(lost[user])
		subjects := slices.Compact(lost[user])
		warnings = append(warnings, fmt.Sprintf("%s loses the saved edit of %s", user, plural.FirstNames(subjects, change.ShownNames)))
	}
	return warnings, nil
}

// failedChanges predicts which waiting applies the queue will refuse because their edits are gone.
func (h *ZoneHistory) failedChanges(ctx context.Context, p model.Principal, r *Restoration) (warnings []string, _ error) {
	id := r.after.ID
	open, err := h.queue.List(ctx, change.Filter{Zones: []string{string(id)}, Open: true}, model.Page{Limit: change.MaxOpenWorkspace})
	if err != nil {
		return nil, err
	}
	open = slices.DeleteFunc(open, func(c *change.Change) bool {
		return c.Kind != change.KindApply || c.State != change.Queued || !c.Touches(id)
	})
	if err := h.queue.LoadContent(ctx, open); err != nil {
		return nil, err
	}
	result := change.Zone{Saved: r.after}
	for _, c := range open {
		name := "of an operator"
		if c.VisibleTo(p) {
			name = shortid.Of(c.ID) + " by " + c.Author.Label()
		}
		for i, content := range c.Content.Zones {
			if c.Zones[i].ID == id && (content.Remove || result.Discarded(content.Edits)) {
				warnings = append(warnings, "the waiting change "+name+" fails, because it has these edits")
			}
		}
	}
	return warnings, nil
}

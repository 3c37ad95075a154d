package history

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// DiscardLosses returns the effects of a discard: which colleagues lose saved edits, which waiting changes
// fail, and which protections the remaining edits lose. A restore has only the first kind.
func DiscardLosses(r *Restored) []evidence.ImpactEffect { return r.losses }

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

// lossesOf returns the DiscardLosses of r.
func (h *ZoneHistory) lossesOf(ctx context.Context, p model.Principal, r *Restoration) (losses []evidence.ImpactEffect, _ error) {
	ids := []zone.ID{r.after.ID}
	if r.before != nil && r.before.ID != r.after.ID { // the zone was deleted and created again
		ids = append(ids, r.before.ID)
	}
	editors, err := h.builder.ColleaguesAtRisk(ctx, p, ids)
	if err != nil {
		return nil, err
	}
	ofColleagues, err := droppedWork(editors, r.before, r.after)
	if err != nil {
		return nil, err
	}
	ofChanges, err := h.failedChanges(ctx, p, r)
	if err != nil {
		return nil, err
	}
	name := r.after.Name.String()
	add := func(code string, texts ...string) {
		for _, text := range texts {
			losses = append(losses, evidence.Loss(code, name, name, "this discard", text, r.Fingerprint()))
		}
	}
	add(evidence.CodeDraftLost, ofColleagues...)
	add(evidence.CodeChangeFails, ofChanges...)
	if len(r.unprotected) > 0 {
		add(evidence.CodeUnprotected, describeUnprotected(r.unprotected))
	}
	return losses, nil
}

// droppedWork returns one sentence for each editor who loses saved edits when a zone is reset to after.
// before is the saved zone, or nil if its deletion is saved.
func droppedWork(editors map[string][]string, before *gitops.Zone, after *zone.Zone) (warnings []string, _ error) {
	if len(editors) == 0 {
		return nil, nil
	}
	if before == nil {
		return lostWork{zoneItself: true}.describe(editors), nil
	}
	saved, err := sortedConfig(before)
	if err != nil {
		return nil, err
	}
	lost, err := droppedBetween(saved, after)
	lost.zoneItself = before.ID != after.ID
	return lost.describe(editors), err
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

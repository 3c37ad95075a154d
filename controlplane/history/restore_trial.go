package history

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// keepTrial adds the edits that are on trial to live, the target of a discard. Otherwise the saved zone
// would hold their reverse once the trial has succeeded. It returns nil if the trial removes the zone.
func (r *Restoration) keepTrial(ctx context.Context, live *zone.Zone, have savedContent) (*zone.Zone, error) {
	tried := r.trial.Zone(live.ID)
	if tried == nil {
		if have.row.ID == live.ID { // an undo or a sync deletes the saved zone only once it is live
			return live, nil
		}
		r.Notes = append(r.Notes, "the removal of the zone is on trial, so nothing was discarded; gdn undo ends the trial")
		return nil, nil
	}
	edits, err := change.Between(live.Served(), tried)
	if err != nil || len(edits) == 0 {
		return live, err
	}
	if have.zone != nil {
		saved, err := sortedConfig(have.zone)
		if err != nil {
			return nil, err
		}
		// A change set or an undo edits the saved zone only once it is live.
		edits = slices.DeleteFunc(edits, func(e change.Edit) bool {
			current, err := change.ItemsOf(saved).Get(e.Item)
			return err == nil && e.ServesAs(current, e.Before)
		})
	}
	if len(edits) == 0 {
		return live, nil
	}
	tried, _, err = build.SavedForm(ctx, r.store, tried, r.trial.Meta().Version)
	if err != nil {
		return nil, err
	}
	for _, e := range edits {
		r.kept = append(r.kept, change.KeyOf(e.Item))
	}
	r.Notes = append(r.Notes, fmt.Sprintf("the edits that are on trial in version %d stay saved; gdn undo ends the trial", r.trial.Meta().Version))
	return change.TakeItems(live, tried, edits)
}

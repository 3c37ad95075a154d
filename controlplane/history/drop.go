package history

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
)

// Drop returns some items of a saved zone to their live values, and leaves its other edits pending. keys are
// those of change.KeyOf. It requires the editor role.
func (h *ZoneHistory) Drop(ctx context.Context, p model.Principal, ref string, keys []string) error {
	row, err := h.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return err
	}
	live, version, err := h.published(ctx, p, model.RoleEditor, ref, 0)
	if _, unpublished := errors.AsType[*model.TargetError](err); unpublished {
		live, err = nil, nil
	} else if err == nil {
		live, _, err = build.SavedForm(ctx, h.store, live, version)
	}
	if err != nil {
		return err
	}
	r := Restoration{Restorer: h.restorer, action: model.ActionDrop}
	have, err := r.read(ctx, p.Workspace, row.Name)
	if err != nil {
		return err
	}
	if have.zone == nil {
		return &model.ZoneChangedError{Zone: row.Name.String()}
	}
	want, err := withLiveItems(have.zone, live, keys)
	if err != nil {
		return err
	}
	if err := r.add(ctx, p, have, want, version); err != nil {
		return err
	}
	if err := r.store.ChangeZones(ctx, p.Workspace, r.Changes); err != nil {
		return fmt.Errorf("dropping edits of zone %s: %w", row.Name, model.ClashToProblem(err))
	}
	return nil
}

// withLiveItems returns a saved zone in which some items have their values in live, which may be nil.
func withLiveItems(have *gitops.Zone, live *zone.Zone, keys []string) (*gitops.Zone, error) {
	saved, err := sortedConfig(have)
	if err != nil {
		return nil, err
	}
	differences, err := change.Between(saved, live)
	if err != nil {
		return nil, err
	}
	var dropped []change.Edit
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		i := slices.IndexFunc(differences, func(e change.Edit) bool { return change.KeyOf(e.Item) == key })
		if i < 0 {
			return nil, model.Malformed(saved.Name.String(), "", "edit_unknown",
				"%.300q has no saved edit; name a kind and an item of gdn plan --verbose --json, such as \"records www.%s A\"", key, saved.Name)
		}
		dropped = append(dropped, differences[i])
	}
	next, err := change.ItemsOf(saved).With(dropped)
	if err != nil {
		return nil, err
	}
	if lost := refused.Unprotected(live, saved, next); len(lost) > 0 {
		return nil, errUnprotected(lost, "drop the edits of those sites too, or consent with gdn discard")
	}
	return gitops.FromConfig(next)
}

// sortedConfig returns a saved zone in the form that package change compares.
func sortedConfig(have *gitops.Zone) (*zone.Zone, error) {
	saved, err := have.Config()
	if err != nil {
		return nil, err
	}
	saved.Records = slices.SortedFunc(slices.Values(saved.Records), zone.Record.Compare)
	return saved, nil
}

package publish

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/consent"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// An excludedZone is a saved zone that builds treat as deleted, because it has no right to its name.
// Holding it would instead let one workspace block every apply of the whole platform.
type excludedZone struct {
	snapshot.ZoneInput
	problem model.Problem
}

// checkConsents moves the zones that must not be published from r.zones to r.excluded. Published
// child zones that never had consent keep serving. r.unconsented lists them, and the withdrawn
// zones that are still published.
func (r *savedRows) checkConsents(ctx context.Context, store consent.Reader, withdrawn map[zone.ID]bool, nested []zone.ID) error {
	missing, err := consent.Missing(ctx, store, func(yield func(consent.Zone) bool) {
		for _, id := range nested {
			in := r.find(id)
			if z := in.Zone; z != nil && !withdrawn[z.ID] && !in.Unverified && !yield(consent.Zone{ID: z.ID, Name: z.Name, Workspace: in.Workspace}) {
				return
			}
		}
		for id, workspace := range r.deleted {
			if z := model.ZoneIn(r.old, id); z != nil && !yield(consent.Zone{ID: id, Name: z.Name, Workspace: workspace}) {
				return
			}
		}
	}, func(id zone.ID) bool { return model.ZoneIn(r.old, id) != nil })
	if err != nil {
		return err
	}
	for id := range withdrawn {
		r.exclude(id, model.CodeConsentWithdrawn, "consent for this zone was withdrawn, so it cannot be published; "+
			"ask the owner of the parent zone to run gdn zone consent add, or run gdn zone prove if the parent has changed hands")
	}
	for _, c := range missing {
		if model.ZoneIn(r.old, c.ID) != nil {
			r.unconsented = append(r.unconsented, c)
		} else {
			r.exclude(c.ID, model.CodeConsentMissing, model.ConsentAdvice(c.Name, c.Parent.Name))
		}
	}
	r.dropExcluded()
	for _, e := range r.excludedIn(func(z *zone.Zone, _ string) bool { return model.ZoneIn(r.old, z.ID) != nil }) {
		c := consent.Child{Zone: consent.Zone{ID: e.Zone.ID, Name: e.Zone.Name, Workspace: e.Workspace}}
		if parent := r.parentOf(c.Name); parent.Zone != nil {
			c.Parent = consent.Zone{ID: parent.Zone.ID, Name: parent.Zone.Name, Workspace: parent.Workspace}
		}
		r.unconsented = append(r.unconsented, c)
	}
	return nil
}

func (r *savedRows) exclude(id zone.ID, code, message string) {
	in := r.find(id)
	if in.Zone == nil {
		return
	}
	if r.excluded == nil {
		r.excluded = map[zone.ID]*excludedZone{}
	}
	r.excluded[id] = &excludedZone{in, model.Problem{Zone: in.Zone.Name.String(), Code: code, Message: message}}
	if model.ZoneIn(r.old, id) != nil {
		r.deleted[id] = in.Workspace
	}
}

func (r *savedRows) dropExcluded() {
	if len(r.excluded) > 0 {
		r.zones = slices.DeleteFunc(r.zones, func(in snapshot.ZoneInput) bool { return r.excluded[in.Zone.ID] != nil })
	}
}

// excludedIn returns the excluded zones that selected accepts, sorted by name. selected may be nil.
func (r *savedRows) excludedIn(selected func(*zone.Zone, string) bool) (zones []*excludedZone) {
	for _, e := range r.excluded {
		if selected == nil || selected(e.Zone, e.Workspace) {
			zones = append(zones, e)
		}
	}
	slices.SortFunc(zones, func(a, b *excludedZone) int { return a.Zone.Name.Compare(b.Zone.Name) })
	return zones
}

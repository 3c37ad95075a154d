package build

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// An ExcludedZone is a saved zone that builds treat as deleted, because it has no right to its name.
// Holding it would instead let one workspace block every apply of the whole platform.
type ExcludedZone struct {
	snapshot.ZoneInput
	Problem model.Problem
}

// checkConsents moves the zones that must not be published from r.zones to r.excluded. Published
// child zones that never had consent keep serving. r.unconsented lists them, and the withdrawn
// zones that are still published.
func (r *Saved) checkConsents(ctx context.Context, store ownership.ConsentReader, withdrawn map[zone.ID]bool, nested []zone.ID) error {
	missing, err := ownership.Missing(ctx, store, func(yield func(ownership.Zone) bool) {
		for _, id := range nested {
			in := r.Find(id)
			if z := in.Zone; z != nil && !withdrawn[z.ID] && !in.Unverified && !yield(ownership.Zone{ID: z.ID, Name: z.Name, Workspace: in.Workspace}) {
				return
			}
		}
		for id, workspace := range r.Deleted {
			if z := model.ZoneIn(r.Old, id); z != nil && !yield(ownership.Zone{ID: id, Name: z.Name, Workspace: workspace}) {
				return
			}
		}
	}, func(id zone.ID) bool { return model.ZoneIn(r.Old, id) != nil })
	if err != nil {
		return err
	}
	for id := range withdrawn {
		withdrawn := model.Problem{Code: model.CodeConsentWithdrawn, Message: "consent for this zone was withdrawn, so it cannot be published"}
		r.excludeFor(id, model.WithFix(withdrawn,
			"ask the owner of the parent zone to run gdn zone consent add, or run gdn zone prove if the parent has changed hands"))
	}
	for _, c := range missing {
		if model.ZoneIn(r.Old, c.ID) != nil {
			r.Unconsented = append(r.Unconsented, c)
		} else {
			r.excludeFor(c.ID, model.ConsentMissing(c.Name, c.Parent.Name))
		}
	}
	r.dropExcluded()
	for _, e := range r.ExcludedIn(func(z *zone.Zone, _ string) bool { return model.ZoneIn(r.Old, z.ID) != nil }) {
		c := ownership.Child{Zone: ownership.Zone{ID: e.Zone.ID, Name: e.Zone.Name, Workspace: e.Workspace}}
		if parent := r.ParentOf(c.Name); parent.Zone != nil {
			c.Parent = ownership.Zone{ID: parent.Zone.ID, Name: parent.Zone.Name, Workspace: parent.Workspace}
		}
		r.Unconsented = append(r.Unconsented, c)
	}
	return nil
}

func (r *Saved) exclude(id zone.ID, code, message string) {
	r.excludeFor(id, model.Problem{Code: code, Message: message})
}

func (r *Saved) excludeFor(id zone.ID, why model.Problem) {
	in := r.Find(id)
	if in.Zone == nil {
		return
	}
	if r.Excluded == nil {
		r.Excluded = map[zone.ID]*ExcludedZone{}
	}
	why.Zone = in.Zone.Name.String()
	r.Excluded[id] = &ExcludedZone{in, why}
	if model.ZoneIn(r.Old, id) != nil {
		r.Deleted[id] = in.Workspace
	}
}

func (r *Saved) dropExcluded() {
	if len(r.Excluded) > 0 {
		r.Zones = slices.DeleteFunc(r.Zones, func(in snapshot.ZoneInput) bool { return r.Excluded[in.Zone.ID] != nil })
	}
}

// ExcludedIn returns the excluded zones that selected accepts, sorted by name. selected may be nil.
func (r *Saved) ExcludedIn(selected func(*zone.Zone, string) bool) (zones []*ExcludedZone) {
	for _, e := range r.Excluded {
		if selected == nil || selected(e.Zone, e.Workspace) {
			zones = append(zones, e)
		}
	}
	slices.SortFunc(zones, func(a, b *ExcludedZone) int { return a.Zone.Name.Compare(b.Zone.Name) })
	return zones
}

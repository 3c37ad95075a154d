package build

import (
	"context"
	"maps"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// MaxScopeZones limits Scope.Zones.
const MaxScopeZones = 1000

// Scope selects the zones to publish. All other zones stay as they are published. If both fields
// are set, the zones must belong to the workspace.
type Scope struct {
	Zones     []string // names or IDs, including those of deleted zones
	Workspace string   // name or ID

	ids       map[zone.ID]string // set instead of Zones by the control plane itself
	optional  bool               // ignore the Zones that do not exist
	forTenant bool               // problems must not name nodes
	vouched   bool               // the tenant may publish unverified zones; see model.Vouches
}

// ScopeOfIDs returns the scope of the zones in ids, which holds their workspaces.
func ScopeOfIDs(ids map[zone.ID]string) *Scope { return &Scope{ids: ids} }

// ScopeForEditor returns the scope of some zones of a workspace, for a member who may not be able to
// publish them. It includes unverified zones, which an operator can publish.
func ScopeForEditor(ids []zone.ID, workspace string) *Scope {
	sc := &Scope{ids: map[zone.ID]string{}, forTenant: true, vouched: true}
	for _, id := range ids {
		sc.ids[id] = workspace
	}
	return sc
}

// NamesZones reports whether sc lists zones, and not only a workspace.
func NamesZones(sc *Scope) bool { return len(sc.Zones) > 0 || sc.ids != nil }

// String describes the scope for the audit log. It is empty if sc is nil.
func (sc *Scope) String() string {
	switch {
	case sc == nil:
		return ""
	case len(sc.Zones) == 0 && sc.Workspace != "":
		return "workspace " + sc.Workspace
	}
	return strings.Join(sc.Zones, " ")
}

// Selection is a resolved Scope. A nil selection includes every zone.
type Selection struct {
	Workspace string
	Ids       map[zone.ID]string   // zone to workspace; nil selects the whole workspace
	Named     []map[zone.ID]string // the zones that each entry of Scope.Zones refers to
}

// Includes reports whether sel, which may be nil, selects a zone of a workspace.
func (sel *Selection) Includes(z *zone.Zone, workspace string) bool {
	switch {
	case sel == nil:
		return true
	case sel.Ids == nil:
		return workspace == sel.Workspace
	}
	_, ok := sel.Ids[z.ID]
	return ok
}

// ResolveScope looks up the zones and the workspace of sc, which may be nil.
func (s *Builder) ResolveScope(ctx context.Context, sc *Scope) (*Selection, error) {
	switch {
	case sc == nil:
		return nil, nil
	case sc.ids != nil:
		return &Selection{Ids: maps.Clone(sc.ids), Named: []map[zone.ID]string{sc.ids}}, nil
	case len(sc.Zones) == 0 && sc.Workspace == "", len(sc.Zones) > MaxScopeZones:
		return nil, model.Malformed("", "scope", "scope_invalid", "name a workspace, or 1 to %d zones", MaxScopeZones)
	}
	sel := &Selection{}
	if sc.Workspace != "" {
		w, err := s.workspaces.Find(ctx, sc.Workspace)
		if err != nil {
			return nil, err
		}
		sel.Workspace = w.ID
	}
	if len(sc.Zones) > 0 {
		sel.Ids = map[zone.ID]string{}
	}
	for _, ref := range sc.Zones {
		owners, err := s.resolver.LookUpZone(ctx, ref, sel.Workspace)
		if err != nil {
			return nil, err
		}
		maps.Copy(sel.Ids, owners)
		if sc.optional {
			continue
		}
		if len(owners) == 0 {
			return nil, unknownZone(ref)
		}
		sel.Named = append(sel.Named, owners)
	}
	return sel, nil
}

func unknownZone(ref string) error {
	return model.Malformed("", "scope", "zone_unknown", "zone %.300q is neither saved nor published; check its name and workspace", ref)
}

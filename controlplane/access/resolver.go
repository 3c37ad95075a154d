package access

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Resolver finds the zones that a reference names. A zone reference is a zone name or ID.
type Resolver struct {
	store Store
}

// LookUpZone returns the saved and deleted zones with a name or ID, mapped to their workspaces. It
// searches every workspace if workspace is empty.
func (s *Resolver) LookUpZone(ctx context.Context, ref, workspace string) (owners map[zone.ID]string, err error) {
	if id, invalid := zone.ParseID(ref); invalid == nil {
		owners, err = s.store.ZoneOwners(ctx, []zone.ID{id})
		maps.DeleteFunc(owners, func(other zone.ID, _ string) bool { return other != id })
	} else if name, invalid := zone.ParseName(ref); invalid == nil {
		owners, err = s.store.ZonesNamed(ctx, name)
	}
	maps.DeleteFunc(owners, func(_ zone.ID, owner string) bool { return workspace != "" && owner != workspace })
	return owners, err
}

// ZoneFor checks that p has role and resolves the zone name or ID ref in p's workspace.
func (s *Resolver) ZoneFor(ctx context.Context, p model.Principal, role model.Role, ref string) (model.ZoneRow, error) {
	if err := model.Require(p, role); err != nil {
		return model.ZoneRow{}, err
	}
	missing := func() (model.ZoneRow, error) {
		return model.ZoneRow{}, fmt.Errorf("zone %q: %w", ref, model.ErrNotFound)
	}
	var (
		z   model.ZoneRow
		err error
	)
	if id, idErr := zone.ParseID(ref); idErr == nil {
		z, err = s.store.ZoneByID(ctx, p.Workspace, id)
	} else if name, nameErr := zone.ParseName(ref); nameErr == nil {
		z, err = s.store.ZoneByName(ctx, p.Workspace, name)
	} else {
		return missing()
	}
	if errors.Is(err, model.ErrNotFound) || err == nil && !model.ScopeCovers(p.Scope, z.Name) {
		return missing()
	}
	if err != nil {
		return model.ZoneRow{}, fmt.Errorf("zone %q: %w", ref, err)
	}
	return z, nil
}

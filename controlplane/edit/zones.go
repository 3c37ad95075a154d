package edit

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"golang.org/x/net/publicsuffix"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Zones creates, lists and deletes zones, and turns differences between zones into rows.
type Zones struct {
	updated  UpdatedReader
	guard    saveGuard
	store    Store
	index    Index
	clock    *model.Clock
	audit    *access.AuditLog
	resolver *access.Resolver

	nameServers *NameServers
}

// ListZones lists the zones in the caller's workspace by name. It requires the viewer role.
func (s *Zones) ListZones(ctx context.Context, p model.Principal, page model.Page) (model.Listing[model.ZoneRow], error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return model.Listing[model.ZoneRow]{}, err
	}
	page, err := model.CheckPage(page)
	if err != nil {
		return model.Listing[model.ZoneRow]{}, err
	}
	rows, err := s.visibleZones(ctx, p, page)
	if err != nil {
		return model.Listing[model.ZoneRow]{}, fmt.Errorf("listing zones: %w", err)
	}
	return model.NewListing(rows, page, func(z model.ZoneRow) string { return z.Name.String() }), nil
}

// visibleZones returns a page of the zones that the scope of p covers.
func (s *Zones) visibleZones(ctx context.Context, p model.Principal, page model.Page) ([]model.ZoneRow, error) {
	if !model.ScopeNamesZones(p.Scope) {
		return s.store.ListZones(ctx, p.Workspace, page)
	}
	var rows []model.ZoneRow
	for _, name := range p.Scope.Zones {
		if name <= page.After || len(rows) == page.Limit {
			continue
		}
		switch z, err := s.resolver.ZoneFor(ctx, p, model.RoleViewer, name); {
		case err == nil:
			rows = append(rows, z)
		case !errors.Is(err, model.ErrNotFound):
			return nil, err
		}
	}
	return rows, nil
}

// CreateZone creates a zone that has only the platform's name servers, if there are any. The name must
// not be an IP address or a wildcard. It requires the editor role, and an operator for a top-level
// name or another public suffix.
//
// CreateZone returns ErrExists if the workspace already has the zone. It returns a *ProblemsError
// if another workspace has verified the same zone, a child zone, or a parent zone that does not
// delegate the name with its consent. A tenant's zone may start unverified; see [Names].
func (s *Zones) CreateZone(ctx context.Context, p model.Principal, name string) (model.ZoneRow, error) {
	if err := model.Require(p, model.RoleEditor); err != nil {
		return model.ZoneRow{}, err
	}
	names, err := s.nameServers.Get(ctx)
	if err != nil {
		return model.ZoneRow{}, err
	}
	return s.create(ctx, p, name, names)
}

// create is CreateZone with the given name servers, for an authorised caller.
func (s *Zones) create(ctx context.Context, p model.Principal, name string, nameServers []string) (model.ZoneRow, error) {
	z, a, err := s.newZone(p, name)
	if err != nil {
		return model.ZoneRow{}, err
	}
	if len(nameServers) == 0 {
		// A program's own store may not implement ChangeZones.
		err = s.store.CreateZone(ctx, p.Workspace, z, a)
	} else {
		records, _ := compareRecords(nil, nsRecords(z.Name, nameServers), false)
		change := model.ZoneChange{Zone: z, Create: true, Records: records, Audit: []model.AuditEntry{a}}
		err = s.store.ChangeZones(ctx, p.Workspace, []model.ZoneChange{change})
	}
	if _, taken := errors.AsType[*model.ZoneChangedError](err); taken || errors.Is(err, model.ErrExists) {
		return model.ZoneRow{}, fmt.Errorf("zone %s %w", z.Name, model.ErrExists)
	}
	if _, clash := errors.AsType[*model.ZoneClashError](err); clash {
		return model.ZoneRow{}, model.ClashToProblem(err)
	}
	if err != nil {
		return model.ZoneRow{}, fmt.Errorf("creating zone %s: %w", z.Name, err)
	}
	return s.store.ZoneByID(ctx, p.Workspace, z.ID)
}

// newZone returns the row and the audit entry for creating a zone.
func (s *Zones) newZone(p model.Principal, name string) (model.ZoneRow, model.AuditEntry, error) {
	apex, err := model.ParseApex(name)
	if err != nil {
		return model.ZoneRow{}, model.AuditEntry{}, err
	}
	if !model.ScopeCovers(p.Scope, apex) {
		return model.ZoneRow{}, model.AuditEntry{}, fmt.Errorf("zone %s is %w", apex, model.ErrOutOfScope)
	}
	if !p.Operator && isPublicSuffix(apex) {
		return model.ZoneRow{}, model.AuditEntry{}, model.Malformed(apex.String(), "", "zone_public_suffix",
			"the name is a public suffix, which only an operator can create; use a domain under it, such as example.%s", apex)
	}
	z := model.ZoneRow{ID: zone.ID(model.NewID()), Workspace: p.Workspace, Name: apex, CreatedAt: s.clock.Now().UTC(), NeedsConsent: !p.Operator}
	return z, s.audit.Entry(p, p.Workspace, "zone.create", apex.String()), nil
}

// isPublicSuffix reports whether unrelated parties register names under apex. It looks up a child
// name so that the parent of a wildcard rule, such as sch.uk, also counts.
func isPublicSuffix(apex zone.Name) bool {
	suffix, _ := publicsuffix.PublicSuffix("_." + apex.String())
	return len(suffix) >= len(apex.String())
}

// Zone returns a zone by name or ID. It requires the viewer role.
func (s *Zones) Zone(ctx context.Context, p model.Principal, ref string) (model.ZoneRow, error) {
	return s.resolver.ZoneFor(ctx, p, model.RoleViewer, ref)
}

// DeleteZone deletes a zone and its contents. Nodes serve the zone until the next apply. It
// requires the editor role.
func (s *Zones) DeleteZone(ctx context.Context, p model.Principal, ref string) error {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return err
	}
	if err := s.store.DeleteZone(ctx, p.Workspace, z.ID, s.audit.ZoneDeleteEntry(p, z)); err != nil {
		return fmt.Errorf("deleting zone %s: %w", z.Name, err)
	}
	return nil
}

func (s *Zones) importEntry(p model.Principal, apex zone.Name, res ImportResult, replace bool, changes map[string]any) model.AuditEntry {
	a := s.audit.Entry(p, p.Workspace, "zone.import", apex.String())
	maps.Copy(changes, map[string]any{"added": res.Added, "removed": res.Removed, "updated": res.Updated, "replace": replace})
	a.Detail = model.AuditDetail(changes)
	return a
}

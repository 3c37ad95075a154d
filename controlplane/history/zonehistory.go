package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// ZoneHistory reads the published versions of a zone and loads them into its saved rows. It accepts
// deleted zones, but never a zone that had the same name in another workspace.
type ZoneHistory struct {
	store    Store
	resolver *access.Resolver
	state    *live.State
	versions *live.Versions
	builder  *build.Builder
	restorer *Restorer
	queue    rollout.ChangeReader
}

// ids returns the IDs that a zone has had in a workspace, or in any if workspace is empty.
func (h *ZoneHistory) ids(ctx context.Context, p model.Principal, ref, workspace string) ([]zone.ID, error) {
	owners, err := h.resolver.LookUpZone(ctx, ref, workspace)
	if err == nil && (len(owners) == 0 || !model.ScopeCoversRef(p.Scope, ref)) {
		err = fmt.Errorf("zone %q: %w", ref, model.ErrNotFound)
	}
	return slices.Sorted(maps.Keys(owners)), err
}

// firstIn returns the first of the zones that s contains, or nil. s may be nil.
func firstIn(s *snapshot.Snapshot, ids []zone.ID) *zone.Zone {
	for _, id := range ids {
		if z := model.ZoneIn(s, id); z != nil {
			return z
		}
	}
	return nil
}

// Versions lists the versions that changed a zone, newest first. It requires the viewer role. The
// authors and messages are omitted, because they can concern other workspaces. An operator can set
// all to see them and to search every workspace.
func (h *ZoneHistory) Versions(ctx context.Context, p model.Principal, ref string, all bool, page model.Page) (none model.Listing[model.ZoneVersion], err error) {
	workspace, err := p.Workspace, model.Require(p, model.RoleViewer)
	if all {
		workspace, err = "", model.RequireOperator(p)
	}
	if err == nil {
		page, err = model.CheckPage(page)
	}
	if err != nil {
		return none, err
	}
	ids, err := h.ids(ctx, p, ref, workspace)
	if err != nil {
		return none, err
	}
	_, live, err := h.state.ReadLive(ctx)
	if err != nil || live == nil {
		return none, err
	}
	current, err := h.store.LastZoneVersion(ctx, ids, live.Version)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return none, err
	}
	versions, err := h.store.ZoneVersions(ctx, ids, page)
	for i := range versions {
		v := &versions[i]
		if v.Live = v.Version == current.Version; !all {
			v.CreatedBy, v.Message = "", ""
		}
		if v.RestoredFrom != 0 && err == nil {
			var edit model.ZoneVersion
			edit, err = build.LastEdit(ctx, h.store, ids, v.RestoredFrom)
			v.ContentFrom = edit.Version
		}
	}
	return model.NewListing(versions, page, func(v model.ZoneVersion) string { return strconv.FormatUint(v.Version, 10) }), err
}

// open returns a version, or the live one if version is 0.
func (h *ZoneHistory) open(ctx context.Context, p model.Principal, version uint64) (*snapshot.Snapshot, error) {
	done, err := h.builder.BuildSlotFor(ctx, p)
	if err != nil {
		return nil, err
	}
	defer done()
	if version != 0 {
		v, err := h.versions.OpenVersion(ctx, version)
		return v.Snap, err
	}
	_, live, err := h.state.ReadLive(ctx)
	if err != nil {
		return nil, err
	}
	v, err := h.versions.OpenLive(ctx, live)
	return v.Snap, errors.Join(err, v.Unverified)
}

// Zones returns the sorted names of the caller's zones in a version. It requires the viewer role.
func (h *ZoneHistory) Zones(ctx context.Context, p model.Principal, version uint64) (names []string, err error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return nil, err
	}
	snap, err := h.open(ctx, p, version)
	if err != nil || snap == nil {
		return nil, err
	}
	var ids []zone.ID
	for z := range snap.Zones() {
		ids = append(ids, z.ID)
	}
	owners, err := h.store.ZoneOwners(ctx, ids)
	for z := range snap.Zones() {
		if owners[z.ID] == p.Workspace && model.ScopeCovers(p.Scope, z.Name) {
			names = append(names, z.Name.String())
		}
	}
	slices.Sort(names)
	return names, err
}

// published returns the caller's zone as it is in a version, and that version's number.
func (h *ZoneHistory) published(ctx context.Context, p model.Principal, role model.Role, ref string, version uint64) (*zone.Zone, uint64, error) {
	if err := model.Require(p, role); err != nil {
		return nil, 0, err
	}
	ids, err := h.ids(ctx, p, ref, p.Workspace)
	if err != nil {
		return nil, 0, err
	}
	snap, err := h.open(ctx, p, version)
	if err != nil {
		return nil, 0, err
	}
	z := firstIn(snap, ids)
	if z == nil {
		return nil, 0, &model.TargetError{Code: model.CodeZoneAbsent, Version: version, Zone: ref}
	}
	return z, snap.Meta().Version, nil
}

// Export returns a zone of a version as a JSON document for a sync. note says what the document
// lacks, if anything. It requires the viewer role.
func (h *ZoneHistory) Export(ctx context.Context, p model.Principal, ref string, version uint64) (document []byte, note string, err error) {
	z, version, err := h.published(ctx, p, model.RoleViewer, ref, version)
	if err != nil {
		return nil, "", err
	}
	z, complete, err := build.SavedForm(ctx, h.store, z, version)
	if err != nil {
		return nil, "", err
	}
	if !complete {
		note = incompleteNote(z, version)
	}
	if !model.ReadsKeys(p) {
		z = kinds.WithoutKeys(z)
	}
	file, err := gitops.FromConfig(z)
	if err != nil {
		return nil, "", err
	}
	document, err = file.Document(nil)
	return document, note, err
}

func incompleteNote(z *zone.Zone, version uint64) string {
	return fmt.Sprintf("version %d does not record the rule descriptions, disabled rules and disabled origins of %s, "+
		"so they cannot be restored", version, z.Name)
}

// UndoneEdits returns the attempts that a rollback from undone to restored records.
func UndoneEdits(restored, undone *snapshot.Snapshot) ([]model.ZoneAttempt, error) {
	return build.AttemptsOf(restored, undone)
}

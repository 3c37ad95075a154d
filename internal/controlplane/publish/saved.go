package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/config/recordcheck"
	"github.com/guardyn-edge/guardyn/internal/controlplane/consent"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/archive"
	"github.com/guardyn-edge/guardyn/internal/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// savedRows is the input to a build: the saved zones of all workspaces and the live state. It is
// immutable.
type savedRows struct {
	platform   model.Platform     // read before the zones; must be unchanged at publication
	live       *model.SnapshotRow // nil if nothing is published
	old        *snapshot.Snapshot
	sealed     seal.Sealed          // of old
	unverified error                // see live.Version
	unreadable bool                 // see live.Version
	damage     *archive.DamageError // of the live version, if known
	served
	zones       []snapshot.ZoneInput      // sorted by ID
	deleted     map[zone.ID]string        // the workspaces of live zones that have no rows
	excluded    map[zone.ID]*excludedZone // not in zones
	unconsented []consent.Child
	nodes       fleet.Active
	checks      []fleet.ZoneCheck
	grants      origingrant.Table
	forTenant   bool // see Scope
	vouched     bool // see Scope

	// only, if not nil, holds the sorted IDs of the zones that readRelated found. Of the fields above,
	// only old then contains other zones.
	only   []zone.ID
	shared bool // readRelated found that another workspace has saved zones
}

// readSaved loads the input to a build. The caller must hold a build slot.
func (s *Builder) readSaved(ctx context.Context) (r *savedRows, err error) {
	r = &savedRows{}
	if r.platform, r.live, err = s.state.ReadLive(ctx); err != nil {
		return nil, err
	}
	if r.zones, err = s.store.ReadConfiguration(ctx); err != nil {
		return nil, fmt.Errorf("reading the configuration: %w", err)
	}
	if err := s.readFleet(ctx, r); err != nil {
		return nil, err
	}
	if r.live != nil {
		if err := s.addLive(ctx, r); err != nil {
			return nil, err
		}
	}
	set := s.zoneSetOf(r)
	if r.deleted, err = s.store.ZoneOwners(ctx, set.unsaved); err != nil {
		return nil, err
	}
	if err := s.findServed(ctx, r); err != nil {
		return nil, err
	}
	return r, s.checkNames(ctx, r, set.nestedZones)
}

func (s *Builder) readFleet(ctx context.Context, r *savedRows) (err error) {
	if r.nodes, err = s.nodes.Active(ctx); err != nil {
		return err
	}
	if r.checks, err = s.nodes.ReadChecks(ctx); err == nil {
		r.grants, err = s.grants.Table(ctx)
	}
	return err
}

// checkNames excludes the zones that have no right to their names. nested returns sorted IDs that
// include those of the zones that are above or below another one.
func (s *Builder) checkNames(ctx context.Context, r *savedRows, nested func() []zone.ID) (err error) {
	var withdrawn map[zone.ID]bool
	shared := s.consents != nil && len(r.zones) > 0 && r.hasOtherThan(r.zones[0].Workspace)
	if shared {
		if withdrawn, err = s.consents.Withdrawn(ctx); err != nil {
			return err
		}
	}
	if err := r.checkOwnership(ctx, s.names, withdrawn); err != nil || !shared {
		return err
	}
	return r.checkConsents(ctx, s.consents, withdrawn, nested())
}

// addLive adds the content of the live version to r.
func (s *Builder) addLive(ctx context.Context, r *savedRows) error {
	live, err := s.versions.OpenLive(ctx, r.live)
	if err == nil && live.Unreadable {
		live, err = s.rebuildLive(ctx, r, live)
	}
	if err == nil {
		s.takeLive(r, live)
	}
	return err
}

// takeLive is like r.setLive, and adds the damage that an earlier read has found.
func (s *Builder) takeLive(r *savedRows, v live.Version) {
	r.setLive(v)
	r.damage = cmp.Or(r.damage, s.archive.Damage(r.live.Version))
}

// find returns a saved or live zone. Zone is nil if it has no rows or is excluded, and Workspace is
// empty if the zone is unknown.
func (r *savedRows) find(id zone.ID) snapshot.ZoneInput {
	if i, ok := r.index(id); ok {
		return r.zones[i]
	}
	if e := r.excluded[id]; e != nil {
		return snapshot.ZoneInput{Workspace: e.Workspace}
	}
	return snapshot.ZoneInput{Workspace: r.deleted[id]}
}

// index returns the position that a zone has, or would have, in r.zones.
func (r *savedRows) index(id zone.ID) (i int, found bool) {
	return slices.BinarySearchFunc(r.zones, id, func(in snapshot.ZoneInput, id zone.ID) int { return cmp.Compare(in.Zone.ID, id) })
}

// needsOperator reports whether the next publication completes a recovery, a repair or a key
// rotation.
func (s *Builder) needsOperator(r *savedRows) bool {
	return r.recovering() || r.unreadable || r.live != nil && r.live.KeyID != s.keys.Signing.ID()
}

// parentOf returns the nearest verified zone above name. Zone is nil if there is none.
func (r *savedRows) parentOf(name zone.Name) (parent snapshot.ZoneInput) {
	for _, in := range r.zones {
		if n := in.Zone.Name; !in.Unverified && n != name && name.Under(n) && (parent.Zone == nil || n.Under(parent.Zone.Name)) {
			parent = in
		}
	}
	return parent
}

// hasAny reports whether one of the zones is saved or live.
func (r *savedRows) hasAny(zones map[zone.ID]string) bool {
	for id := range zones {
		if r.find(id).Workspace != "" {
			return true
		}
	}
	return false
}

// compose combines and validates the zones of r. Problems name nodes only if forOperator is set.
func (s *Builder) compose(r *savedRows, src snapshot.Sources, forOperator bool) *snapshot.Composition {
	began := time.Now()
	if src.Owners == nil {
		src.Owners = r.deleted
	}
	src.Only = r.only
	c := s.composer.Compose(snapshot.Input{
		IsTopLevel: recordcheck.IsTopLevel,
		Zones:      r.zones, Now: s.clock.Now(), AllowedOrigins: s.allowedOrigins, Live: r.old, Check: s.nodes.ZoneCheck(r.nodes, r.checks, forOperator),
	}, src)
	s.count.Builds.Add(1)
	s.count.BuildNanos.Add(uint64(time.Since(began)))
	return c
}

// snapshotOf returns c as a snapshot with the live metadata. Its problems name their workspaces.
func (s *Builder) snapshotOf(ctx context.Context, r *savedRows, c *snapshot.Composition) (*snapshot.Snapshot, error) {
	if r.unverified != nil && c.UsesLive() || r.unreadable && len(c.Held()) > 0 {
		return nil, r.unverified
	}
	var meta snapshot.Meta
	if r.old != nil {
		meta = r.old.Meta()
	}
	snap, err := c.Snapshot(meta)
	problems, ok := errors.AsType[snapshot.Problems](err)
	if !ok {
		return snap, err
	}
	out, names := model.ProblemsOf(problems), map[string]string{"": ""}
	editors := map[zone.ID]string{}
	for i, p := range problems {
		id := r.find(p.ID).Workspace
		if _, known := names[id]; !known {
			w, _ := s.store.WorkspaceByID(ctx, id) // the problem is useful even without the name
			names[id] = w.Name
		}
		if _, known := editors[p.ID]; !known && len(editors) < maxReviewZones {
			actors, _ := s.editors(ctx, r, p.ID, p.Zone) // also optional
			editors[p.ID] = strings.Join(actors, ", ")
		}
		out[i].Workspace, out[i].EditedBy = names[id], editors[p.ID]
	}
	return nil, &model.ProblemsError{Problems: out}
}

// outdated reports whether the live snapshot was activated in an earlier epoch. Nodes that are
// ahead of the control plane reject such an activation.
func (r *savedRows) outdated() bool {
	return r.platform.Epoch != model.Given(r.live, model.SnapshotRow{Epoch: 1}).Epoch
}

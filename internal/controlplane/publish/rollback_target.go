package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// target is the content to roll back to and the state it was compared with.
type target struct {
	preview
	// row and sealed are the stored version. For a rollback of single zones, prepareTarget sets them.
	row     model.SnapshotRow
	sealed  seal.Sealed
	reseal  bool
	earlier map[zone.ID]*snapshot.Snapshot // the source of each zone; nil for a whole version
	from    map[zone.ID]uint64             // the versions of those sources
	owners  map[zone.ID]string             // the workspaces of those zones
	expired []*model.Problem               // hosts that would lose a valid certificate
	discard *restoration

	revertedTrial uint64                     // see RollbackResult
	liveHosts     map[zone.Name]zone.TLSHost // see servesValidCertificate
}

func (t *target) result(generation uint64) RollbackResult {
	res := RollbackResult{
		Version: t.row.Version, Generation: generation, ContentHash: t.snap.ContentHash(), Zones: t.snap.Len(),
		Resealed: t.reseal, Plan: t.plan, RevertedTrial: t.revertedTrial,
	}
	var versions []uint64
	for _, z := range t.plan.Zones {
		if from := t.from[z.ID]; from != 0 {
			versions = append(versions, from)
		}
	}
	if len(slices.Compact(versions)) == 1 {
		res.RestoredFrom = versions[0]
	}
	if t.discard != nil {
		res.Discarded = &t.discard.Restored
	}
	return res
}

// versionOf returns the version that a changed zone returns to.
func (t *target) versionOf(id zone.ID) uint64 {
	if t.from != nil {
		return t.from[id]
	}
	return t.row.Version
}

// findTarget loads or builds the target and compares it with the live snapshot. The caller must
// hold a build slot.
func (s *Rollbacks) findTarget(ctx context.Context, r RollbackRequest) (*target, error) {
	find := s.versionTarget
	if r.Scope != nil {
		find = s.zonesTarget
	}
	t, err := find(ctx, r)
	if err != nil {
		return nil, err
	}
	if r.Scope == nil && r.Version == 0 {
		if err := s.requireTarget(ctx, t.live.Version); err != nil {
			return nil, err
		}
		t = s.skipUnbaked(ctx, t)
	}
	if r.alreadyUndone != "" && t.plan.Changes == 0 {
		t.plan.Warnings = append(t.plan.Warnings, snapshot.Problem{Code: "already_undone", Message: r.alreadyUndone})
	}
	t.checkCertificates(s.clock.Now())
	return t, nil
}

// versionTarget does not read the saved rows, so that they cannot prevent a rollback.
func (s *Rollbacks) versionTarget(ctx context.Context, r RollbackRequest) (*target, error) {
	platform, live, err := s.state.ReadLive(ctx)
	if err != nil {
		return nil, err
	}
	if live == nil {
		return nil, &model.TargetError{Code: model.CodeNoParent, Version: r.Version}
	}
	version := r.Version
	if version == 0 {
		version = live.ParentVersion
	}
	switch {
	case version == 0:
		return nil, &model.TargetError{Code: model.CodeNoParent, Live: live.Version}
	case version == live.Version && !r.Emergency: // in an emergency, nodes may be serving a trial
		return nil, &model.TargetError{Code: model.CodeVersionLive, Version: version, Live: live.Version}
	}
	old, err := s.versions.OpenLive(ctx, live)
	if err != nil {
		return nil, err
	}
	v, err := s.versions.OpenVersion(ctx, version)
	if invalid, ok := errors.AsType[*model.TargetError](err); ok {
		invalid.Live = live.Version
	}
	if err != nil {
		return nil, err
	}
	plan := snapshot.Diff(old.Snap, v.Snap)
	if r.Version == 0 && len(plan.Zones) > 0 && s.isZoneRollback(ctx, plan.Zones[0].ID, live.Version) {
		return nil, &model.TargetError{Code: model.CodeParentUndone, Version: version, Live: live.Version, Zone: plan.Zones[0].Name.String()}
	}
	saved := &savedRows{platform: platform, live: live}
	saved.setLive(old)
	if err := s.builder.findServed(ctx, saved); err != nil {
		return nil, err
	}
	if saved.lost != nil {
		plan = snapshot.Diff(saved.baseline(), v.Snap)
	}
	pre := preview{savedRows: saved, snap: v.Snap, plan: plan}
	pre.markUnseenChanges()
	return &target{
		preview: pre,
		// An artefact and its activation must be signed by the same key.
		row: v.Row, sealed: v.Sealed, reseal: v.Sealed.KeyID != s.keys.Signing.ID(),
	}, nil
}

// maxRollbackVersions limits the earlier versions that one rollback holds in memory.
const maxRollbackVersions = 32

func (s *Rollbacks) zonesTarget(ctx context.Context, r RollbackRequest) (*target, error) {
	if len(r.Scope.Zones) == 0 && r.Scope.ids == nil {
		return nil, model.Malformed("", "scope", "scope_invalid", "name the zones to roll back")
	}
	sel, err := s.builder.resolveScope(ctx, r.Scope)
	if err != nil {
		return nil, err
	}
	if r.Scope.ids != nil {
		sel.named = append(sel.named, r.Scope.ids)
	}
	saved, err := s.builder.readSaved(ctx)
	if err != nil {
		return nil, err
	}
	if saved.live == nil {
		return nil, &model.TargetError{Code: model.CodeNoParent, Version: r.Version}
	}
	t, opened := &target{earlier: map[zone.ID]*snapshot.Snapshot{}, from: map[zone.ID]uint64{}, owners: sel.ids}, map[uint64]live.Version{}
	for i, zones := range sel.named {
		ids, version := slices.Collect(maps.Keys(zones)), r.Version
		if version == 0 {
			if version, err = s.previousVersion(ctx, ids, saved.live.Version, r.Scope.undone); err != nil {
				return nil, err
			}
		}
		switch {
		case version == 0:
			return nil, &model.TargetError{Code: model.CodeNoParent, Live: saved.live.Version, Zone: r.Scope.Zones[i]}
		case opened[version].Snap != nil:
		case len(opened) == maxRollbackVersions:
			return nil, model.Malformed("", "scope", "scope_invalid", "the zones return to more than %d different versions; "+
				"roll back fewer zones at a time, or name a version", maxRollbackVersions)
		default:
			if opened[version], err = s.versions.OpenVersion(ctx, version); err != nil {
				return nil, err
			}
		}
		for _, id := range ids {
			t.earlier[id], t.from[id] = opened[version].Snap, version
		}
	}
	maps.Copy(sel.ids, saved.deleted)
	none := func(*zone.Zone, string) bool { return false }
	t.preview, err = s.builder.previewFrom(ctx, saved, snapshot.Sources{Saved: none, Earlier: t.earlier, Owners: sel.ids})
	if err == nil && t.snap.ContentHash() == saved.live.ContentHash && !r.Emergency {
		err = &model.TargetError{Code: model.CodeZoneUnchanged, Version: r.Version, Live: saved.live.Version}
	}
	return t, err
}

// previousVersion returns the version before a zone's last change, or 0 if there is none. It skips
// earlier rollbacks of the zone, so that repeating one goes further back instead of undoing it. If
// undone is not 0, the changes of that version count too.
func (s *Rollbacks) previousVersion(ctx context.Context, ids []zone.ID, live, undone uint64) (uint64, error) {
	last, err := lastEdit(ctx, s.store, ids, cmp.Or(undone, live))
	return last.ParentVersion, err
}

// lastEdit returns the version that built a zone's content in the given version from its saved
// rows. It returns the zero value if there is none.
func lastEdit(ctx context.Context, history Store, ids []zone.ID, version uint64) (model.ZoneVersion, error) {
	for {
		last, err := history.LastZoneVersion(ctx, ids, version)
		if errors.Is(err, model.ErrNotFound) {
			return model.ZoneVersion{}, nil
		}
		if err != nil || last.RestoredFrom == 0 || last.RestoredFrom >= version {
			return last, err
		}
		version = last.RestoredFrom
	}
}

// checkCertificates warns of each expired certificate in the zones that t changes.
func (t *target) checkCertificates(now time.Time) {
	for _, z := range t.snap.Delta(t.old).Changed {
		for _, host := range slices.SortedFunc(maps.Keys(z.TLSHosts), zone.Name.Compare) {
			expiry, err := snapshot.CertificateExpiry(z.TLSHosts[host])
			if err != nil || !now.After(expiry) || z.TLSHosts[host].Managed {
				continue
			}
			w := snapshot.Problem{
				Zone: z.Name, ID: z.ID, Object: "TLS host " + host.String(), Code: "tls_expired",
				Message: "The rollback would serve a certificate that expired on " + expiry.UTC().Format(time.DateOnly) + ".",
			}
			t.plan.Warnings = append(t.plan.Warnings, w)
			if t.servesValidCertificate(host, now) {
				t.expired = append(t.expired, &model.Problem{
					Zone: z.Name.String(), Object: w.Object, Code: w.Code,
					Message: w.Message + " Roll back only other zones with --zone, or pass --allow-expired.",
				})
			}
		}
	}
}

// servesValidCertificate searches the live zones that t changes, because a host can move between
// zones.
func (t *target) servesValidCertificate(host zone.Name, now time.Time) bool {
	if t.liveHosts == nil {
		t.liveHosts = map[zone.Name]zone.TLSHost{}
		for _, z := range t.old.Delta(t.snap).Changed {
			maps.Copy(t.liveHosts, z.TLSHosts)
		}
	}
	expiry, err := snapshot.CertificateExpiry(t.liveHosts[host])
	return t.liveHosts[host].Managed || err == nil && !now.After(expiry)
}

// prepareTarget builds the candidate for t. If it signs a snapshot, it updates t to match.
func (s *Rollbacks) prepareTarget(ctx context.Context, p model.Principal, t *target, r RollbackRequest) (c candidate, err error) {
	if t.earlier != nil {
		if c, err = s.publisher.sign(ctx, p, t.preview, ApplyRequest{Message: r.Message, Scope: r.Scope}); err != nil {
			return c, err
		}
		t.row, t.sealed = c.row, c.sealed
		if c.zones.Sources, err = t.sources(ctx, s.store); err != nil {
			return c, err
		}
	} else if c, err = s.prepareStored(ctx, t, r.Message); err != nil {
		return c, err
	}
	err = t.markRollback(&c, r.Discard, r.AllowExpired)
	return c, err
}

// markRollback records in c what a rollback to t restores and undoes.
func (t *target) markRollback(c *candidate, discard, allowExpired bool) (err error) {
	c.kind = seal.KindRollback
	maps.Copy(c.detail, map[string]any{"from_version": t.live.Version, "discard": discard, "allow_expired": allowExpired})
	for i, changed := range c.zones.Changed {
		c.zones.Changed[i].RestoredFrom = t.versionOf(changed.Zone)
	}
	if t.discard != nil {
		c.zones.Edits, t.discard.Saved = t.discard.changes, len(t.discard.changes) > 0
	}
	c.zones.RolledBack, err = attemptsOf(t.snap, t.old)
	// Moving to a newer version undoes nothing.
	c.zones.RolledBack = slices.DeleteFunc(c.zones.RolledBack, func(a model.ZoneAttempt) bool { return t.versionOf(a.Zone) > a.Version })
	return err
}

func (s *Rollbacks) prepareStored(ctx context.Context, t *target, message string) (candidate, error) {
	if err := s.keys.Endorse(ctx, t.live); err != nil {
		return candidate{}, err
	}
	if t.reseal {
		sealed, err := s.versions.Seal(t.snap)
		if err != nil {
			return candidate{}, fmt.Errorf("version %d: %w", t.row.Version, err)
		}
		t.sealed = sealed
		t.row.KeyID, t.row.Bytes = sealed.KeyID, int64(len(sealed.Payload))
	}
	return candidate{
		platform: t.platform, row: t.row, sealed: t.sealed, reseal: t.reseal, snap: t.snap, message: message,
		at: s.clock.Now().UTC().Truncate(time.Millisecond),
		detail: map[string]any{
			"changes": t.plan.Changes, "disruptive": t.plan.Disruptive, "resealed": t.reseal, "never_active": len(t.row.Generations) == 0,
		},
	}, nil
}

package publish

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// target is the draft of a rollback: a stored version, or the live one with some earlier zones.
type target struct {
	draft
	reseal  bool               // the stored version needs signing with the current key
	owners  map[zone.ID]string // the workspaces of the zones in restoredFrom
	discard *restoration

	revertedTrial uint64                     // see RollbackResult
	liveHosts     map[zone.Name]zone.TLSHost // see servesValidCertificate
}

// storedVersion returns the number of the stored version, or 0 for a rollback of single zones.
func (t *target) storedVersion() uint64 {
	if t.stored == nil {
		return 0
	}
	return t.stored.Row.Version
}

func (t *target) result(generation uint64) RollbackResult {
	res := RollbackResult{
		Version: t.storedVersion(), Generation: generation, ContentHash: t.snap.ContentHash(), Zones: t.snap.Len(),
		Resealed: t.reseal, Plan: t.plan, RevertedTrial: t.revertedTrial,
	}
	var versions []uint64
	for _, z := range t.plan.Zones {
		if from := t.restoredFrom[z.ID]; from != 0 {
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
	if t.stored != nil {
		return t.storedVersion()
	}
	return t.restoredFrom[id]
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
	return &target{draft: draft{preview: pre, stored: &v}, reseal: s.pipeline.needsResealing(&v)}, nil
}

// maxRollbackVersions limits the earlier versions that one rollback holds in memory.
const maxRollbackVersions = 32

func (s *Rollbacks) zonesTarget(ctx context.Context, r RollbackRequest) (*target, error) {
	if !namesZones(r.Scope) {
		return nil, model.Malformed("", "scope", "scope_invalid", "name the zones to roll back")
	}
	sel, err := s.builder.resolveScope(ctx, r.Scope)
	if err != nil {
		return nil, err
	}
	saved, err := s.builder.readSaved(ctx)
	if err != nil {
		return nil, err
	}
	if saved.live == nil {
		return nil, &model.TargetError{Code: model.CodeNoParent, Version: r.Version}
	}
	t := &target{draft: draft{restoredFrom: map[zone.ID]uint64{}}, owners: sel.ids}
	earlier := map[zone.ID]*snapshot.Snapshot{}
	opened := map[uint64]live.Version{}
	for i, zones := range sel.named {
		ids, version := slices.Collect(maps.Keys(zones)), r.Version
		if version == 0 {
			if version, err = s.previousVersion(ctx, ids, saved.live.Version, r.undone); err != nil {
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
			earlier[id] = opened[version].Snap
			t.restoredFrom[id] = version
		}
	}
	maps.Copy(sel.ids, saved.deleted)
	none := func(*zone.Zone, string) bool { return false }
	t.preview, err = s.builder.previewFrom(ctx, saved, snapshot.Sources{Saved: none, Earlier: earlier, Owners: sel.ids})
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

// recordRollback records in the draft what a rollback to t restores and undoes.
func (t *target) recordRollback(ctx context.Context, store Store, discard, allowExpired bool) (err error) {
	t.rollback = true
	t.detail = map[string]any{"from_version": t.live.Version, "discard": discard, "allow_expired": allowExpired}
	if t.stored == nil {
		t.record.Sources, err = earlierSources(ctx, store, t.old, t.snap, t.restoredFrom)
		if err != nil {
			return err
		}
	}
	if t.discard != nil {
		t.record.Edits = t.discard.changes
		t.discard.Saved = len(t.discard.changes) > 0
	}
	attempts, err := attemptsOf(t.snap, t.old)
	// Moving to a newer version undoes nothing.
	t.record.RolledBack = slices.DeleteFunc(attempts, func(a model.ZoneAttempt) bool { return t.versionOf(a.Zone) > a.Version })
	return err
}

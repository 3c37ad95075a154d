package publish

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Publisher signs content and makes it live, directly or by proposing a rollout. Applies, rollbacks
// and recoveries all end here.
type Publisher struct {
	grants   *fleet.Grants // may be nil
	store    Store
	cohort   model.Cohort    // may be nil
	archive  *archive.Keeper // may be nil
	clock    *model.Clock
	log      *slog.Logger
	count    *model.Counters
	audit    *access.AuditLog
	keys     *live.Keys
	state    *live.State
	versions *live.Versions
	evidence *Evidence
}

// candidate is a signed snapshot that is ready to be published or proposed.
type candidate struct {
	kind     seal.ActivationKind
	platform model.Platform // state when the plan was computed
	sealed   seal.Sealed
	row      model.SnapshotRow
	insert   *model.NewSnapshot // nil if the version is already stored
	reseal   bool               // replace the stored payload and signature
	snap     *snapshot.Snapshot
	zones    model.ZoneRecord
	message  string
	at       time.Time
	detail   map[string]any // for the audit entry
	also     []model.AuditEntry
	to       Committer // nil selects the Store
}

// maySign returns an error if a node is known to be ahead or the signing key is not trusted.
func (s *Publisher) maySign(platform model.Platform) error {
	if platform.Ahead != nil {
		return &model.AheadNodeError{Ahead: *platform.Ahead}
	}
	return s.keys.CheckTrusted()
}

// staleIfConflict converts the ErrConflict from a concurrent publication to a StaleError with a
// fresh plan. It returns other errors unchanged.
func staleIfConflict(err error, plan func() (*snapshot.Plan, error)) error {
	if !errors.Is(err, model.ErrConflict) {
		return err
	}
	stale := &model.StaleError{}
	if fresh, err := plan(); err == nil {
		stale.Plan = fresh
	}
	return stale
}

// sign allocates a version number, assigns it to the previewed snapshot and signs the result.
func (s *Publisher) sign(ctx context.Context, p model.Principal, pre preview, r ApplyRequest) (candidate, error) {
	if err := s.keys.Endorse(ctx, pre.live); err != nil {
		return candidate{}, err
	}
	version, err := s.store.NextVersion(ctx)
	if err != nil {
		return candidate{}, fmt.Errorf("allocating a version number: %w", err)
	}
	at := s.clock.Now().UTC().Truncate(time.Millisecond)
	meta := snapshot.Meta{Version: version, CreatedAt: at, CreatedBy: model.Actor(p), Message: r.Message}
	if pre.live != nil {
		meta.ParentVersion = pre.live.Version
	}
	snap := pre.snap.WithMeta(meta)
	sealed, err := s.versions.Seal(snap)
	if err != nil {
		return candidate{}, fmt.Errorf("signing version %d: %w", version, err)
	}
	row := model.SnapshotRow{
		Version: version, ParentVersion: meta.ParentVersion, ContentHash: sealed.ContentHash,
		CreatedBy: meta.CreatedBy, Message: r.Message, CreatedAt: at, Zones: snap.Len(),
		Bytes: int64(len(sealed.Payload)), KeyID: sealed.KeyID,
	}
	return candidate{
		kind: seal.KindApply, platform: pre.platform, sealed: sealed, snap: snap, message: r.Message, at: at,
		row: row, insert: &model.NewSnapshot{Row: row, Sealed: sealed},
		zones: model.ZoneRecord{Changed: model.ChangedZones(pre.old, snap)},
		detail: map[string]any{
			"changes": pre.plan.Changes, "disruptive": pre.plan.Disruptive, "held": heldNames(pre.plan), "scope": r.Scope.String(),
		},
	}, nil
}

// A receipt builds the record to store under a request's idempotency key, or returns nil. id is
// empty for a direct publication. It may be called more than once.
type receipt func(generation uint64, id barrier.RolloutID) (*model.Replay, error)

// publish makes c live, or proposes it and returns the rollout. pre is what c was compared with.
func (s *Publisher) publish(ctx context.Context, p model.Principal, h *publishing, c candidate, pre *preview, keep receipt) (ro *Rollout, err error) {
	s.sendOwners(ctx, pre)
	if h.coordinated() {
		ro, err = s.propose(ctx, p, h, c, keep)
	} else {
		err = s.publishDirectly(ctx, p, h, c, pre, keep)
	}
	if err != nil {
		return nil, model.ClashToProblem(err)
	}
	s.replaced(ctx, pre, c.sealed.Version)
	return ro, nil
}

func (s *Publisher) publishDirectly(ctx context.Context, p model.Principal, h *publishing, c candidate, pre *preview, keep receipt) error {
	pub, err := s.activate(p, h, c, pre.live)
	if err != nil {
		return err
	}
	if pub.Replay, err = keep(pub.Activation.Generation, ""); err != nil {
		return err
	}
	if err := s.commit(ctx, c, pub); err != nil {
		return err
	}
	s.versions.Published(pub, live.Version{Row: c.row, Sealed: c.sealed, Snap: c.snap}, model.Given(pre.live, model.SnapshotRow{}).Version)
	s.announce(p, c, pub.Activation.Generation, pre.plan)
	return nil
}

// announce counts and logs a direct publication.
func (s *Publisher) announce(p model.Principal, c candidate, generation uint64, plan *snapshot.Plan) {
	log := s.log.With("version", c.sealed.Version, "generation", generation, "content_hash", c.sealed.ContentHash,
		"zones", c.snap.Len(), "changes", plan.Changes, "by", model.Actor(p))
	if c.kind == seal.KindRollback {
		s.count.Rollbacks.Add(1)
		log.Info("rolled back", "resealed", c.reseal)
	} else {
		s.count.Applies.Add(1)
		log.Info("configuration applied", "held", len(plan.Held))
	}
}

func (s *Publisher) committer(c candidate) Committer {
	if c.to != nil {
		return c.to
	}
	return s.store
}

// activate builds the direct publication of c and verifies it as a node would.
func (s *Publisher) activate(p model.Principal, h *publishing, c candidate, live *model.SnapshotRow) (model.Publication, error) {
	fail := func(err error) (model.Publication, error) {
		return model.Publication{}, fmt.Errorf("version %d: %w", c.sealed.Version, err)
	}
	act := seal.Activation{
		Platform: c.platform.ID, Epoch: c.platform.Epoch, Generation: h.after(c.platform) + 1, Kind: c.kind,
		ParentGeneration: c.platform.Generation, IssuedAt: c.at.UTC().Round(0),
		// Verify checks these against the payload.
		Version: c.sealed.Version, ContentHash: c.sealed.ContentHash, PayloadBLAKE3: c.sealed.PayloadBLAKE3, PayloadBytes: int64(len(c.sealed.Payload)),
	}
	if act.PayloadBLAKE3 == "" { // another program's store may omit it
		act = act.Of(c.sealed)
	}
	signed, err := seal.ActivateStored(s.keys.Signing, c.sealed.KeyID, act)
	if err != nil {
		return fail(err)
	}
	if _, err := s.versions.Verify(seal.Artefact{Sealed: c.sealed, Activation: signed}, c.snap); err != nil {
		return fail(err)
	}
	// Cache the version before committing it. Plane.Run may see the commit before this call does, and
	// would otherwise read the payload back from the database.
	s.versions.Remember(c.sealed, c.snap)
	action := actionApply
	if c.kind == seal.KindRollback {
		action = actionRollback
	}
	pub := model.Publication{
		SeenGeneration: c.platform.Generation, Insert: c.insert, Activation: act, Signed: signed, By: model.Actor(p), At: c.at,
		Audit: s.audit.Entry(p, "", action, fmt.Sprintf("version %d", c.sealed.Version)), Zones: &c.zones,
		Also: slices.Concat(s.keySwitch(p, live), s.overrideEntries(p, h, c.sealed.Version), c.also),
	}
	if c.reseal {
		pub.Reseal = &c.sealed
	}
	told := maps.Clone(c.detail)
	maps.Copy(told, map[string]any{
		"generation": act.Generation, "content_hash": act.ContentHash, "message": c.message, "key_id": string(c.sealed.KeyID),
	})
	pub.Audit.Detail = model.AuditDetail(told)
	return pub, nil
}

// actionKeySwitch is the audit log action for the first publication with a new signing key.
const actionKeySwitch = "config.key_switch"

// keySwitch returns the audit entry for a signing key change, or nil if the key is unchanged.
func (s *Publisher) keySwitch(p model.Principal, live *model.SnapshotRow) []model.AuditEntry {
	if live == nil || live.KeyID == s.keys.Signing.ID() {
		return nil
	}
	a := s.audit.Entry(p, "", actionKeySwitch, string(s.keys.Signing.ID()))
	a.Detail = model.AuditDetail(map[string]any{"before": string(live.KeyID)})
	return []model.AuditEntry{a}
}

// maxHeldNames limits how many held zones are listed in an apply's audit entry.
const maxHeldNames = 100

func heldNames(plan *snapshot.Plan) string {
	var b strings.Builder
	for i, h := range plan.Held {
		if i == maxHeldNames {
			fmt.Fprintf(&b, " and %d more", len(plan.Held)-i)
			break
		}
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(h.Name.String())
	}
	return b.String()
}

// publishCheck is the timeout for checking whether a publication committed despite an error.
const publishCheck = 5 * time.Second

// commit makes pub live. A store error may only mean that the commit response was lost, so commit
// then checks whether the commit happened. It compares both version and generation, because a
// concurrent publication may have used the same generation.
func (s *Publisher) commit(ctx context.Context, c candidate, pub model.Publication) error {
	err := s.committer(c).Publish(ctx, pub)
	if err == nil || errors.Is(err, model.ErrConflict) {
		return err
	}
	ask, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishCheck)
	defer cancel()
	row, askErr := s.store.SnapshotByVersion(ask, pub.Activation.Version)
	switch {
	case errors.Is(askErr, model.ErrNotFound):
		return fmt.Errorf("publishing version %d: %w", pub.Activation.Version, err)
	case askErr != nil:
		return fmt.Errorf("publishing version %d: it may have been published, check the history: %w",
			pub.Activation.Version, err)
	}
	if activatedBy(&row, pub) {
		s.log.Warn("publication succeeded although the store returned an error", "version", row.Version, "error", err)
		return nil
	}
	return fmt.Errorf("publishing version %d: %w", pub.Activation.Version, err)
}

// activatedBy reports whether pub is the row's latest activation. If pub inserted the version, any
// of the row's activations may match.
func activatedBy(row *model.SnapshotRow, pub model.Publication) bool {
	if pub.Insert == nil {
		return row.Activation == pub.Signed
	}
	return slices.Contains(row.Generations, pub.Activation.Generation)
}

// repair rewrites the damaged chunks of the replaced version that the new one does not share.
func (s *Publisher) repair(ctx context.Context, pre *preview, version uint64) error {
	if s.archive == nil || pre.live == nil || pre.unverified != nil {
		return nil
	}
	repaired, err := s.archive.Repair(ctx, pre.sealed, version)
	if repaired {
		s.log.Warn("repaired a damaged version; check the database's storage", "version", pre.live.Version)
	}
	return err
}

// auditUndoneLoss tells each workspace which of its lost changes a publication does not contain.
func (s *Publisher) auditUndoneLoss(ctx context.Context, pre *preview) error {
	if pre.lost == nil {
		return nil
	}
	lost := changedIDs(pre.old, pre.lost.Snapshot)
	for _, z := range pre.plan.Zones {
		if !lost[z.ID] {
			continue
		}
		owners, err := s.store.ZoneOwners(ctx, []zone.ID{z.ID})
		if err != nil {
			return err
		}
		a := s.audit.Entry(model.Principal{}, owners[z.ID], "zone.change_lost", z.Name.String())
		a.Detail = model.AuditDetail(map[string]any{"version": pre.lost.Activation.Version})
		if err := s.store.Append(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// replaced finishes the work on the previous version, once the given one is published or proposed.
// Failures are only logged, because the publication stands.
func (s *Publisher) replaced(ctx context.Context, pre *preview, version uint64) {
	if err := errors.Join(s.auditUndoneLoss(ctx, pre), s.repair(ctx, pre, version)); err != nil {
		s.log.Warn("could not check the replaced version", "error", err)
	}
}

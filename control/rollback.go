package control

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// RollbackRequest is a request to make a stored version live again.
type RollbackRequest struct {
	// Version is the target. Zero selects the live version's recorded parent, which need not be the
	// preceding number.
	Version uint64
	// Message is recorded in the audit log. It is at most MaxMessage bytes of UTF-8.
	Message string
	// AcceptDisruption allows a plan that can interrupt traffic.
	AcceptDisruption bool
	// ExpectedContentHash, if set, is the content hash of the reviewed plan. The target must match
	// it.
	ExpectedContentHash string
	// ExpectedGeneration, if non-zero, is the generation that the reviewed plan was based on. It
	// must still be live.
	ExpectedGeneration uint64
	// DryRun validates the request and computes the plan without changing anything. A disruptive
	// plan is not an error in a dry run; check Plan.Disruptive instead.
	DryRun bool
	// IdempotencyKey works as in ApplyRequest. Dry runs do not use it.
	IdempotencyKey string
	// Rollout overrides the cluster's rollout settings. It may be nil.
	Rollout *RolloutRequest
}

// RollbackResult describes the outcome of a rollback or its dry run.
type RollbackResult struct {
	RolledBack  bool   // false for dry runs and coordinated rollouts
	Version     uint64 // the target
	Generation  uint64 // new generation, or the live one for a dry run
	ContentHash string
	Zones       int
	Resealed    bool           // the target needed signing with the current key
	Plan        *snapshot.Plan // changes from the live version to the target
	Replayed    bool           // the result was replayed for an idempotency key
	// Rollout and RolloutID are as in ApplyResult.
	Rollout   *Rollout          `json:"-"`
	RolloutID barrier.RolloutID `json:",omitzero"`
}

// Values of TargetError.Code.
const (
	CodeNoParent       = "no_parent"       // nothing is published, or the live version is the first one
	CodeVersionUnknown = "version_unknown" // no such version is stored
	CodeVersionLive    = "version_live"    // the version is already live
)

// TargetError reports that a rollback has no valid target (HTTP 409).
type TargetError struct {
	Code    string
	Version uint64 // requested version; 0 means the parent
	Live    uint64 // 0 if nothing is published
}

func (e *TargetError) Error() string {
	switch {
	case e.Code == CodeNoParent && e.Live == 0:
		return "nothing is published yet, so there is nothing to roll back to"
	case e.Code == CodeNoParent:
		return fmt.Sprintf("version %d is live and has no parent to roll back to; choose a version from the history", e.Live)
	case e.Code == CodeVersionLive:
		return fmt.Sprintf("version %d is already live", e.Live)
	}
	return fmt.Sprintf("there is no version %d; choose a version from the history", e.Version)
}

// actionRollback is the audit log action for a rollback.
const actionRollback = "config.rollback"

// Rollback publishes a stored version under the next generation, directly or by starting a
// coordinated rollout. The target can be any readable version, even one that was never live. If
// another key signed it, Rollback signs it again without changing its version or content. The
// caller must be an operator.
//
// Errors include *TargetError, *PlanChangedError, *DisruptiveError, *StaleError (matches
// ErrConflict), *AheadNodeError (matches ErrNodeAhead), *RolloutOpenError (matches ErrRolloutOpen),
// ErrKeyMismatch and ErrKeyReused. An error means that the live version is unchanged, except in the
// case described for Apply.
func (s *Service) Rollback(ctx context.Context, p Principal, r RollbackRequest) (RollbackResult, error) {
	if err := p.operates(); err != nil {
		return RollbackResult{}, err
	}
	if err := joinProblems(checkMessage(r.Message), checkExpected(r.ExpectedContentHash), checkKey(r.IdempotencyKey)); err != nil {
		return RollbackResult{}, err
	}
	done, err := s.buildSlot(ctx)
	if err != nil {
		return RollbackResult{}, err
	}
	defer done()
	if r.DryRun {
		_, t, err := s.aim(ctx, r)
		if err != nil {
			return RollbackResult{}, err
		}
		return t.result(t.platform.Generation), nil
	}
	res, err := once(ctx, s, p, actionRollback, r.IdempotencyKey, r.identity(), func(keep keeper[RollbackResult]) (RollbackResult, error) {
		return s.rollback(ctx, p, r, keep)
	})
	if err == nil {
		res.Rollout, err = s.proposed(ctx, res.RolloutID, res.Rollout)
	}
	switch {
	case err != nil:
		s.count.rollbackFailures.Add(1)
		s.auditRefusal(ctx, p, actionRollback, r.target(), err)
	case res.RolledBack && !res.Replayed:
		s.count.rollbacks.Add(1)
		s.log.Info("rolled back", "version", res.Version, "generation", res.Generation, "content_hash", res.ContentHash,
			"zones", res.Zones, "changes", res.Plan.Changes, "resealed", res.Resealed, "by", p.actor())
	}
	return res, err
}

// identity returns the fields that must match when an idempotency key is reused.
func (r RollbackRequest) identity() any {
	how := r.Rollout.identity()
	r.IdempotencyKey, r.Rollout = "", nil
	return struct {
		RollbackRequest
		How *rolloutIdentity
	}{r, how}
}

// target returns the audit log target for a refused request.
func (r RollbackRequest) target() string {
	if r.Version == 0 {
		return "parent"
	}
	return fmt.Sprintf("version %d", r.Version)
}

// target is the version to roll back to and the state it was compared with.
type target struct {
	platform Platform // read first; must be unchanged at publication
	live     *SnapshotRow
	row      SnapshotRow
	sealed   seal.Sealed
	snap     *snapshot.Snapshot
	plan     *snapshot.Plan
	reseal   bool
}

func (t *target) result(generation uint64) RollbackResult {
	return RollbackResult{
		Version: t.row.Version, Generation: generation, ContentHash: t.row.ContentHash, Zones: t.snap.Len(),
		Resealed: t.reseal, Plan: t.plan,
	}
}

// findTarget loads the target snapshot and compares it with the live one. The caller must hold a
// build slot.
func (s *Service) findTarget(ctx context.Context, r RollbackRequest) (*target, error) {
	platform, live, err := s.readLive(ctx)
	if err != nil {
		return nil, err
	}
	if live == nil {
		return nil, &TargetError{Code: CodeNoParent, Version: r.Version}
	}
	version := r.Version
	if version == 0 {
		version = live.ParentVersion
	}
	t := &target{platform: platform, live: live}
	switch {
	case version == 0:
		return nil, &TargetError{Code: CodeNoParent, Live: live.Version}
	case version == live.Version:
		return nil, &TargetError{Code: CodeVersionLive, Version: version, Live: live.Version}
	}
	t.row, err = s.store.SnapshotByVersion(ctx, version)
	if errors.Is(err, ErrNotFound) {
		return nil, &TargetError{Code: CodeVersionUnknown, Version: version, Live: live.Version}
	}
	if err == nil {
		t.sealed, err = s.store.Sealed(ctx, version)
	}
	if err != nil {
		return nil, fmt.Errorf("reading version %d: %w", version, err)
	}
	old, err := s.openLive(ctx, live)
	if err != nil {
		return nil, err
	}
	if t.snap, err = s.openStored(t.sealed); err != nil {
		return nil, fmt.Errorf("opening stored version %d: %w", version, err)
	}
	// An artefact and its activation must be signed by the same key.
	t.reseal = t.sealed.KeyID != s.key.ID()
	t.plan = snapshot.Diff(old, t.snap)
	return t, nil
}

// aim resolves the rollout settings and the target, and runs the checks that precede signing. The
// caller must hold a build slot.
func (s *Service) aim(ctx context.Context, r RollbackRequest) (*publishing, *target, error) {
	h, err := s.how(ctx, r.Rollout)
	if err != nil {
		return nil, nil, err
	}
	t, err := s.findTarget(ctx, r)
	switch {
	case err != nil:
	case r.ExpectedContentHash != "" && r.ExpectedContentHash != t.row.ContentHash,
		r.ExpectedGeneration != 0 && r.ExpectedGeneration != t.platform.Generation:
		err = &PlanChangedError{Plan: t.plan}
	case t.plan.Disruptive && !r.AcceptDisruption && !r.DryRun:
		err = &DisruptiveError{Plan: t.plan}
	default:
		err = s.maySign(t.platform)
	}
	if err == nil {
		err = s.checkFleetSupports(ctx, t.snap)
	}
	if err != nil {
		return nil, nil, err
	}
	return h, t, nil
}

// rollback validates the request, signs the target again if necessary, and proposes or publishes
// it.
func (s *Service) rollback(ctx context.Context, p Principal, r RollbackRequest, keep keeper[RollbackResult]) (RollbackResult, error) {
	h, t, err := s.aim(ctx, r)
	if err != nil {
		return RollbackResult{}, err
	}
	c, err := s.prepareTarget(t, r.Message)
	if err != nil {
		return RollbackResult{}, err
	}
	again := func() (*snapshot.Plan, error) {
		again, err := s.findTarget(ctx, r)
		if err != nil {
			return nil, err
		}
		return again.plan, nil
	}
	if h.coordinated() {
		res := t.result(0)
		res.Rollout, err = s.propose(ctx, p, h, c, func(ro barrier.Rollout) (*Replay, error) {
			res.RolloutID, res.Generation = ro.ID, ro.Generation
			return keep.with(res)
		})
		if err != nil {
			return RollbackResult{}, s.lost(err, again)
		}
		return res, nil
	}
	pub, err := s.activate(p, h, c, t.live)
	if err != nil {
		return RollbackResult{}, err
	}
	res := t.result(pub.Activation.Generation)
	res.RolledBack = true
	if pub.Replay, err = keep.with(res); err != nil {
		return RollbackResult{}, err
	}
	if err := s.publish(ctx, pub); err != nil {
		return RollbackResult{}, s.lost(err, again)
	}
	s.opened.set(t.snap)
	l := pub.live(t.row, t.sealed)
	if have := s.live.load(); have != nil {
		l.newest = max(l.newest, have.newest)
	}
	l.newest = max(l.newest, t.live.Version)
	s.moveLive(l)
	return res, nil
}

// prepareTarget builds the candidate for t. If it has to sign the snapshot again, it updates t to
// match.
func (s *Service) prepareTarget(t *target, message string) (candidate, error) {
	if t.reseal {
		sealed, err := s.sealer.Seal(s.key, t.snap)
		if err != nil {
			return candidate{}, fmt.Errorf("version %d: %w", t.row.Version, err)
		}
		t.sealed = sealed
		t.row.KeyID, t.row.Bytes = sealed.KeyID, int64(len(sealed.Payload))
	}
	return candidate{
		kind: seal.KindRollback, platform: t.platform, sealed: t.sealed, reseal: t.reseal, snap: t.snap, message: message,
		at: s.now().UTC().Truncate(time.Millisecond),
		detail: map[string]any{
			"changes": t.plan.Changes, "disruptive": t.plan.Disruptive, "from_version": t.live.Version, "resealed": t.reseal,
			"never_active": len(t.row.Generations) == 0,
		},
	}, nil
}

package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/archive"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// ApplyRequest is a request to publish the saved configuration.
type ApplyRequest struct {
	// Message is recorded in the history. It is at most MaxMessage bytes of UTF-8.
	Message string
	// AcceptDisruption allows a plan that can interrupt traffic.
	AcceptDisruption bool
	// Reseal publishes with the current signing key even if the content is unchanged.
	Reseal bool
	// ExpectedContentHash, if set, is the content hash of the reviewed plan. Apply refuses to
	// publish any other content. With the plan's PlanHash, only the zones of the plan must be
	// unchanged, both live and saved.
	ExpectedContentHash string
	// HoldBroken publishes the valid zones and leaves invalid zones at their live configuration.
	HoldBroken bool
	// DryRun validates the request without changing anything. A disruptive plan is not an error in
	// a dry run; check Plan.Disruptive instead.
	DryRun bool
	// IdempotencyKey, if set, makes the request safe to retry. A retry by the same user within
	// ReplayAge returns the original result, whichever process handles it. The key is 1 to
	// MaxIdempotencyKey printable ASCII characters. Using it for a different request returns
	// ErrKeyReused. Dry runs do not use the key.
	IdempotencyKey string
	// Rollout overrides the cluster's rollout settings. It may be nil.
	Rollout *RolloutRequest
	// LiveOnly publishes the live content instead of the saved rows. Together with Reseal it signs
	// the live snapshot again and leaves pending edits unpublished.
	LiveOnly bool
	// Scope limits the apply to some zones. Nil selects all of them.
	Scope *Scope
}

// Values of ApplyResult.Reason.
const (
	ReasonNoChanges = "no_changes" // there was nothing to publish
	ReasonRollout   = "rollout"    // a coordinated rollout was started
	ReasonDryRun    = "dry_run"    // the dry run passed all checks
)

// ApplyResult describes the outcome of an apply.
type ApplyResult struct {
	Applied     bool
	Reason      string // set if Applied is false
	Version     uint64 // live or proposed version; 0 if none, or for ReasonDryRun
	Generation  uint64
	ContentHash string
	Zones       int
	Plan        *snapshot.Plan
	Replayed    bool // the result was replayed for an idempotency key
	// Rollout is the current state of the proposed rollout, or nil if none was proposed. Only
	// RolloutID is stored for idempotent replays.
	Rollout   *Rollout          `json:"-"`
	RolloutID barrier.RolloutID `json:",omitzero"`
}

// actionApply is the audit log action for an apply.
const actionApply = "config.apply"

// Submission is an ApplyRequest with the options of the queue.
type Submission struct {
	ApplyRequest
	// Queue makes the request wait in the queue if a rollout is open or publishing is frozen.
	Queue bool
	// AcceptRolledBack lets a safe apply, or a token with the republish action, repeat an edit that
	// was rolled back.
	AcceptRolledBack bool
	// Safe and Accept are as in change.Request. Accept implies Safe, which implies Queue.
	Safe   bool     `json:",omitzero"`
	Accept []string `json:",omitempty"`

	recorded map[zone.ID]*zone.Zone // set by changeOf; see sourcesOf
}

// ReasonQueued is the ApplyResult.Reason of a Submission whose change has no outcome yet.
const ReasonQueued = "queued"

// Applier publishes the saved configuration.
type Applier struct {
	count     *model.Counters
	audit     *access.AuditLog
	settings  *Settings
	builder   *Builder
	previews  *Previews
	publisher *Publisher
	rollouts  *Rollouts
	queue     *Queue

	sources recordedSources
}

// Apply publishes the saved configuration, directly or by starting a coordinated rollout. The
// caller must be an operator or an admin who may publish, or have a token with the publish action.
//
// It returns a *ProblemsError if the configuration does not build. Other errors include
// *PlanChangedError, *DisruptiveError, *StaleError (matches ErrConflict), *AheadNodeError (matches
// ErrNodeAhead), *RolloutOpenError (matches ErrRolloutOpen), ErrKeyMismatch and ErrKeyReused.
//
// An error means that nothing was published, unless the store's commit response was lost and the
// follow-up query also failed. In that case, check History.
func (s *Applier) Apply(ctx context.Context, p model.Principal, r ApplyRequest) (ApplyResult, error) {
	res, _, err := s.Submit(ctx, p, Submission{ApplyRequest: r})
	return res, err
}

// Submit is like Apply. It also returns the request's change, if it went through the queue.
func (s *Applier) Submit(ctx context.Context, p model.Principal, r Submission) (ApplyResult, *change.Change, error) {
	if isTenant(p) {
		return s.applyAsTenant(ctx, p, r)
	}
	if err := model.RequireOperator(p); err != nil {
		return ApplyResult{}, nil, err
	}
	return s.applyAs(ctx, p, r)
}

// applyAs is Submit without authorisation.
func (s *Applier) applyAs(ctx context.Context, p model.Principal, r Submission) (res ApplyResult, c *change.Change, err error) {
	if err := cmp.Or(r.Rollout.mayOverride(p), r.check()); err != nil {
		return res, nil, err
	}
	if r.Safe = r.Safe || len(r.Accept) > 0; r.Safe {
		if err := s.checkSafe(ctx, &r); err != nil {
			return res, nil, err
		}
	}
	r.Queue = (r.Queue || r.Safe) && s.queue.store != nil
	if r.DryRun {
		return s.apply(ctx, p, &r, keeper[ApplyResult]{})
	}
	res, err = once(ctx, s.publisher, p, actionApply, r.IdempotencyKey, r.identity(), func(keep keeper[ApplyResult]) (res ApplyResult, err error) {
		var out queueResult
		res, out, err = throughQueue(ctx, s.queue, keep, func() (ApplyResult, *change.Change, error) { return s.apply(ctx, p, &r, keep) })
		if why, ok := errors.AsType[*change.Reason](err); ok && res.Plan != nil && why.Code == change.CodeDisruptive && why.Effects != nil {
			err = disruptiveBy(res.Plan, why)
		}
		if c = out.change; c != nil {
			if res.complete(out); res.Applied {
				s.sources.add(r.recorded, res.Version)
			}
		}
		return res, err
	})
	if err == nil {
		res.Rollout, err = s.rollouts.proposed(ctx, res.RolloutID, res.Rollout)
	}
	if err != nil {
		s.count.Failures.Add(1)
		s.audit.RecordRefusal(ctx, p, actionApply, "", err)
	}
	return res, c, err
}

func (s *Applier) checkSafe(ctx context.Context, r *Submission) error {
	if s.queue.store == nil {
		return fmt.Errorf("a safe apply needs the queue of changes: %w", model.ErrStoreUnsupported)
	}
	return cmp.Or(model.JoinProblems(checkAccepted(r.Accept), r.Rollout.checkSafe()), s.settings.checkTrial(ctx, r.Rollout))
}

// disruptiveBy returns the error for a plan that replay has shown to be disruptive.
func disruptiveBy(plan *snapshot.Plan, why *change.Reason) error {
	markHarm(plan, why.Effects)
	return fmt.Errorf("%w: %w", &model.DisruptiveError{Plan: plan}, why)
}

// apply carries out a valid request: it builds, decides, signs and publishes. If the request goes
// through the queue, it returns a change to submit instead of signing.
func (s *Applier) apply(ctx context.Context, p model.Principal, r *Submission, keep keeper[ApplyResult]) (res ApplyResult, _ *change.Change, err error) {
	done, err := s.queue.begin(ctx, p, r.Scope == nil && !r.DryRun, false)
	if err != nil {
		return res, nil, err
	}
	defer done()
	method, pre, blocked, err := s.build(ctx, r)
	if err != nil {
		return res, nil, err
	}
	res = ApplyResult{ContentHash: pre.snap.ContentHash(), Zones: pre.snap.Len(), Plan: pre.plan}
	if pre.changesNothing() && !r.Reseal {
		res.Reason, res.Version, res.Generation = ReasonNoChanges, pre.live.Version, pre.platform.Generation
		return res, nil, keep.saveUnchanged(ctx, res)
	}

	// The queue builds on the live version, so it can neither publish the first one nor repair one.
	queued := s.queue.store != nil && (r.Scope != nil || blocked || r.Safe && pre.live != nil && !pre.repairs)
	if err := s.decide(ctx, method, &pre, r, queued); err != nil {
		return ApplyResult{}, nil, err
	}
	if r.DryRun {
		res.Reason = ReasonDryRun
		return res, nil, nil
	}
	if queued {
		c, err := s.changeOf(p, &pre, r)
		return res, c, err
	}

	c, err := s.publisher.sign(ctx, p, pre, r.ApplyRequest)
	if err != nil {
		return ApplyResult{}, nil, err
	}
	var recorded map[zone.ID]*zone.Zone
	if c.zones.Sources, recorded, err = s.sourcesOf(&pre); err == nil {
		err = recordAttempts(&c, &pre, method.coordinated())
	}
	if err != nil {
		return ApplyResult{}, nil, err
	}

	res.Version, res.Applied = c.sealed.Version, !method.coordinated()
	if method.coordinated() {
		res.Reason = ReasonRollout
	}
	res.Rollout, err = s.publisher.publish(ctx, p, method, c, &pre, func(generation uint64, id barrier.RolloutID) (*model.Replay, error) {
		res.Generation, res.RolloutID = generation, id
		return keep.with(res)
	})
	if err != nil {
		return ApplyResult{}, nil, staleIfConflict(err, func() (*snapshot.Plan, error) {
			again, err := s.builder.preview(ctx, &r.ApplyRequest)
			return again.plan, err
		})
	}
	s.sources.add(recorded, res.Version)
	return res, nil, nil
}

// recordAttempts notes which edits a candidate tries, so that they are recognised if it is undone.
func recordAttempts(c *candidate, pre *preview, coordinated bool) (err error) {
	for _, u := range pre.undone {
		c.zones.Retried = append(c.zones.Retried, u.attempts...)
	}
	if coordinated {
		c.zones.Proposed, err = attemptsOf(pre.old, c.snap)
	}
	return err
}

func (r ApplyRequest) check() error {
	return model.JoinProblems(checkMessage(r.Message), checkExpected(r.ExpectedContentHash), checkKey(r.IdempotencyKey))
}

// identity returns the fields that must match when an idempotency key is reused.
func (r Submission) identity() any {
	how := r.Rollout.identity()
	r.IdempotencyKey, r.Rollout = "", nil
	return struct {
		Submission
		How *rolloutIdentity
	}{r, how}
}

// build resolves the rollout settings and builds the preview for an apply. It combines the problems
// from both steps in one *ProblemsError. blocked means that the request must wait in the queue. The
// caller must hold a build slot.
func (s *Applier) build(ctx context.Context, r *Submission) (_ *publishing, _ preview, blocked bool, err error) {
	options := r.Rollout
	if r.Safe {
		options = options.floor()
	}
	method, err := s.settings.resolve(ctx, options)
	if err == nil {
		err = s.queue.checkFreeze(ctx, method)
	}
	var obstacle error
	if _, frozen := errors.AsType[*change.Reason](err); r.Queue && (frozen || errors.Is(err, model.ErrRolloutOpen)) {
		obstacle, err = err, nil
	}
	badSettings, _ := errors.AsType[*model.ProblemsError](err)
	if err != nil && badSettings == nil {
		return nil, preview{}, false, err
	}
	pre, err := s.builder.preview(ctx, &r.ApplyRequest)
	if badZones, ok := errors.AsType[*model.ProblemsError](err); ok && badSettings != nil {
		err = &model.ProblemsError{Problems: slices.Concat(badSettings.Problems, badZones.Problems)}
	} else if err == nil && badSettings != nil {
		err = badSettings
	}
	if err == nil && pre.repairs {
		err = obstacle // the queue builds on the live version, so it cannot repair it
	}
	if err != nil {
		return nil, preview{}, false, err
	}
	if pre.live == nil {
		method.unmet = nil // the first version can only be published directly
	}
	return method, pre, obstacle != nil, nil
}

// changesNothing reports whether the live version already is what the preview would publish.
func (pre *preview) changesNothing() bool {
	return pre.live != nil && pre.live.ContentHash == pre.snap.ContentHash() &&
		pre.plan.SigningKey == nil && !pre.outdated() && pre.lost == nil && !pre.repairs
}

// decide returns an error if the preview must not be published. It runs before a version number is
// allocated, so a refusal uses none. If the request is queued, replay follows at its turn.
func (s *Applier) decide(ctx context.Context, method *publishing, pre *preview, r *Submission, queued bool) error {
	safe := r.Safe && queued
	switch {
	case pre.forTenant && (pre.outdated() || pre.plan.SigningKey != nil):
		return model.Malformed("", "", "operator_required", "the platform is recovering or changing its signing key; retry after an operator has published")
	case pre.platform.Ahead != nil && pre.plan.Disruptive:
		return s.publisher.maySign(pre.platform)
	case pre.unverified != nil && pre.repairs && method.coordinated():
		return model.Malformed("", "", archive.CodeDamaged, "nodes cannot take part in a rollout while the live version is damaged; repeat the apply with --direct")
	case !pre.matches(r.ExpectedContentHash):
		return &model.PlanChangedError{Plan: pre.plan}
	case pre.plan.Disruptive && !r.AcceptDisruption && !r.DryRun && (!safe || pre.beyondReplay(pre.plan.Zones)):
		return &model.DisruptiveError{Plan: pre.plan}
	case (pre.forTenant || safe && !r.AcceptDisruption) && !r.AcceptRolledBack && !r.DryRun && slices.ContainsFunc(pre.plan.Zones, pre.wasVetoed):
		return errRolledBack()
	}
	if err := cmp.Or(method.checkMethod(), s.publisher.maySign(pre.platform)); err != nil {
		return err
	}
	switch {
	case !safe && method.needsReplay():
		return s.previews.requireReplay(ctx, pre)
	case queued, r.DryRun, r.AcceptDisruption, method.acceptImpact:
		return nil
	}
	impact, err := s.previews.replayIfPossible(ctx, pre.sides())
	if err == nil && impact.Harmful {
		err = disruptiveBy(pre.plan, refusalFor(change.CodeDisruptive, unaccepted(impact.Effects, nil)))
	}
	return err
}

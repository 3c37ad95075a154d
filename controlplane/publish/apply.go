package publish

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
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
	// ExpectedContentHash, if set, is the content hash of the reviewed plan. Submit refuses to
	// publish any other content. With the plan's PlanHash, other zones and record sets can be
	// published in between. Dynamic updates of other record sets affect neither hash. The hash of an
	// open review request selects only the edits of that request.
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
	Rollout *rollout.RolloutRequest
	// LiveOnly publishes the live content instead of the saved rows. Together with Reseal it signs
	// the live snapshot again and leaves pending edits unpublished.
	LiveOnly bool
	// Scope limits the apply to some zones. Nil selects all of them.
	Scope *build.Scope

	// Queue makes the request wait in the queue if a rollout is open or publishing is frozen.
	Queue bool
	// AcceptRolledBack lets a safe apply, or a token with the republish action, repeat an edit that
	// was rolled back.
	AcceptRolledBack bool
	// Safe and Accept are as in change.Request. Accept implies Safe, which implies Queue.
	Safe   bool     `json:",omitzero"`
	Accept []string `json:",omitempty"`
	// Unreviewed means that ExpectedContentHash only guards against concurrent edits. It then is no consent
	// to the edits of colleagues.
	Unreviewed bool `json:",omitzero"`
	// NoTrial keeps a plain apply off the safe path, and Async does not wait for its trial; see getsTrial.
	NoTrial bool `json:",omitzero"`
	Async   bool `json:",omitzero"`

	recorded map[zone.ID]*zone.Zone // set by changeOf; see recordedSources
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
	Rollout   *rollout.Rollout  `json:"-"`
	RolloutID barrier.RolloutID `json:",omitzero"`
	// Effects holds what a dry run has found of the edits of colleagues.
	Effects []evidence.ImpactEffect `json:"-"`
}

// ReasonQueued is the ApplyResult.Reason of a request whose change has no outcome yet.
const ReasonQueued = "queued"

// Applier publishes the saved configuration.
type Applier struct {
	store    Store
	clock    *model.Clock
	count    *model.Counters
	audit    *access.AuditLog
	settings *rollout.Settings
	builder  *build.Builder
	pipeline *pipeline
	rollouts *rollout.Rollouts
	queue    *Queue
	changes  *Changes

	sources build.RecordedSources
}

// Submit publishes the saved configuration, directly or by starting a coordinated rollout. The
// caller must be an operator or an admin who may publish, or have a token with the publish action.
// It also returns the request's change, if it went through the queue.
//
// It returns a *ProblemsError if the configuration does not build. Other errors include
// *PlanChangedError, *DisruptiveError, *StaleError (matches ErrConflict), *AheadNodeError (matches
// ErrNodeAhead), *RolloutOpenError (matches ErrRolloutOpen), ErrKeyMismatch and ErrKeyReused.
//
// An error means that nothing was published, unless the store's commit response was lost and the
// follow-up query also failed. In that case, check History.
func (s *Applier) Submit(ctx context.Context, p model.Principal, r ApplyRequest) (ApplyResult, *change.Change, error) {
	if model.IsTenant(p) {
		return s.applyAsTenant(ctx, p, r)
	}
	if err := model.RequireOperator(p); err != nil {
		return ApplyResult{}, nil, err
	}
	return s.applyAs(ctx, p, r)
}

// applyAs is Submit without authorisation.
func (s *Applier) applyAs(ctx context.Context, p model.Principal, r ApplyRequest) (res ApplyResult, c *change.Change, err error) {
	if err := cmp.Or(rollout.MayOverride(p, r.Rollout), r.check()); err != nil {
		return res, nil, err
	}
	r.Safe = r.Safe || len(r.Accept) > 0
	if r.Safe {
		if err := s.settings.CheckSafe(ctx, r.Rollout, r.Accept); err != nil {
			return res, nil, err
		}
	}
	r.Queue = r.Queue || r.Safe
	if r.DryRun {
		return s.apply(ctx, p, &r, keeper[ApplyResult]{})
	}
	if err := s.pipeline.state.Restore.Await(ctx); err != nil {
		return res, nil, err
	}
	res, err = once(ctx, s.store, s.clock, p, actionApply, r.IdempotencyKey, r.identity(), func(keep keeper[ApplyResult]) (res ApplyResult, err error) {
		err = s.outlastingTrials(ctx, func() (err error) {
			res, c, err = s.applyAndFollow(ctx, p, &r, keep)
			return err
		})
		return res, err
	})
	gotTrial := c != nil && c.PlainTrial
	followsItself := r.Queue || r.Async
	if err == nil && gotTrial && !followsItself {
		c, err = s.awaitTrial(ctx, p, c, &res)
	}
	if err == nil {
		res.Rollout, err = s.rollouts.Proposed(ctx, res.RolloutID, res.Rollout)
	}
	if err != nil {
		s.count.Failures.Add(1)
		s.audit.RecordRefusal(ctx, p, actionApply, "", err)
	}
	return res, c, err
}

// applyAndFollow is like apply, and also submits the request's change and adds what became of it.
func (s *Applier) applyAndFollow(ctx context.Context, p model.Principal, r *ApplyRequest, keep keeper[ApplyResult]) (ApplyResult, *change.Change, error) {
	res, out, err := throughQueue(ctx, s.queue, s.store, keep, func() (ApplyResult, *change.Change, error) {
		return s.apply(ctx, p, r, keep)
	})
	// Harm that replay finds at the change's turn is reported as if the request had found it.
	why, refused := errors.AsType[*change.Reason](err)
	if refused && res.Plan != nil && why.Code == change.CodeDisruptive && why.Effects != nil {
		err = disruptiveBy(res.Plan, why)
	}
	if out.change == nil {
		return res, nil, err
	}
	res.complete(out)
	if res.Applied {
		s.sources.Add(r.recorded, res.Version)
	}
	return res, out.change, err
}

// apply carries out a valid request. If the request goes through the queue, it returns a change to
// submit instead of publishing.
func (s *Applier) apply(ctx context.Context, p model.Principal, r *ApplyRequest, keep keeper[ApplyResult]) (ApplyResult, *change.Change, error) {
	publishesAll := r.Scope == nil && !r.DryRun
	done, err := s.queue.begin(ctx, p, publishesAll, false)
	if err != nil {
		return ApplyResult{}, nil, err
	}
	defer done()
	d, blocked, err := s.draftOf(ctx, p, r)
	if err != nil {
		return ApplyResult{}, nil, err
	}
	res := ApplyResult{ContentHash: d.Snap.ContentHash(), Zones: d.Snap.Len(), Plan: d.Plan}
	if d.ChangesNothing() && !r.Reseal {
		res.Reason, res.Version, res.Generation = ReasonNoChanges, d.Live.Version, d.Platform.Generation
		return res, nil, keep.saveUnchanged(ctx, res)
	}

	r.ExpectedContentHash, err = s.builder.CurrentHash(ctx, &d.Preview, r.ExpectedContentHash)
	if err != nil {
		return ApplyResult{}, nil, err
	}

	// The queue builds on the live version, so it can neither publish the first one nor repair one.
	takesSafePath := r.Safe && d.Live != nil && !d.Repairs
	queued := r.Scope != nil || blocked || takesSafePath
	if err := s.pipeline.check(ctx, d, r.terms(d, queued)); err != nil {
		return ApplyResult{}, nil, err
	}
	if err := r.checkColleagues(d, &res); err != nil {
		return ApplyResult{}, nil, err
	}
	if !model.IsTenant(p) { // a tenant's change waits for the older ones
		if err := s.queue.overtake(ctx, d); err != nil {
			return ApplyResult{}, nil, err
		}
	}
	if model.IsTenant(p) {
		d.HideRepeats(p)
	}
	if r.DryRun {
		res.Reason = ReasonDryRun
		return res, nil, nil
	}
	onTrial, err := s.getsTrial(ctx, d, r)
	if err != nil {
		return ApplyResult{}, nil, err
	}
	if queued || onTrial {
		c, err := s.changeOf(p, &d.Preview, r)
		if err != nil {
			return res, nil, err
		}
		c.Safe = c.Safe || onTrial
		c.PlainTrial = onTrial
		change.AddDrafts(c, d.drafts)
		return res, c, nil
	}
	res, err = s.publish(ctx, d, r, res, keep)
	return res, nil, err
}

// checkColleagues refuses to publish the edits of colleagues without consent, or lists them in the result
// of a dry run. A caller that names a reviewed plan has chosen them. The check is not repeated at a change's
// turn, because a queued apply holds the edits of its plan.
func (r *ApplyRequest) checkColleagues(d *draft, res *ApplyResult) error {
	if r.ExpectedContentHash != "" && !r.Unreviewed {
		return nil
	}
	effects := d.ColleagueEffects(d.author, d.drafts)
	if r.DryRun {
		res.Effects = effects
		return nil
	}
	return change.RequireConsent(effects, r.Accept, "the plan has edits that this token did not save; nothing was published")
}

// terms returns the terms on which r asks to publish d, or to queue it.
func (r *ApplyRequest) terms(d *draft, queued bool) terms {
	t := terms{
		rules: applyRules, kind: change.KindApply, source: savedEdits, zones: d.Plan.Zones, author: change.AuthorOf(d.author), accept: r.Accept,
		safe: r.Safe && (queued || d.Live == nil), expectedHash: r.ExpectedContentHash, drafts: d.drafts, dryRun: r.DryRun,
	}
	if queued {
		t.stage = onSubmission
	}
	// An operator's consent to any disruption covers an edit that was rolled back.
	operatorAccepts := !d.ForTenant && r.AcceptDisruption
	t.consent = change.Consent{Disruption: r.AcceptDisruption, RolledBack: r.AcceptRolledBack || operatorAccepts}
	if r.DryRun {
		t.consent = everyConsent
	}
	return t
}

// publish publishes an admitted draft as the request's own version, and completes res.
func (s *Applier) publish(ctx context.Context, d *draft, r *ApplyRequest, res ApplyResult, keep keeper[ApplyResult]) (ApplyResult, error) {
	sources, recorded, err := s.sources.Of(&d.Preview)
	if err != nil {
		return ApplyResult{}, err
	}
	d.record.Sources = sources
	if d.method.Coordinated() {
		res.Reason = ReasonRollout
	} else {
		res.Applied = true
	}
	ro, err := s.pipeline.publish(ctx, d, func(pub publication) (*model.Replay, error) {
		res.Version, res.Generation, res.RolloutID = pub.version, pub.generation, pub.rollout
		return keep.with(res)
	})
	if err != nil {
		return ApplyResult{}, staleIfConflict(err, func() (*snapshot.Plan, error) {
			again, err := s.builder.Preview(ctx, r.options(d.author))
			return again.Plan, err
		})
	}
	s.sources.Add(recorded, res.Version)
	res.Rollout = ro
	return res, nil
}

func (r ApplyRequest) options(p model.Principal) build.Options {
	return build.ForApply(build.Options{Scope: r.Scope, LiveOnly: r.LiveOnly, HoldBroken: r.HoldBroken}, p, r.ExpectedContentHash)
}

func (r ApplyRequest) check() error {
	return model.JoinProblems(model.CheckMessage(r.Message), checkExpected(r.ExpectedContentHash), checkKey(r.IdempotencyKey))
}

// identity returns the fields that must match when an idempotency key is reused.
func (r ApplyRequest) identity() any {
	how := rollout.IdentityOf(r.Rollout)
	r.IdempotencyKey, r.Rollout = "", nil
	return struct {
		ApplyRequest
		How *rollout.RequestIdentity
	}{r, how}
}

// draftOf builds the saved zones of a request. It combines the problems of the rollout options and of
// the zones in one *ProblemsError. blocked means that the request must wait in the queue. The caller
// must hold a build slot.
func (s *Applier) draftOf(ctx context.Context, p model.Principal, r *ApplyRequest) (_ *draft, blocked bool, err error) {
	method, obstacle, err := s.methodFor(ctx, r)
	badOptions, hasBadOptions := errors.AsType[*model.ProblemsError](err)
	if err != nil && !hasBadOptions {
		return nil, false, err
	}
	if obstacle != nil && !r.Queue {
		return nil, false, obstacle
	}
	pre, err := s.builder.Preview(ctx, r.options(p))
	badZones, hasBadZones := errors.AsType[*model.ProblemsError](err)
	switch {
	case hasBadZones && hasBadOptions:
		return nil, false, &model.ProblemsError{Problems: slices.Concat(badOptions.Problems, badZones.Problems)}
	case err != nil:
		return nil, false, err
	case hasBadOptions:
		return nil, false, badOptions
	case obstacle != nil && pre.Repairs: // the queue builds on the live version, so it cannot repair it
		return nil, false, obstacle
	}
	if pre.Live == nil {
		method.Unmet = nil // the first version can only be published directly
	}
	d := &draft{Preview: pre, method: method, author: p, message: r.Message, scope: r.Scope.String()}
	d.drafts, err = s.builder.Drafts(ctx, &d.Preview)
	if err != nil {
		return nil, false, err
	}
	d.rejections, err = s.builder.FindRejected(ctx, &d.Preview)
	return d, obstacle != nil, err
}

// methodFor resolves the rollout options of a request. obstacle is an open rollout or a freeze, for
// which the request could wait in the queue.
func (s *Applier) methodFor(ctx context.Context, r *ApplyRequest) (method *rollout.Method, obstacle, err error) {
	options := r.Rollout
	if r.Safe {
		options = rollout.Floor(options)
	}
	method, err = s.settings.Resolve(ctx, options)
	if errors.Is(err, model.ErrRolloutOpen) {
		return method, err, nil
	}
	if err != nil {
		return nil, nil, err
	}
	freeze, err := s.queue.freeze(ctx)
	if err != nil {
		return nil, nil, err
	}
	if heldByFreeze(freeze, &change.Request{Kind: change.KindApply}, method.Override) {
		return method, errFrozen(), nil
	}
	return method, nil, nil
}

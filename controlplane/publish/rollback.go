package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// RollbackRequest is a request to make a stored version live again.
type RollbackRequest struct {
	// Version is the target. Zero selects the live version's recorded parent, which need not be the
	// preceding number. If the parent contains a change in its bake period, zero selects the version
	// before that change.
	Version uint64
	// Message is recorded in the audit log. It is at most MaxMessage bytes of UTF-8.
	Message string
	// AcceptDisruption allows a plan that can interrupt traffic.
	AcceptDisruption bool
	// ExpectedContentHash, if set, is the content hash of the reviewed plan. The target must match
	// it. For a rollback of single zones, it can also be the plan's PlanHash.
	ExpectedContentHash string
	// ExpectedGeneration, if non-zero, is the generation that the reviewed plan was based on. It
	// must still be live, apart from later dynamic updates.
	ExpectedGeneration uint64
	// DryRun validates the request and computes the plan without changing anything. A disruptive
	// plan is not an error in a dry run; check Plan.Disruptive instead.
	DryRun bool
	// IdempotencyKey works as in ApplyRequest. Dry runs do not use it.
	IdempotencyKey string
	// Rollout overrides the cluster's rollout settings. It may be nil.
	Rollout *rollout.RolloutRequest
	// Scope limits the rollback to Scope.Zones and publishes the result as a new version. If Version
	// is zero, each zone returns to the content that it had before its last change.
	Scope *build.Scope
	// Discard also resets the saved rows of the zones that change, in the transaction that publishes
	// or proposes the rollback.
	Discard bool
	// AllowExpired allows replacing a valid certificate with an expired one.
	AllowExpired bool
	// Emergency aborts or reverts any open rollout, accepts disruption and publishes directly.
	// Without a Version, it undoes only the newest change that nodes serve, which may be a trial.
	// Just after a change has been undone, it undoes nothing more unless it is repeated. It completes
	// an undo whose rollout is open. Operators only.
	Emergency bool `json:",omitzero"`
	// Queue makes a rollback of single zones wait for an open rollout.
	Queue bool `json:"-"`
	// Safe replaces AcceptDisruption with replay, which must predict no harm but the effects in Accept.
	// Accept implies Safe.
	Safe   bool     `json:",omitzero"`
	Accept []string `json:",omitempty"`

	undone        uint64         // the version that an emergency rollback of single zones undoes, or 0
	alreadyUndone string         // explains an empty plan; see afterUndo
	completes     *change.Change // the undo whose rollout an emergency rollback cuts short, or nil
	sparesRollout bool           // the open rollout is not what an emergency rollback is meant for
}

// RollbackResult describes the outcome of a rollback or its dry run.
type RollbackResult struct {
	RolledBack  bool   // false for dry runs and coordinated rollouts
	Version     uint64 // the target or new version; 0 for a dry run with a Scope
	Generation  uint64 // new generation, or the live one for a dry run
	ContentHash string
	Zones       int
	Resealed    bool           // the target needed signing with the current key
	Plan        *snapshot.Plan // changes from the live version to the target
	Replayed    bool           // the result was replayed for an idempotency key
	// Rollout and RolloutID are as in ApplyResult.
	Rollout   *rollout.Rollout  `json:"-"`
	RolloutID barrier.RolloutID `json:",omitzero"`
	// Discarded describes the edits to the saved rows. It is nil without Discard.
	Discarded *history.Restored `json:",omitzero"`
	// RevertedTrial is the version whose trial an emergency rollback reverts, or 0.
	RevertedTrial uint64 `json:",omitzero"`
	// RestoredFrom is the version that a rollback of single zones returns to, or 0 if the zones
	// return to different versions.
	RestoredFrom uint64 `json:",omitzero"`

	impact *rollout.Impact
	notes  []change.Note
}

// ImpactOf returns what replay predicted for a safe rollback, or nil.
func ImpactOf(res RollbackResult) *rollout.Impact { return res.impact }

// NotesOf returns the result.Notes of a rollback that has no change. A replayed result has none.
func NotesOf(res RollbackResult) []change.Note { return res.notes }

// Rollbacks makes earlier content live again.
type Rollbacks struct {
	store    Store
	cohort   model.Cohort
	clock    *model.Clock
	log      *slog.Logger
	count    *model.Counters
	audit    *access.AuditLog
	state    *live.State
	versions *live.Versions
	nodes    *fleet.Nodes
	settings *rollout.Settings
	builder  *build.Builder
	pipeline *pipeline
	restorer *history.Restorer
	rollouts *rollout.Rollouts
	queue    *Queue
}

// Submit publishes a stored version under the next generation, directly or by starting a
// coordinated rollout. The target can be any readable version, even one that was never live. If
// another key signed it, Submit signs it again without changing its version or content. The
// caller must be an operator. It also returns the change of a rollback of single zones.
//
// What dynamic updates and renewals have written since stays. The result is then a new version.
//
// Errors include *TargetError, *PlanChangedError, *DisruptiveError, *StaleError (matches
// ErrConflict), *AheadNodeError (matches ErrNodeAhead), *RolloutOpenError (matches ErrRolloutOpen),
// ErrKeyMismatch and ErrKeyReused. An error means that the live version is unchanged, except in the
// case described for Applier.Submit.
func (s *Rollbacks) Submit(ctx context.Context, p model.Principal, r RollbackRequest) (_ RollbackResult, queued *change.Change, _ error) {
	if err := model.RequireOperator(p); err != nil {
		return RollbackResult{}, nil, err
	}
	r.Queue = r.Queue && r.Scope != nil && !r.Emergency
	r.Safe = r.Safe || len(r.Accept) > 0
	if err := model.JoinProblems(model.CheckMessage(r.Message), checkExpected(r.ExpectedContentHash), checkKey(r.IdempotencyKey), rollout.CheckAccepted(r.Accept)); err != nil {
		return RollbackResult{}, nil, err
	}
	identity := r.identity()
	r, err := r.withDefaults(p)
	if err != nil {
		return RollbackResult{}, nil, err
	}
	if r.DryRun {
		return s.rollback(ctx, p, r, keeper[RollbackResult]{})
	}
	if err := s.state.Restore.Await(ctx); err != nil {
		return RollbackResult{}, nil, err
	}
	res, err := once(ctx, s.store, s.clock, p, actionRollback, r.IdempotencyKey, identity, func(keep keeper[RollbackResult]) (RollbackResult, error) {
		res, out, err := throughQueue(ctx, s.queue, s.store, keep, func() (res RollbackResult, c *change.Change, err error) {
			// An emergency may take the turn from a publisher that then commits first.
			for range maxEvaluations {
				if res, c, err = s.rollback(ctx, p, r, keep); !r.Emergency || !errors.Is(err, model.ErrConflict) && !errors.Is(err, model.ErrRolloutOpen) {
					break
				}
			}
			return res, c, err
		})
		if queued = out.change; queued != nil {
			res.complete(out)
		}
		return res, err
	})
	if err == nil {
		res.Rollout, err = s.rollouts.Proposed(ctx, res.RolloutID, res.Rollout)
	}
	if err != nil {
		s.count.RollbackFailures.Add(1)
		s.audit.RecordRefusal(ctx, p, actionRollback, r.target(), err)
	}
	return res, queued, err
}

// identity returns the fields that must match when an idempotency key is reused.
func (r RollbackRequest) identity() any {
	how := rollout.IdentityOf(r.Rollout)
	r.IdempotencyKey, r.Rollout = "", nil
	return struct {
		RollbackRequest
		How *rollout.RequestIdentity
	}{r, how}
}

// target returns the audit log target for a refused request.
func (r RollbackRequest) target() string {
	if r.Version == 0 {
		return "parent"
	}
	return fmt.Sprintf("version %d", r.Version)
}

// aim finds the target of a request and admits it. The caller must hold a build slot.
func (s *Rollbacks) aim(ctx context.Context, p model.Principal, r RollbackRequest) (*target, error) {
	method, err := s.settings.Resolve(ctx, r.Rollout)
	passesRollout := r.Emergency || r.Queue
	if passesRollout && errors.Is(err, model.ErrRolloutOpen) {
		err = nil
	}
	if err != nil {
		return nil, err
	}
	t, err := s.findTarget(ctx, r)
	if err != nil {
		return nil, err
	}
	t.method = method
	t.author, t.message, t.scope = p, r.Message, r.Scope.String()
	if err := s.excuseMethod(ctx, method, r); err != nil {
		return nil, err
	}
	if r.Scope == nil {
		t.unsupported, err = s.unsupportedIn(ctx, t.Snap)
		if err != nil {
			return nil, err
		}
	}
	r.ExpectedContentHash, err = s.builder.CurrentHash(ctx, &t.Preview, r.ExpectedContentHash)
	if err != nil {
		return nil, err
	}
	r.ExpectedGeneration, err = s.builder.CurrentGeneration(ctx, t.Saved, r.ExpectedGeneration)
	if err != nil {
		return nil, err
	}
	t.rollback = true
	t.warnOfOpenings()
	t.Plan.Warnings = append(t.Plan.Warnings, t.cacheWarnings()...)
	if err := s.pipeline.check(ctx, &t.draft, r.terms(t)); err != nil {
		return nil, err
	}
	if r.DryRun && r.Safe {
		if err := s.pipeline.replay(ctx, &t.draft, false); err != nil {
			return nil, err
		}
		rollout.MarkHarm(t.Plan, t.impact.Effects)
	}
	if err := s.queue.overtake(ctx, &t.draft); err != nil {
		return nil, err
	}
	if r.Discard {
		t.discard, err = s.restorer.Discard(ctx, p, t.Old, t.Snap, t.storedVersion(), t.versionOf)
		if err != nil {
			return nil, err
		}
	}
	if open := method.OpenRollout(); open != nil && open.OnTrial() && r.Emergency && r.completes == nil {
		t.revertedTrial = open.Version
	}
	return t, nil
}

// terms returns the terms on which r asks to roll back to t.
func (r RollbackRequest) terms(t *target) terms {
	consent := change.Consent{Disruption: r.AcceptDisruption, Expired: r.AllowExpired}
	if r.DryRun {
		consent = everyConsent
	}
	return terms{
		rules: rollbackRules, kind: change.KindRollback, source: stated, zones: t.Plan.Zones, consent: consent,
		safe: r.Safe && !r.DryRun, accept: r.Accept,
		expectedHash: r.ExpectedContentHash, expectedGeneration: r.ExpectedGeneration,
	}
}

// rollback carries out a valid request. If the request goes through the queue, it returns a change to
// submit instead of publishing.
func (s *Rollbacks) rollback(ctx context.Context, p model.Principal, r RollbackRequest, keep keeper[RollbackResult]) (RollbackResult, *change.Change, error) {
	publishesAll := r.Scope == nil && !r.DryRun
	done, err := s.queue.begin(ctx, p, publishesAll, r.Emergency)
	if err != nil {
		return RollbackResult{}, nil, err
	}
	defer done()
	r, err = s.withEmergencyTarget(ctx, r)
	if err != nil {
		return RollbackResult{}, nil, s.explainNoTarget(ctx, err)
	}
	t, err := s.aim(ctx, p, r)
	if err != nil {
		return RollbackResult{}, nil, s.explainNoTarget(ctx, err)
	}
	switch {
	case r.DryRun:
		return t.result(t.Platform.Generation), nil, nil
	case r.completes != nil:
		return t.result(0), s.completionOf(p, r), nil
	case r.Scope != nil: // an emergency may have found that only some zones are left to undo
		return t.result(0), s.changeOf(p, t, r), nil
	}
	t, err = s.aimPastRollout(ctx, p, r, t)
	if err != nil {
		return RollbackResult{}, nil, err
	}
	res, err := s.publish(ctx, t, r, keep)
	return res, nil, err
}

// publish publishes an admitted target as the request's own activation.
func (s *Rollbacks) publish(ctx context.Context, t *target, r RollbackRequest, keep keeper[RollbackResult]) (RollbackResult, error) {
	if err := t.recordRollback(ctx, s.store, r.Discard, r.AllowExpired); err != nil {
		return RollbackResult{}, err
	}
	res := t.result(0)
	res.RolledBack = !t.method.Coordinated()
	res.notes = t.notes()
	ro, err := s.pipeline.publish(ctx, &t.draft, func(pub publication) (*model.Replay, error) {
		res.Version, res.Generation, res.RolloutID = pub.version, pub.generation, pub.rollout
		return keep.with(res)
	})
	if err != nil {
		return RollbackResult{}, staleIfConflict(err, func() (*snapshot.Plan, error) {
			again, err := s.findTarget(ctx, r)
			if err != nil {
				return nil, err
			}
			return again.Plan, nil
		})
	}
	res.Rollout = ro
	return res, nil
}

// unsupportedIn runs the fleet's ZoneCheck on a stored snapshot, which is published without a
// build.
func (s *Rollbacks) unsupportedIn(ctx context.Context, snap *snapshot.Snapshot) ([]*model.Problem, error) {
	nodes, err := s.nodes.Active(ctx)
	if err != nil {
		return nil, err
	}
	checks, err := s.nodes.ReadChecks(ctx)
	if err != nil {
		return nil, err
	}
	check := s.nodes.ZoneCheck(nodes, checks, true)
	var problems []*model.Problem
	for z := range snap.Zones() {
		for _, p := range check(z) {
			problems = append(problems, &model.Problem{Zone: z.Name.String(), Code: p.Code, Message: p.Message})
		}
	}
	return problems, nil
}

// excuseMethod gives a rollback a reason for weakening the required method, if its target has been
// live.
func (s *Rollbacks) excuseMethod(ctx context.Context, method *rollout.Method, r RollbackRequest) error {
	if method.Weakness() == nil {
		return nil
	}
	if r.Version != 0 {
		row, err := s.store.SnapshotByVersion(ctx, r.Version)
		if err != nil || len(row.Generations) == 0 {
			return err
		}
	}
	method.Override = rollbackOverride(r.Message)
	return nil
}

// rollbackOverride returns the reason to record if a rollback weakens the required method.
func rollbackOverride(message string) string { return cmp.Or(message, "rollback") }

package rollout

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// Audit log actions for rollout state changes.
const (
	actionStage         = "rollout.stage"
	actionRolloutCommit = "rollout.commit"
	actionAbort         = "rollout.abort"
	actionConfirm       = "rollout.confirm"
	actionRevert        = "rollout.revert"
)

// deciderKey is the context key for the Principal who aborts or reverts a rollout.
type deciderKey struct{}

// Decider is the control plane's side of the rollout barrier. It signs what the barrier decides.
type Decider struct {
	clock    *model.Clock
	log      *slog.Logger
	audit    *access.AuditLog
	keys     *live.Keys
	state    *live.State
	evidence *Evidence
	stages   *stages
	events   *events
}

// Decided returns the control plane changes to store for a rollout state transition. The store must
// be configured to call it inside the transition's transaction, so it reads only f and writes
// nothing.
//
// An error rejects the transition. If the activation cannot be signed, the rollout is neither
// committed nor confirmed and ends at its deadline. A revert succeeds even if signing fails.
func (s *Decider) Decided(ctx context.Context, f DecisionFacts) (Decision, error) {
	ro := f.After.Rollout
	d := Decision{Rollout: ro.ID}
	at := s.clock.Now().UTC().Truncate(time.Millisecond)
	audit := s.decisionEntry(ctx, f)
	var err error
	switch ro.State {
	case barrier.Staging:
		audit.Action = actionStage
	case barrier.Aborted:
		audit.Action = actionAbort
	case barrier.Committed:
		audit.Action = actionRolloutCommit
		if ro.Window == 0 {
			d.Publish, err = s.settle(f, f.Row.Kind, audit, at)
		} else {
			_, d.Provisional, err = s.sign(f, seal.KindProvisional, f.Candidate, ro.Generation, at)
		}
	case barrier.Confirmed:
		audit.Action = actionConfirm
		d.Publish, err = s.settle(f, seal.KindConfirmed, audit, at)
	case barrier.Reverted:
		audit.Action = actionRevert
		var why string
		if d.Publish, why = s.takeBack(f, audit, at); d.Publish == nil {
			s.log.Warn("rollout reverted, but the previous snapshot could not be published again; "+
				"cohort nodes will revert on their own",
				"rollout", string(ro.ID), "reason", why)
		}
	default:
		return Decision{}, fmt.Errorf("unexpected rollout transition to state %q", ro.State)
	}
	if err != nil {
		return Decision{}, err
	}
	if d.Publish == nil {
		d.Audit = []model.AuditEntry{audit}
	}
	if !ro.Open() {
		d.Event = s.events.event(f.Row, string(ro.State), ro.Resolution().Reason, ro.Reason)
	}
	s.state.Outcomes.Note(ro)
	return d, nil
}

// settle returns the publication that makes the rollout's candidate live.
func (s *Decider) settle(f DecisionFacts, kind seal.ActivationKind, audit model.AuditEntry, at time.Time) (*model.Publication, error) {
	act, signed, err := s.sign(f, kind, f.Candidate, f.After.Rollout.Generation, at)
	if err != nil {
		return nil, err
	}
	pub := &model.Publication{SeenGeneration: f.Platform.Generation, Activation: act, Signed: signed, By: f.Row.By, At: at, Audit: audit}
	if l := f.Live; l != nil && l.KeyID != f.Candidate.KeyID {
		pub.Also = []model.AuditEntry{KeySwitchEntry(s.audit, model.Principal{}, l.KeyID, f.Candidate.KeyID)}
	}
	return pub, nil
}

// KeySwitchEntry returns the audit entry for the first publication with a new signing key.
func KeySwitchEntry(audit *access.AuditLog, p model.Principal, before, after seal.KeyID) model.AuditEntry {
	a := audit.Entry(p, "", "config.key_switch", string(after))
	a.Detail = model.AuditDetail(map[string]any{"before": string(before)})
	return a
}

// takeBack reactivates the live snapshot under the next generation, so that all nodes converge
// after a revert. If it cannot sign the activation, it returns nil and the reason.
func (s *Decider) takeBack(f DecisionFacts, audit model.AuditEntry, at time.Time) (*model.Publication, string) {
	if f.Live == nil {
		return nil, "no snapshot is live"
	}
	generation := max(f.Platform.Generation, f.After.Generation) + 1
	act, signed, err := s.sign(f, seal.KindReverted, *f.Live, generation, at)
	if err != nil {
		return nil, err.Error()
	}
	return &model.Publication{SeenGeneration: f.Platform.Generation, Activation: act, Signed: signed, By: f.Row.By, At: at, Audit: audit}, ""
}

// sign signs an activation and verifies it as a node would. It must be called only inside the
// transaction that decides the rollout.
func (s *Decider) sign(f DecisionFacts, kind seal.ActivationKind, what StoredSeal, generation uint64, at time.Time) (seal.Activation, seal.SignedActivation, error) {
	act := seal.Activation{
		Platform: f.Platform.ID, Epoch: f.Platform.Epoch, Generation: generation, Kind: kind,
		Version: what.Version, ContentHash: what.ContentHash, PayloadBLAKE3: what.PayloadBLAKE3, PayloadBytes: what.Bytes,
		ParentGeneration: f.Platform.Generation, Rollout: string(f.After.Rollout.ID), IssuedAt: at,
	}
	// The transaction holds the lock that publishers take, so memory is newer only after a loss.
	l := s.state.Loaded()
	switch {
	case f.Platform.Ahead != nil, l != nil && live.Newer(l.EpochNow, l.Generation, f.Platform.Epoch, f.Platform.Generation):
		return act, "", fmt.Errorf("%w: signing is disabled until you run gdn recover --bump-epoch", model.ErrNodeAhead)
	case s.state.Restore.Holding():
		return act, "", live.ErrUnreported
	case f.Row.Epoch != f.Platform.Epoch:
		return act, "", fmt.Errorf("%w: the database was recovered during the rollout: "+
			"it was proposed in epoch %d, but the current epoch is %d", model.ErrConflict, f.Row.Epoch, f.Platform.Epoch)
	}
	signed, err := seal.ActivateStored(s.keys.Signing, what.KeyID, act)
	if err != nil {
		return act, "", err
	}
	if _, _, err := seal.VerifyActivation(signed, s.keys.Trusted); err != nil {
		return act, "", s.keys.Refused(err)
	}
	return act, signed, nil
}

// decisionEntry returns the audit entry for a rollout transition. The caller sets Action.
func (s *Decider) decisionEntry(ctx context.Context, f DecisionFacts) model.AuditEntry {
	ro := f.After.Rollout
	p, _ := ctx.Value(deciderKey{}).(model.Principal)
	a := s.audit.Entry(p, "", "", fmt.Sprintf("rollout %s", ro.ID))
	if operator, ok := ro.DecidedByOperator(); ok {
		a.Actor = operator
	}
	if f.Node != "" {
		a.Actor = "node " + f.Node
	}
	told := map[string]any{
		"generation": ro.Generation, "version": ro.Version, "content_hash": f.Row.ContentHash, "members": ro.EpochSize,
		"by": ro.DecidedBy, "reason": ro.Reason, "proposed_by": f.Row.By,
	}
	if ro.OnTrial() {
		told["confirm_deadline"] = ro.ConfirmDeadline.UTC().Format(time.RFC3339Nano)
	}
	a.Detail = model.AuditDetail(told)
	return a
}

// Supervise returns o with the hooks that the cohort's coordinator needs from the control plane.
func (s *Decider) Supervise(o barrier.CoordinatorOptions) barrier.CoordinatorOptions {
	o.Stages, o.Review = s.stages, s.evidence.review
	return o
}

// MemberStore returns the cohort's store as nodes must see it, with each trial hidden from a node
// until its stage starts.
func (s *Decider) MemberStore(cohort barrier.Store) barrier.Store {
	return barrier.WithStages(cohort, s.stages)
}

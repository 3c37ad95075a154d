package publish

import (
	"cmp"
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

const emergencyReason = "superseded by an emergency rollback"

// withDefaults returns r with the settings that Emergency implies. Any rollback ignores the
// cluster's default stages, which would leave the faulty version on most nodes for longer, and
// its bake and on_inconclusive settings, which could bring that version back.
func (r RollbackRequest) withDefaults(p model.Principal) (RollbackRequest, error) {
	rollout := model.Given(r.Rollout, RolloutRequest{})
	r.Rollout = &rollout
	if r.Emergency {
		if model.RequireOperator(p) != nil {
			return r, fmt.Errorf("%w: only an operator can make an emergency rollback", model.ErrForbidden)
		}
		if rollout.Mode == RolloutCoordinated {
			return r, model.Malformed("", "emergency", "emergency_coordinated", "an emergency rollback is always direct: remove --coordinated")
		}
		rollout.Mode, r.AcceptDisruption = RolloutDirect, true
	}
	if t := &rollout.Trial; t.Stages == nil && t.Canary == nil {
		t.Stages, t.Canary = new(""), new("")
	}
	if (Policy{}).With(PolicyEdit{TrialEdit: rollout.Trial}).BakeTime() > 0 {
		return r, model.Malformed("", "bake", "bake_invalid", "a rollback cannot bake, because that could restore the faulty version: remove --bake")
	}
	rollout.Trial.Bake, rollout.Trial.OnInconclusive = new(""), cmp.Or(rollout.Trial.OnInconclusive, new(""))
	return r, rollout.mayOverride(p)
}

// aimPastRollout ends an open rollout for an emergency rollback to t, which has passed all other
// checks. It then finds the target again.
func (s *Rollbacks) aimPastRollout(ctx context.Context, p model.Principal, r RollbackRequest, t *target) (*target, error) {
	open := t.method.openRollout()
	if open == nil {
		return t, nil
	}
	if t.storedVersion() != t.live.Version { // otherwise the rollout itself is being undone
		undone := changedIDs(t.old, t.snap)
		if err := s.scheduler.spare(ctx, open, func(z change.ZoneRef) bool { return undone[z.ID] }); err != nil {
			return nil, err
		}
	}
	reverted, err := s.rollouts.supersede(ctx, p, open, emergencyReason)
	if err != nil {
		return nil, err
	}
	// A revert raises the generation, so the caller's expected generation may no longer match. Use
	// the content hash instead to detect a change of the rollback's target.
	r.ExpectedGeneration, r.ExpectedContentHash = 0, t.snap.ContentHash()
	t, err = s.aim(ctx, p, r)
	if err != nil {
		return nil, err
	}
	t.revertedTrial = reverted
	return t, nil
}

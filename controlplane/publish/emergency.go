package publish

import (
	"cmp"
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

const emergencyReason = "superseded by an emergency rollback"

// withDefaults returns r with the settings that Emergency implies. Any rollback ignores the
// cluster's default stages, which would leave the faulty version on most nodes for longer, and
// its bake and on_inconclusive settings, which could bring that version back.
func (r RollbackRequest) withDefaults(p model.Principal) (RollbackRequest, error) {
	options := model.Given(r.Rollout, rollout.RolloutRequest{})
	r.Rollout = &options
	if r.Emergency {
		if model.RequireOperator(p) != nil {
			return r, fmt.Errorf("%w: only an operator can make an emergency rollback", model.ErrForbidden)
		}
		if options.Mode == rollout.RolloutCoordinated {
			return r, model.Malformed("", "emergency", "emergency_coordinated", "an emergency rollback is always direct: remove --coordinated")
		}
		if r.Safe {
			return r, model.Malformed("", "emergency", "safe_conflict", "an emergency rollback does not wait for replay: remove --safe and --accept")
		}
		options.Mode, r.AcceptDisruption = rollout.RolloutDirect, true
	}
	if t := &options.Trial; t.Stages == nil && t.Canary == nil {
		t.Stages, t.Canary = new(""), new("")
	}
	if (rollout.Policy{}).With(rollout.PolicyEdit{TrialEdit: options.Trial}).BakeTime() > 0 {
		return r, model.Malformed("", "bake", "bake_invalid", "a rollback cannot bake, because that could restore the faulty version: remove --bake")
	}
	options.Trial.Bake, options.Trial.OnInconclusive = new(""), cmp.Or(options.Trial.OnInconclusive, new(""))
	return r, rollout.MayOverride(p, &options)
}

// aimPastRollout ends an open rollout for an emergency rollback to t, which has passed all other
// checks. It then finds the target again.
func (s *Rollbacks) aimPastRollout(ctx context.Context, p model.Principal, r RollbackRequest, t *target) (*target, error) {
	open := t.method.OpenRollout()
	if open == nil {
		return t, nil
	}
	changed := build.ChangedIDs(t.Old, t.Snap)
	undoesRollout := t.row.Version == t.Live.Version && !r.sparesRollout
	if err := s.queue.spare(ctx, open, func(z change.ZoneRef) bool { return undoesRollout || changed[z.ID] }); err != nil {
		return nil, err
	}
	reverted, err := s.rollouts.Supersede(ctx, p, open, emergencyReason)
	if err != nil {
		return nil, err
	}
	// A revert raises the generation, so the caller's expected generation may no longer match. Use
	// the content hash instead to detect a change of the rollback's target.
	r.ExpectedGeneration, r.ExpectedContentHash = 0, t.Snap.ContentHash()
	t, err = s.aim(ctx, p, r)
	if err != nil {
		return nil, err
	}
	t.revertedTrial = reverted
	return t, nil
}

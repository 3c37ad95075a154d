package publish

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// lateEmergency is how long after an automatic revert or rollback an emergency rollback is taken as
// a response to the same incident.
const lateEmergency = 2 * time.Minute

// justUndone returns the version whose change a trial, a bake or a person has just undone, or 0. After
// a published undo, it returns the live version. Any later change ends this state, so a repeated
// emergency rollback goes further back. It ignores errors, which must not prevent a rollback.
func (s *Rollbacks) justUndone(ctx context.Context, live uint64, last *model.SnapshotRow) (version uint64, what string) {
	if what := s.freshUndo(ctx, last.Version); what != "" {
		return live, what
	}
	switch {
	case s.clock.Now().Sub(last.ActivatedAt) > lateEmergency:
		return 0, ""
	case last.Kind == seal.KindRollback && last.CreatedBy == model.Actor((model.Principal{})) && len(last.Generations) == 1:
		return last.ParentVersion, "A bake rolled back a harmful change automatically"
	case last.Kind != seal.KindReverted:
		return 0, ""
	}
	recent, _ := s.cohort.Rollouts(ctx, recentRollouts, 0)
	i := slices.IndexFunc(recent, func(ro barrier.Rollout) bool { return ro.State == barrier.Reverted })
	if i < 0 {
		return 0, ""
	}
	// The revert of a rollback or an undo restores the faulty version.
	isRollback, err := s.rollouts.IsRollback(ctx, recent[i].ID)
	if err != nil || isRollback || s.undoIn(ctx, recent[i].Version) != nil {
		return 0, ""
	}
	if undone, _ := s.rollouts.EndedByUndo(ctx, recent[i]); undone {
		return recent[i].Version, fmt.Sprintf("An undo ended the trial of version %d", recent[i].Version)
	}
	if _, byOperator := recent[i].DecidedByOperator(); byOperator {
		return 0, ""
	}
	return recent[i].Version, fmt.Sprintf("The trial of version %d was reverted automatically", recent[i].Version)
}

// afterUndo returns r as it would have been resolved before the undo of a version's change.
func (r RollbackRequest) afterUndo(live, undone uint64, what string) RollbackRequest {
	if r.Scope == nil {
		r.Version = live
	} else {
		r.undone = undone
	}
	if r.ExpectedContentHash != "" { // the undo may have raised the generation since the dry run
		r.ExpectedGeneration = 0
	}
	r.alreadyUndone = what
	return r
}

package rollout

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// UndoStore records the rollouts that an undo has asked to end. The barrier cannot tell that from
// gdn rollout revert.
type UndoStore interface {
	MarkUndone(ctx context.Context, id barrier.RolloutID) error
	IsUndone(ctx context.Context, id barrier.RolloutID) (bool, error)
}

// Undo is like Supersede, for a rollout whose change is being undone.
func (s *Rollouts) Undo(ctx context.Context, p model.Principal, open *barrier.Rollout, reason string) error {
	if s.undone != nil {
		if err := s.undone.MarkUndone(ctx, open.ID); err != nil {
			return err
		}
	}
	_, err := s.Supersede(ctx, p, open, reason)
	return err
}

// EndedByUndo reports whether Undo has ended a rollout.
func (s *Rollouts) EndedByUndo(ctx context.Context, ro barrier.Rollout) (bool, error) {
	if _, onRequest := ro.DecidedByOperator(); !onRequest || s.undone == nil {
		return false, nil
	}
	return s.undone.IsUndone(ctx, ro.ID)
}

package rollout

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Undo is like Supersede, for a rollout whose change is being undone.
func (s *Rollouts) Undo(ctx context.Context, p model.Principal, open *barrier.Rollout, reason string) error {
	if err := s.flags.Set(ctx, open.ID, undone); err != nil {
		return err
	}
	_, err := s.Supersede(ctx, p, open, reason)
	return err
}

// EndedByUndo reports whether Undo has ended a rollout.
func (s *Rollouts) EndedByUndo(ctx context.Context, ro barrier.Rollout) (bool, error) {
	if _, onRequest := ro.DecidedByOperator(); !onRequest {
		return false, nil
	}
	return s.flags.Has(ctx, ro.ID, undone)
}

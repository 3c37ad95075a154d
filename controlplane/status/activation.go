package status

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// ActivationReader reads the stored activations.
type ActivationReader interface {
	// ActivatedBy returns who requested an activation, or ErrNotFound.
	ActivatedBy(ctx context.Context, epoch, generation uint64) (string, error)
}

// Reactivation describes how a version became live, if that was not by its own publication.
type Reactivation struct {
	By string // empty after a reverted trial, and if it is unknown
}

// reactivation returns nil if live, which may be nil, became live when its author published it.
func (s *Status) reactivation(ctx context.Context, live *model.SnapshotRow) (*Reactivation, error) {
	if live == nil || len(live.Generations) == 0 {
		return nil, nil
	}
	// The activation that ends a failed trial is stored under the name of the trial's author.
	if live.Kind == seal.KindReverted {
		return new(Reactivation), nil
	}
	by, err := s.activations.ActivatedBy(ctx, live.Epoch, live.Generations[len(live.Generations)-1])
	if err != nil {
		return nil, err
	}
	r := Reactivation{By: by}
	// A rollback can also name a version that was never live.
	byAnother := r.By != "" && r.By != live.CreatedBy
	if len(live.Generations) == 1 && !byAnother {
		return nil, nil
	}
	return &r, nil
}

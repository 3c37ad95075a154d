package rollout

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
)

// A Flag is a fact about a rollout that the barrier does not store.
type Flag string

const (
	// PresentOnly marks a rollout that ends when a member becomes absent, and is repeated without it.
	PresentOnly Flag = "present_only"
	// undone marks a rollout that an undo has asked to end, as opposed to gdn rollout revert.
	undone Flag = "undone"
)

// FlagStore holds the flags of rollouts.
type FlagStore interface {
	Set(ctx context.Context, id barrier.RolloutID, f Flag) error
	Has(ctx context.Context, id barrier.RolloutID, f Flag) (bool, error)
}

// hasFlag is false if s is nil, as it is with a custom store.
func hasFlag(ctx context.Context, s FlagStore, id barrier.RolloutID, f Flag) (bool, error) {
	if s == nil {
		return false, nil
	}
	return s.Has(ctx, id, f)
}

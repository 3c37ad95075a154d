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

// stoppedOn marks a trial that a member was serving when it stopped normally. Presence shows the stop
// only until the member's next process reports, which can be sooner than the next review.
func stoppedOn(m barrier.MemberID) Flag { return Flag("stopped_on:" + m) }

// FlagStore holds the flags of rollouts.
type FlagStore interface {
	Set(ctx context.Context, id barrier.RolloutID, f Flag) error
	Has(ctx context.Context, id barrier.RolloutID, f Flag) (bool, error)
}

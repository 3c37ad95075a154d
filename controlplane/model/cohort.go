package model

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
)

// NewProblem returns a problem that concerns no zone.
func NewProblem(object, code, format string, a ...any) *Problem {
	return &Problem{Object: object, Code: code, Message: fmt.Sprintf(format, a...)}
}

// Cohort is the barrier store used for coordinated rollouts. Package barrier/sqlstore implements it
// in the control plane's database. The application must join the store and the cohort so that
// rollout decisions and publications share a transaction. See rollout.Decider and publish.Store.
type Cohort interface {
	barrier.Store
	barrier.Leases
	// Rollouts lists rollouts with a generation below before, newest first. If before is 0, it
	// starts at the newest.
	Rollouts(ctx context.Context, limit int, before uint64) ([]barrier.Rollout, error)
	// Rollout returns a rollout and its seats, or barrier.ErrUnknown if the ID does not exist.
	Rollout(ctx context.Context, id barrier.RolloutID) (barrier.Rollout, []barrier.Seat, error)
}

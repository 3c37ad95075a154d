package probe

import (
	"context"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/edge/safeguard/compare"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// harmError is the failure of a probe that the author of the change can accept.
type harmError []evidence.ImpactEffect

func (e harmError) Error() string { return (&Impact{Effects: e}).Harm() }

// finishOnce returns a probe for each host of a comparison that had no time to finish before the trial.
func finishOnce(finish func(context.Context) []evidence.ImpactEffect) func(ctx context.Context, host string) error {
	var started atomic.Bool
	var effects []evidence.ImpactEffect
	finished := make(chan struct{}) // not a sync.Once, because its holder waits for origins
	return func(ctx context.Context, host string) error {
		if started.CompareAndSwap(false, true) {
			effects = finish(ctx)
			close(finished)
		}
		<-finished
		return harmTo(host, effects)
	}
}

// compareInTurn returns a probe for each host that has gained an origin.
func compareInTurn(replicas *compare.Replicas) func(ctx context.Context, host string) error {
	turn := make(chan struct{}, 1) // not a mutex, because its holder waits for origins
	return func(ctx context.Context, host string) error {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return nil
		}
		return harmTo(host, replicas.Compare(ctx))
	}
}

// harmTo returns the effects on a host as a harmError, or nil for an unharmed host.
func harmTo(host string, effects []evidence.ImpactEffect) error {
	var own harmError
	for _, e := range effects {
		if e.Name == host {
			e.Accept = evidence.AcceptanceOf(&e)
			own = append(own, e)
		}
	}
	if own == nil {
		return nil
	}
	return own
}

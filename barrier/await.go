package barrier

import (
	"context"
	"fmt"
	"time"
)

// awaitAttempts is how many consecutive reads may fail before Await gives up.
const awaitAttempts = 5

// Await blocks until the rollout has ended and returns its outcome: Committed (without a confirm
// window), Confirmed, Aborted or Reverted. An aborted or reverted rollout is not an error. Members
// apply the decision shortly afterwards; Await does not wait for them.
//
// A store reports only its two newest rollouts, and Await returns [ErrUnknown] for any other. It
// also fails when ctx ends or five consecutive reads fail. The rollout continues in either case.
// A remote store requires an operator's or a coordinator's credentials.
func Await(ctx context.Context, store Reader, r Ref) (Outcome, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hints := store.Watch(ctx, TopicHead)
	for failures := 0; ctx.Err() == nil; {
		call, done := context.WithTimeout(ctx, DefaultTiming.CallTimeout)
		v, err := store.Look(call, "await") // any member ID returns the head, without all the seats
		done()
		if err != nil {
			if failures++; failures == awaitAttempts {
				return Outcome{}, fmt.Errorf("await %v: %w", r, err)
			}
			pause(ctx, DefaultTiming.Poll)
			continue
		}
		failures = 0
		if o, ended := v.outcome(r); ended {
			return o, nil
		}
		if _, err := v.current(r); err != nil {
			return Outcome{}, fmt.Errorf("await: %w", err)
		}
		select {
		case _, ok := <-hints:
			if !ok {
				hints = nil
			}
		case <-time.After(DefaultTiming.Poll):
		case <-ctx.Done():
		}
	}
	return Outcome{}, fmt.Errorf("await %v: %w", r, ctx.Err())
}

package controlplane_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

var errInjected = errors.New("injected fault")

// dice is a seeded source that goroutines share.
type dice struct {
	mu   sync.Mutex
	rand *rand.Rand
}

func (d *dice) roll(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rand.IntN(n)
}

// pause waits for up to limit of virtual time.
func (d *dice) pause(limit time.Duration) { <-time.After(time.Duration(d.roll(int(limit)))) }

// faultyQueue is one process's connection to the queue. Each write can be delayed, lost, applied
// with an error, or be the last thing that the process does.
type faultyQueue struct {
	controlplane.QueueStore
	dice *dice
	calm *atomic.Bool // no more faults
	dead atomic.Bool
}

func (q *faultyQueue) write(do func() error) error {
	fault := q.dice.roll(60)
	if q.calm.Load() {
		fault = -1
	}
	if fault == 0 {
		q.dice.pause(5 * time.Second) // long enough to lose the turn
	}
	if fault == 1 {
		q.dead.Store(true)
	}
	if q.dead.Load() || fault == 2 || fault == 3 {
		return errInjected
	}
	err := do()
	if fault == 4 {
		q.dead.Store(true)
	}
	if fault >= 4 && fault <= 7 {
		return errInjected
	}
	return err
}

// result is write for a method with a result, which a fault loses.
func result[T any](q *faultyQueue, do func() (T, error)) (v T, err error) {
	var got T
	if err = q.write(func() (err error) { got, err = do(); return err }); err == nil {
		v = got
	}
	return v, err
}

func (q *faultyQueue) Add(ctx context.Context, c *change.Change) error {
	return q.write(func() error { return q.QueueStore.Add(ctx, c) })
}

func (q *faultyQueue) Update(ctx context.Context, changes []*change.Change, audit ...model.AuditEntry) (int, error) {
	return result(q, func() (int, error) { return q.QueueStore.Update(ctx, changes, audit...) })
}

func (q *faultyQueue) Settle(ctx context.Context, id barrier.RolloutID, changes []*change.Change, guilty []string, now time.Time) error {
	return q.write(func() error { return q.QueueStore.Settle(ctx, id, changes, guilty, now) })
}

func (q *faultyQueue) Interrupt(ctx context.Context, changes []*change.Change) error {
	return q.write(func() error { return q.QueueStore.Interrupt(ctx, changes) })
}

func (q *faultyQueue) TakeTurn(ctx context.Context, id string, seen change.Turn) (bool, error) {
	return result(q, func() (bool, error) { return q.QueueStore.TakeTurn(ctx, id, seen) })
}

// KeepTurn often fails, so that a publisher loses the turn without noticing.
func (q *faultyQueue) KeepTurn(ctx context.Context, id string) (bool, error) {
	if !q.calm.Load() && q.dice.roll(2) == 0 {
		return true, nil
	}
	return result(q, func() (bool, error) { return q.QueueStore.KeepTurn(ctx, id) })
}

func (q *faultyQueue) EndTurn(ctx context.Context, id string) error {
	return q.write(func() error { return q.QueueStore.EndTurn(ctx, id) })
}

func (q *faultyQueue) Committer(changes []*change.Change) rollout.Committer {
	return faultyCommitter{q.QueueStore.Committer(changes), q}
}

type faultyCommitter struct {
	rollout.Committer
	queue *faultyQueue
}

// stall gives cancellations and other publishers time to get in first.
func (c faultyCommitter) stall() {
	if !c.queue.calm.Load() && c.queue.dice.roll(4) == 0 {
		c.queue.dice.pause(6 * time.Second)
	}
}

func (c faultyCommitter) Publish(ctx context.Context, p model.Publication) error {
	c.stall()
	return c.queue.write(func() error { return c.Committer.Publish(ctx, p) })
}

func (c faultyCommitter) ProposeRollout(ctx context.Context, n rollout.NewRollout) (barrier.Rollout, error) {
	c.stall()
	return result(c.queue, func() (barrier.Rollout, error) { return c.Committer.ProposeRollout(ctx, n) })
}

package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/dberr"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/zone"
)

// submitWait is how long a request waits for its change before it reports that it is queued.
const submitWait = 10 * time.Second

// newChange returns a change without zones. method may be nil.
func newChange(clock *model.Clock, p model.Principal, kind change.Kind, message string, method *rollout.RolloutRequest) *change.Change {
	c := change.New(clock.DatabaseNow(), p, kind, message)
	c.Method = rollout.EncodeRequest(method)
	return c
}

// earlier returns the change that an earlier attempt of a request made, or nil. It returns
// ErrKeyReused if the key belongs to another request.
func (q *Queue) earlier(ctx context.Context, request model.Replay) (*change.Change, error) {
	if request.Key == "" {
		return nil, nil
	}
	c, err := q.store.ByKey(ctx, request.UserID, request.Key, q.clock.DatabaseNow().Add(-model.ReplayAge))
	switch {
	case errors.Is(err, model.ErrNotFound):
		return nil, nil
	case err == nil && c.Digest != request.Request:
		return nil, keyReused(request.Key)
	}
	return c, err
}

// rejoin follows the change that an earlier attempt of a request made. It returns nil if there is
// none, and ErrKeyReused if the key belongs to another request.
func (q *Queue) rejoin(ctx context.Context, request model.Replay) (*change.Change, error) {
	first, err := q.earlier(ctx, request)
	if first == nil || err != nil {
		return nil, err
	}
	now, err := q.follow(ctx, first)
	if err != nil {
		return first, err
	}
	return now, nil
}

// loadContent sets the content of a stored change.
func (q *Queue) loadContent(ctx context.Context, c *change.Change) error {
	return q.store.LoadContent(ctx, []*change.Change{c})
}

// Submit adds c to the queue and follows it. If the request was made before, the result is the
// change of that attempt, which has another ID.
func (q *Queue) Submit(ctx context.Context, c *change.Change, request model.Replay) (*change.Change, error) {
	c.Key, c.Digest = request.Key, request.Request
	if err := q.store.Add(ctx, c); errors.Is(err, model.ErrExists) {
		first, lookup := q.earlier(ctx, request)
		if first == nil {
			return nil, cmp.Or(lookup, err)
		}
		c = first
	} else if err != nil {
		// The row may have been stored although the response was lost.
		check, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishCheck)
		defer cancel()
		if _, missing := q.store.Get(check, c.ID); missing != nil {
			return nil, err
		}
	}
	if c.Urgent {
		q.urgent.Store(c)
	}
	c, err := q.follow(ctx, c)
	if err == nil && c.State == change.Failed && c.Version == 0 && !c.Immediate {
		c.Refused = true
		_ = q.store.MarkRefused(ctx, c) // without the mark, an undo stops at this change
	}
	return c, err
}

// follow drives the queue until c has left it or has to wait, and returns its state. An immediate
// change is never left in the queue.
func (q *Queue) follow(ctx context.Context, c *change.Change) (*change.Change, error) {
	if c.State != change.Queued {
		return c, nil
	}
	driving := ctx
	if !awaited(c) {
		var cancel context.CancelFunc
		driving, cancel = context.WithTimeout(ctx, submitWait)
		defer cancel()
	}
	if c.Urgent {
		var stop func()
		driving, stop = q.whileQueued(driving, c.ID)
		defer stop()
	}
	q.Wake() // Run then shares the step, so that it outlives this request
	r, failure := q.rounds.Do(driving, q.step)
	for failure == nil && r.moving && r.queued[c.ID] && q.failureOf(c) == nil {
		r, failure = q.rounds.Do(driving, q.step)
	}
	failure = cmp.Or(failure, q.failureOf(c))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishCheck)
	defer cancel()
	var stalled *change.Reason
	now, err := q.store.Get(ctx, c.ID)
	isRepair := c.Author.UserID != "" && (c.Kind == change.KindRevert || c.Kind == change.KindRollback)
	staysQueued := err == nil && now.State == change.Queued && !awaited(now)
	switch {
	case isRepair && staysQueued && errors.Is(failure, dberr.ErrDisk): // its author needs another way now
		return nil, errors.Join(failure, q.giveUp(ctx, now))
	case err != nil && !awaited(c):
		return c, nil // it was accepted, and nothing more is known
	case err == nil && (now.State != change.Queued || !awaited(now)):
		return now, nil
	case err == nil:
		stalled = now.Reason
		now.State, now.Reason = change.Cancelled, change.Because(change.CodeCancelled, "its request could not wait for it")
		var withdrawn int
		if withdrawn, err = q.store.Update(ctx, []*change.Change{now}); err == nil && withdrawn == 0 {
			return q.store.Get(ctx, c.ID)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("change %s may still be published, check gdn change list: %w", c.ID, errors.Join(failure, err))
	}
	switch {
	case failure != nil:
	case stalled != nil && stalled.Code == change.CodeInternal:
		failure = fmt.Errorf("publishing change %s failed; see the earlier warning in the log", c.ID)
	default:
		failure = &change.LimitError{Code: "zone_busy", RetryAfter: holdTime, Message: "an earlier change of the zone is still waiting; try again later"}
	}
	return nil, failure
}

// giveUp ends a change that the database has no space for. If it kept waiting, a repeated undo would
// cancel it, or later redo what it had undone.
func (q *Queue) giveUp(ctx context.Context, c *change.Change) error {
	refuse(c, change.Because(change.CodeInternal, "%v; send it again after the repair", dberr.ErrDisk))
	c.Refused = true
	return q.update(ctx, []*change.Change{c})
}

func (q *Queue) failureOf(c *change.Change) error {
	return model.Given(q.failures.Load(), nil)[c.ID]
}

// urgentPoll is how often the request of an urgent change checks whether it has left the queue.
const urgentPoll = 100 * time.Millisecond

// whileQueued returns a context that ends when a change leaves the queue. If another control plane
// publishes the change, this one's step may already be busy with a slow, unrelated one.
func (q *Queue) whileQueued(ctx context.Context, id string) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for wait.Sleep(ctx, urgentPoll) {
			if c, err := q.store.Get(ctx, id); err == nil && c.State != change.Queued {
				wait.Sleep(ctx, urgentPoll) // if this control plane published it, the step is about to end
				cancel()
			}
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}

// SubmitAutomatic queues changes of the control plane itself on the safe path, and publishes the next
// version. It leaves out those for which the queue has no room.
func (q *Queue) SubmitAutomatic(ctx context.Context, changes []*change.Change) error {
	for _, c := range changes {
		c.Safe = true
		err := q.store.Add(ctx, c)
		if _, full := errors.AsType[*change.LimitError](err); err != nil && !full {
			return err
		}
	}
	_, err := q.rounds.Do(ctx, q.step)
	q.Wake()
	return err
}

// BusyZones advances the queue by one step, and returns the zones that still have an open change.
func (q *Queue) BusyZones(ctx context.Context) (map[zone.ID]bool, error) {
	if _, err := q.rounds.Do(ctx, q.step); err != nil {
		return nil, err
	}
	b, err := q.store.Backlog(ctx)
	if err != nil {
		return nil, err
	}
	busy := map[zone.ID]bool{}
	for _, c := range b.Changes {
		for _, z := range c.Zones {
			busy[z.ID] = busy[z.ID] || !c.Logged
		}
	}
	return busy, nil
}

// begin takes a build slot, and before it the turn if the request publishes the whole platform. It
// returns the function that releases them.
func (q *Queue) begin(ctx context.Context, p model.Principal, wholePlatform, emergency bool) (done func(), err error) {
	if !wholePlatform {
		return q.takeSlot(ctx, p, emergency)
	}
	t, err := q.turns.Await(ctx, emergency)
	if err != nil {
		return nil, err
	}
	release, err := q.takeSlot(ctx, p, emergency)
	if err != nil {
		t.End()
		return nil, err
	}
	return func() {
		release()
		t.End()
	}, nil
}

// takeSlot waits for a build slot. An emergency does not wait for other builds.
func (q *Queue) takeSlot(ctx context.Context, p model.Principal, emergency bool) (done func(), err error) {
	if emergency {
		return func() {}, nil
	}
	return q.builder.BuildSlotFor(ctx, p)
}

func (q *Queue) freeze(ctx context.Context) (change.Freeze, error) {
	sum, err := q.store.Summary(ctx)
	return sum.Freeze, err
}

// recent returns the newest changes that match f.
func (q *Queue) recent(ctx context.Context, f change.Filter) ([]*change.Change, error) {
	return q.store.List(ctx, f, model.Page{Limit: model.MaxPage})
}

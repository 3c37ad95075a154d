package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/zone"
)

// submitWait is how long a request waits for its change before it reports that it is queued.
const submitWait = 10 * time.Second

// newChange returns a change that is ready for submit. The author's zones are added with addZone.
func (q *Queue) newChange(p model.Principal, kind change.Kind, message string, method *RolloutRequest) *change.Change {
	now := q.clock.DatabaseNow()
	c := &change.Change{
		ID: model.NewID(), CreatedAt: now, Content: new(change.Content),
		Request:  change.Request{Kind: kind, Author: change.AuthorOf(p), Message: message},
		Progress: change.Progress{State: change.Queued, UpdatedAt: now},
	}
	if method != nil && *method != (RolloutRequest{}) {
		text, _ := model.Encode(method.identity()) // it has only strings and numbers
		c.Method = string(text)
	}
	return c
}

func addZone(c *change.Change, ref change.ZoneRef, content change.ZoneContent) {
	if len(c.Zones) == 0 {
		c.Workspace = ref.Workspace
	} else if c.Workspace != ref.Workspace {
		c.Workspace = ""
	}
	c.Zones, c.Content.Zones = append(c.Zones, ref), append(c.Content.Zones, content)
}

// methodOf returns the rollout options of a change.
func methodOf(c *change.Change) *RolloutRequest {
	var m rolloutIdentity
	if c.Method != "" {
		_ = json.Unmarshal([]byte(c.Method), &m) // without them, the cluster's settings apply
	}
	return &RolloutRequest{
		Mode: m.Mode, ConfirmWindow: (*time.Duration)(m.ConfirmWindow), Deadline: (*time.Duration)(m.Deadline), Soak: (*time.Duration)(m.Soak),
		Margin: m.Margin, Trial: m.Trial, AcceptImpact: m.AcceptImpact, Override: m.Override,
	}
}

// earlier returns the change that an earlier attempt of a request made, or nil. It returns
// ErrKeyReused if the key belongs to another request.
func (q *Queue) earlier(ctx context.Context, request model.Replay) (*change.Change, error) {
	if q.store == nil || request.Key == "" {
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

// submit adds c to the queue and follows it. If the request was made before, the result is the
// change of that attempt, which has another ID.
func (q *Queue) submit(ctx context.Context, c *change.Change, request model.Replay) (*change.Change, error) {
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
	return q.follow(ctx, c)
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
	for failure == nil && r.moving && r.queued[c.ID] && r.failures[c.ID] == nil {
		r, failure = q.rounds.Do(driving, q.step)
	}
	failure = cmp.Or(failure, r.failures[c.ID])
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishCheck)
	defer cancel()
	var stalled *change.Reason
	now, err := q.store.Get(ctx, c.ID)
	switch {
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

// publishUnqueued publishes a change of the control plane itself if the store has no queue. The
// change stays queued if it cannot be published now.
func (q *Queue) publishUnqueued(ctx context.Context, changes []*change.Change) error {
	if open, _, err := q.rollouts.open(ctx); err != nil || open != nil {
		return err
	}
	a, err := q.merger.prepare(ctx, changes)
	if err == nil && a.merged != nil {
		err = q.merger.publish(ctx, a, q.builder.store)
	}
	if errors.Is(err, model.ErrConflict) || errors.Is(err, model.ErrRolloutOpen) {
		return nil
	}
	return err
}

// submitAll adds changes of the control plane itself to the queue, and publishes the next version.
// It leaves out those for which the queue has no room.
func (q *Queue) submitAll(ctx context.Context, changes []*change.Change) error {
	if q.store == nil {
		return q.publishUnqueued(ctx, changes)
	}
	for _, c := range changes {
		err := q.store.Add(ctx, c)
		if _, full := errors.AsType[*change.LimitError](err); err != nil && !full {
			return err
		}
	}
	_, err := q.rounds.Do(ctx, q.step)
	q.Wake()
	return err
}

// busyZones advances the queue by one step, and returns the zones that still have an open change.
func (q *Queue) busyZones(ctx context.Context) (map[zone.ID]bool, error) {
	if q.store == nil {
		return nil, nil
	}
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
			busy[z.ID] = true
		}
	}
	return busy, nil
}

// begin takes a build slot, and before it the turn if the request publishes the whole platform. An
// emergency needs no slot, so that other requests cannot delay it.
func (q *Queue) begin(ctx context.Context, p model.Principal, wholePlatform, emergency bool) (done func(), err error) {
	t, release := &turn{end: func() {}}, func() {}
	if wholePlatform && q.store != nil {
		if t, err = q.turns.await(ctx, emergency); err != nil {
			return nil, err
		}
	}
	if !emergency {
		if release, err = q.builder.buildSlotFor(ctx, p); err != nil {
			t.end()
			return nil, err
		}
	}
	return func() {
		release()
		t.end()
	}, nil
}

// queueResult describes what became of a request's change.
type queueResult struct {
	change  *change.Change    // nil if the request made none
	version model.SnapshotRow // zero if the change has had no version
}

func (r queueResult) unchanged() bool {
	return r.change.Reason != nil && r.change.Reason.Code == change.CodeNoChanges
}

// maxEvaluations limits how often a request is evaluated because the queue refused its change.
const maxEvaluations = 3

// throughQueue submits the change that evaluate returns, if any, unless an earlier attempt of the
// request has submitted one. If the queue refuses an immediate change, the conditions have changed
// since the evaluation, and another one gives the precise error or a new change.
func throughQueue[T answered](ctx context.Context, q *Queue, keep keeper[T], evaluate func() (T, *change.Change, error)) (res T, out queueResult, err error) {
	for n := 1; ; n++ {
		var c *change.Change
		if res, c, err = submitOnce(ctx, q, keep, evaluate); c == nil || err != nil {
			return res, out, err
		}
		switch {
		case c.Version != 0:
			if out.version, err = q.builder.store.SnapshotByVersion(ctx, c.Version); err != nil {
				return res, out, fmt.Errorf("change %s is in version %d, which could not be read: %w", c.ID, c.Version, err)
			}
		case !c.State.Final():
		case c.Reason.Code == change.CodeFailing:
			return res, out, &change.LimitError{Code: c.Reason.Code, Message: c.Reason.Message, RetryAfter: time.Minute}
		case c.Immediate && c.State == change.Failed && c.Reason.Effects == nil && n < maxEvaluations:
			continue
		default:
			return res, out, c.Reason
		}
		out.change = c
		return res, out, nil
	}
}

func submitOnce[T answered](ctx context.Context, q *Queue, keep keeper[T], evaluate func() (T, *change.Change, error)) (res T, c *change.Change, err error) {
	if c, err = q.earlier(ctx, keep.first); err != nil {
		return res, nil, err
	}
	if c == nil {
		var own *change.Change
		if res, own, err = evaluate(); err != nil {
			// The obstacle may be an earlier attempt of this same request.
			if c, _ = q.earlier(ctx, keep.first); c == nil {
				return res, nil, err
			}
		} else if own == nil {
			return res, nil, nil
		} else {
			replay, err := keep.with(res)
			if err != nil {
				return res, nil, err
			}
			own.Content.Answer = model.Given(replay, model.Replay{}).Answer
			if c, err = q.submit(ctx, own, keep.first); err != nil || c.ID == own.ID {
				return res, c, err
			}
		}
	}
	if c, err = q.follow(ctx, c); err == nil {
		err = q.store.LoadContent(ctx, []*change.Change{c})
	}
	if err == nil {
		res, err = keep.replay(c.Content.Answer)
	}
	return res, c, err
}

// checkFreeze returns an error if publishing is frozen and the method has no override.
func (q *Queue) checkFreeze(ctx context.Context, method *publishing) error {
	if q.store == nil || method.override != "" {
		return nil
	}
	sum, err := q.store.Summary(ctx)
	if err == nil && sum.Freeze.Active() {
		return errFrozen()
	}
	return err
}

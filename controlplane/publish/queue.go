package publish

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/sys/watch"
)

// Queue builds the waiting changes into versions. Every control plane runs one, and they take turns.
// A request that waits for its change drives the queue too.
type Queue struct {
	store    QueueStore
	cohort   model.Cohort
	clock    *model.Clock
	log      *slog.Logger
	settings *rollout.Settings
	state    *live.State
	versions *live.Versions
	builder  *build.Builder
	merger   *merger
	rollouts *rollout.Rollouts
	turns    Turns

	rounds model.SharedCall[round]
	watch  Watch // only step uses it
	folds  foldTimer
	names  nameIndex // only step uses it
	wake   chan struct{}
	empty  atomic.Bool
	urgent watch.Value[change.Change] // the last urgent change that this process has submitted
	// settled is the last failed rollout whose changes this process has ended or queued again.
	settled watch.Value[barrier.RolloutID]
	// failures maps the ID of a waiting change to the error that kept it from being published. The
	// request that submitted the change reads it here if another caller ran the step that failed.
	failures atomic.Pointer[map[string]error]
}

// round is the result of one step of the queue.
type round struct {
	queued map[string]bool // the changes that are still waiting, by ID
	moving bool            // another step may publish more at once
	empty  bool            // no change is open
}

// pruneInterval is how often finished changes are deleted.
const pruneInterval = 10 * time.Minute

// Wake makes Run look at the queue.
func (q *Queue) Wake() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Empty reports whether Run found no open change when it last looked.
func (q *Queue) Empty() bool { return q.empty.Load() }

// Run publishes waiting changes until ctx is done. It looks for them after each call of Wake.
func (q *Queue) Run(ctx context.Context) {
	prune := time.NewTicker(pruneInterval)
	defer prune.Stop()
	reads := idle.FromContext(ctx).NewReader()
	for failing := false; ; {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-prune.C:
			q.failures.Store(nil)
			if q.clock.CheckSkew() == nil { // the retention of versions logs it
				err = q.store.Prune(ctx, q.clock.DatabaseNow().Add(-change.Retention))
			}
		case <-q.wake:
			if !reads.Begin() {
				continue
			}
			var r round
			if r, err = q.rounds.Do(ctx, q.step); r.moving {
				q.Wake()
			}
			q.empty.Store(r.empty)
			if !r.empty {
				reads.Again()
			}
		}
		if err != nil && !failing && ctx.Err() == nil {
			q.log.Warn("could not process the queue of changes; will retry", "error", err)
		}
		failing = err != nil
	}
}

// step publishes at most one version.
func (q *Queue) step(ctx context.Context) (round, error) {
	urgent := q.urgent.Changed(q.urgent.Load())
	sum, err := q.store.Summary(ctx)
	if err != nil || sum.Open == 0 {
		return round{empty: err == nil}, err
	}
	logged, oldest := change.LoggedIn(sum)
	if logged == sum.Open && !q.folds.due(logged, oldest, q.clock.DatabaseNow()) {
		return round{queued: sum.Queued}, nil
	}
	// The lost history may have decided these changes, so they are not even settled.
	if err := q.state.Restore.Update(ctx); err != nil || q.state.Restore.Holding() {
		return round{queued: sum.Queued}, err
	}
	if !q.watch.MayTake("", sum.Turn, sum.Urgent) {
		wait.Sleep(ctx, Poll)
		return round{queued: sum.Queued, moving: true}, nil
	}
	backlog, err := q.store.Backlog(ctx)
	if err != nil {
		return round{}, err
	}
	next, open, err := q.nextBatch(ctx, backlog)
	if err != nil {
		return round{}, err
	}
	batch := next.batch
	r := round{queued: map[string]bool{}, moving: len(batch) > 0}
	// An urgent undo that has to wait is no reason to take the turn from another publisher.
	onlyUrgentMayTake := r.moving && sum.Urgent && !batch[0].Urgent && !q.watch.MayTake("", sum.Turn, false)
	if r.moving && !onlyUrgentMayTake {
		if failure := q.publish(ctx, sum.Turn, next, open, urgent); failure != nil {
			if err := q.setAside(ctx, batch, failure); err != nil {
				return round{}, errors.Join(failure, err)
			}
			if len(batch) == 1 {
				failures := map[string]error{}
				maps.Copy(failures, model.Given(q.failures.Load(), nil))
				failures[batch[0].ID] = failure
				q.failures.Store(&failures)
			}
		}
	}
	for _, c := range next.backlog.Changes {
		r.queued[c.ID] = c.State == change.Queued
	}
	return r, nil
}

// nextBatch brings the backlog up to date and chooses the changes for the next version. It also
// returns the open rollout, if any.
func (q *Queue) nextBatch(ctx context.Context, b *change.Backlog) (next *choice, open *barrier.Rollout, err error) {
	// The backlog is older than this read, so any other rollout that it mentions has ended.
	open, isRollback, err := q.rollouts.InProgress(ctx)
	if err != nil {
		return nil, nil, err
	}
	settling, err := q.settle(ctx, b, open)
	if err != nil {
		return nil, nil, err
	}
	now := q.clock.DatabaseNow()
	delays, err := q.undoDelays(ctx, b, open, isRollback)
	if err != nil {
		return nil, nil, err
	}
	// A bake does not interrupt a rollback, because that would bring a faulty version back.
	blocked := func(c *change.Change) bool { return open != nil && (!c.Urgent || isRollback && !c.Author.Operator) }
	frozen := func(c *change.Change) bool {
		return !isUpdate(c) && heldByFreeze(b.Freeze, &c.Request, rollout.RequestOf(c).Override)
	}
	var updated []*change.Change
	for _, c := range b.Changes {
		if c.State == change.Queued && reconsider(c, b, now, blocked(c), frozen(c), delays[c.ID]) {
			c.UpdatedAt, updated = now, append(updated, c)
		}
	}
	if err := q.update(ctx, updated); err != nil {
		return nil, nil, err
	}
	settings, err := q.settings.Cluster(ctx)
	if err != nil {
		return nil, nil, err
	}
	coordinated := func(c *change.Change) bool {
		return cmp.Or(rollout.RequestOf(c).Mode, settings.Rollout) == rollout.RolloutCoordinated
	}
	started, err := q.builder.UnconfirmedBefore(ctx)
	if err != nil {
		return nil, nil, err
	}
	held := func(c *change.Change) bool {
		waitsForVerdict := settling && !c.Urgent && !awaited(c)
		mayBeFromBackup := c.CreatedAt.Before(started) && !c.IsUrgentRollback()
		mayMatchBackup := c.Logged && !started.IsZero() // it would end as needless, and leave the log
		return blocked(c) || waitsForVerdict || mayBeFromBackup || mayMatchBackup
	}
	isReady := func(c *change.Change) bool { return c.State == change.Queued && !held(c) && !now.Before(c.NotBefore) }
	// A frozen change does not hold back the later ones of its zone that may pass the freeze. Nor does a
	// delayed undo, which may be waiting for one of them, or an update whose fold may be far off.
	standsAside := func(c *change.Change) bool {
		if isUpdate(c) {
			return b.Freeze.Active() || !isReady(c)
		}
		return frozen(c) || delays[c.ID] != nil
	}
	choose := func(b *change.Backlog) *choice {
		thawed := *b
		thawed.Changes = slices.DeleteFunc(slices.Clone(b.Changes), standsAside)
		waits := func(c *change.Change) bool { return held(c) || isUpdate(c) }
		return &choice{backlog: b, batch: thawed.Next(now, waits, coordinated)}
	}
	next = choose(b)
	// An undo keeps updated records whether or not they are folded, so it need not wait for that.
	if len(next.batch) == 0 || next.batch[0].Priority() < change.PriorityUndo {
		mayFold := func(c *change.Change) bool { return isUpdate(c) && isReady(c) }
		mayStart := func(c *change.Change) bool { return !isUpdate(c) && isReady(c) && !standsAside(c) }
		fold, err := q.nextFold(ctx, b, mayFold, mayStart)
		if err != nil || len(fold) > 0 {
			return &choice{backlog: b, batch: fold, isFold: true}, open, err
		}
	}
	everyVersionHasTrial := settings.Rollout == rollout.RolloutCoordinated && settings.ConfirmWindow > 0
	if !everyVersionHasTrial || len(next.batch) == 0 || next.batch[0].Urgent {
		return next, open, nil
	}
	if waiving := b.Waiving(); waiving != nil {
		if wider := choose(waiving); len(wider.batch) > len(next.batch) {
			next.wider = wider
		}
	}
	return next, open, nil
}

// passingReasons are the codes that reconsider removes when their cause has ended.
var passingReasons = []string{change.CodeFrozen, change.CodeFailing, change.CodeRolloutOpen}

// reconsider ends a queued change that cannot wait, or records why it waits. It reports whether it
// changed c. delay is set for an urgent undo that must wait.
func reconsider(c *change.Change, b *change.Backlog, now time.Time, blocked, frozen bool, delay *change.Reason) bool {
	// The client of a dynamic update has received NOERROR, and will not send it again.
	mayExpire := !c.IsUrgentRollback() && c.Author.Key == nil
	var why *change.Reason
	switch {
	case c.Revoked:
		refuse(c, change.Because(change.CodeRevoked, "its author may no longer publish"))
		return true
	case c.Overtaken:
		refuse(c, change.OvertakenIn("the same records or objects"))
		return true
	case c.Withdrawn:
		// A restore has brought the change back, and the nodes have returned a later log.
		c.State = change.Cancelled
		c.Reason = change.Because(change.CodeCancelled, "the nodes no longer serve this update; it was replaced or withdrawn")
		return true
	case change.IsTooLate(c, now):
		refuse(c, change.Because(change.CodeExpired, "the time for a rollback has ended, so the change stays live and its bake only warns"))
		return true
	case now.Sub(c.CreatedAt) > change.MaxWait && mayExpire:
		refuse(c, change.Because(change.CodeExpired, "it waited for more than %.0f hours; send it again if it is still wanted", change.MaxWait.Hours()))
		return true
	case frozen:
		why = frozenReason(c)
	case delay != nil:
		why = delay
	case !c.Logged && c.Paused(b.Workspaces[c.Workspace], now):
		why = change.Because(change.CodeFailing, "the workspace's last rollouts failed, so its next one starts after %s",
			b.Workspaces[c.Workspace].PausedUntil().UTC().Format(time.RFC3339))
	case blocked && awaited(c):
		why = change.Because(change.CodeRolloutOpen, "a rollout is in progress")
	}
	had := model.Given(c.Reason, change.Reason{}).Code
	switch {
	case why != nil && awaited(c):
		refuse(c, why)
	case why != nil && why.Code != had, why == nil && slices.Contains(passingReasons, had):
		c.Reason = why
	default:
		return false
	}
	return true
}

// awaited reports whether a request is still waiting for the change to leave the queue.
func awaited(c *change.Change) bool { return c.Immediate && c.Version == 0 }

func refuse(c *change.Change, why *change.Reason) { c.State, c.Reason = change.Failed, why }

func (q *Queue) update(ctx context.Context, changes []*change.Change) error {
	if len(changes) == 0 {
		return nil
	}
	_, err := q.store.Update(ctx, changes)
	return err
}

// publish takes the turn and tries to publish a batch. A lost race is not an error: the changes stay
// in the queue. They also do if urgent is closed before they are ready.
func (q *Queue) publish(ctx context.Context, seen change.Turn, next *choice, open *barrier.Rollout, urgent <-chan struct{}) error {
	id := NewHolder(next.batch[0].Urgent)
	t, err := q.turns.Take(ctx, id, seen)
	if t == nil {
		return err
	}
	defer t.End()
	a, err := q.prepareChoice(ctx, urgent, next)
	if a == nil || err != nil {
		return err
	}
	if next.isFold {
		keepDependent(next.backlog, a.decided)
	}
	if err := q.update(ctx, a.decided); err != nil || a.merged == nil || t.Lost() {
		return err
	}
	if open != nil {
		return q.interrupt(ctx, open, a.merged.changes[0]) // the next step publishes it
	}
	if held, err := t.Confirm(ctx); !held {
		return err
	}
	if !next.isFold { // a fold passes only the changes of other names
		if err := q.findOvertaken(ctx, &a.merged.draft, next.backlog.OlderThan(a.merged.changes)); err != nil {
			return err
		}
	}
	err = q.merger.publish(ctx, a, q.store.Committer(slices.Concat(a.merged.changes, a.merged.overtaken)))
	if problems, ok := errors.AsType[*model.ProblemsError](err); ok && len(a.merged.changes) == 1 {
		refuse(a.merged.changes[0], invalid(a.merged.changes[0], problems.Problems))
		return q.update(ctx, a.merged.changes)
	}
	if errors.Is(err, model.ErrConflict) || errors.Is(err, model.ErrRolloutOpen) {
		return nil
	}
	if err == nil {
		q.finishDuplicates(ctx, next.backlog, a.merged.changes[0])
	}
	return err
}

// prepareUntil loads and prepares a batch. It returns nil if it gives way to an urgent change.
func (q *Queue) prepareUntil(ctx context.Context, urgent <-chan struct{}, c *choice) (*attempt, error) {
	if err := q.store.LoadContent(ctx, c.batch); err != nil {
		return nil, err
	}
	if c.batch[0].Urgent {
		return q.merger.prepare(ctx, c)
	}
	preparing, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-urgent:
			cancel()
		case <-preparing.Done():
		}
	}()
	a, err := q.merger.prepare(preparing, c)
	if preparing.Err() != nil {
		return nil, ctx.Err()
	}
	return a, err
}

// setAside follows an unexpected failure. One change may be the cause and must not block the others,
// so a batch is split, and a single change waits for a while.
func (q *Queue) setAside(ctx context.Context, batch []*change.Change, failure error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	q.log.Warn("could not publish queued changes; will retry", "changes", len(batch), "first", batch[0].ID, "error", failure)
	batch = slices.DeleteFunc(slices.Clone(batch), func(c *change.Change) bool { return c.State != change.Queued })
	if len(batch) != 1 {
		change.Split(batch)
		return q.update(ctx, batch)
	}
	c := batch[0]
	c.UpdatedAt, c.Reason = q.clock.DatabaseNow(), change.Because(change.CodeInternal, "the control plane could not publish it, and will try again; its log has the cause")
	c.NotBefore = c.UpdatedAt.Add(holdTime)
	return q.update(ctx, batch)
}

// interrupt ends the open rollout for an urgent change. Its changes return to the queue, except
// those that an operator is rolling back.
func (q *Queue) interrupt(ctx context.Context, open *barrier.Rollout, by *change.Change) error {
	if by.IsUrgentUndo() {
		return q.interruptForUndo(ctx, open, by)
	}
	reason := emergencyReason
	if !by.Author.Operator {
		reason = "superseded by the rollback of a bake"
	}
	err := q.spare(ctx, open, func(z change.ZoneRef) bool { return by.Author.Operator && by.Touches(z.ID) })
	if err == nil {
		_, err = q.rollouts.Supersede(ctx, by.Author.Principal(), open, reason)
	}
	return err
}

// spare makes the changes of a rollout return to the queue when it is ended, unless one of their
// zones is being undone. An update or a renewal always returns, because no rollback undoes it.
func (q *Queue) spare(ctx context.Context, open *barrier.Rollout, undone func(change.ZoneRef) bool) error {
	return q.spareExcept(ctx, open, func(c *change.Change) bool {
		return !isUpdate(c) && !c.Renewal && slices.ContainsFunc(c.Zones, undone)
	})
}

func (q *Queue) spareExcept(ctx context.Context, open *barrier.Rollout, ends func(*change.Change) bool) error {
	b, err := q.store.Backlog(ctx)
	if err != nil {
		return err
	}
	return q.store.Interrupt(ctx, slices.DeleteFunc(b.Changes, func(c *change.Change) bool { return c.Rollout != open.ID || ends(c) }))
}

package publish

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// This file decides when dynamic updates are folded. The package comment follows an example.

const (
	// foldInterval is how long an update rests in its log. A version costs far more than an update.
	foldInterval = time.Minute
	// foldSize is the number of updates that are folded without rest. It is well below the limits of
	// the queue.
	foldSize = 300
	// foldWait limits how long a request waits for a fold, if another publisher has the turn.
	foldWait = 5 * time.Second
	// logReturnTime is how long nodes take to send back a log that the database has lost.
	logReturnTime = 3 * zonedns.ReportInterval
)

// foldTimer says when a fold is due. Each control plane has its own, and the first one folds.
type foldTimer struct {
	started time.Time
	// wanted is the creation time of the newest update that must not rest, in microseconds.
	wanted atomic.Int64
}

// hurry ends the rest of the updates that were accepted up to the given time.
func (t *foldTimer) hurry(upTo time.Time) {
	for {
		old := t.wanted.Load()
		if old >= upTo.UnixMicro() || t.wanted.CompareAndSwap(old, upTo.UnixMicro()) {
			return
		}
	}
}

// due reports whether some logged updates have rested enough. The times are those of the database.
func (t *foldTimer) due(updates int, oldest, now time.Time) bool {
	if updates >= foldSize || oldest.UnixMicro() <= t.wanted.Load() {
		return true
	}
	// The updates of a restored database are overdue, but the nodes may know that one was withdrawn.
	logsAreBack := time.Since(t.started) >= logReturnTime
	return logsAreBack && now.Sub(oldest) >= foldInterval
}

func isUpdate(c *change.Change) bool  { return c.Author.Key != nil }
func isDelayed(c *change.Change) bool { return isUpdate(c) && !c.Logged }

// nextFold returns the updates to fold now, if any. Those of b for which mayFold is true can be among
// them. mayStart reports whether another change could be published.
func (q *Queue) nextFold(ctx context.Context, b *change.Backlog, mayFold, mayStart func(*change.Change) bool) ([]*change.Change, error) {
	if !slices.ContainsFunc(b.Changes, mayFold) {
		return nil, nil
	}
	if err := q.names.load(ctx, q.store, b, mayFold); err != nil {
		return nil, err
	}
	logged := q.names.inOrder(b, func(c *change.Change) bool { return c.Logged && mayFold(c) })
	if len(logged) > 0 {
		// A change builds on the updates before it. It may also open a rollout, which needs the room in all logs.
		isNext := func(c *change.Change) bool {
			if isDelayed(c) && mayFold(c) {
				return true
			}
			return mayStart(c)
		}
		later := b.Changes[slices.Index(b.Changes, logged[0]):]
		isDue := q.folds.due(len(logged), logged[0].CreatedAt, q.clock.DatabaseNow())
		if isDue || slices.ContainsFunc(later, isNext) {
			return logged, nil
		}
	}
	// No node serves these yet, so they do not rest. Their checks must not hold back the logged ones.
	return q.names.inOrder(b, func(c *change.Change) bool { return !c.Logged && mayFold(c) }), nil
}

// keepDependent returns to the queue the updates that a fold has refused, if it passed an older change
// of their zone. That one may make them valid, for example by deleting records from a full zone.
func keepDependent(b *change.Backlog, decided []*change.Change) {
	for _, c := range decided {
		if c.State == change.Failed && slices.ContainsFunc(b.OlderThan([]*change.Change{c}), func(o *change.Change) bool { return !isUpdate(o) }) {
			c.State = change.Queued
			c.NotBefore = c.UpdatedAt.Add(holdTime)
		}
	}
}

// FoldSoon starts a fold of the updates that are accepted so far.
func (u *UpdateQueue) FoldSoon() {
	q := u.changes.queue
	q.folds.hurry(q.clock.DatabaseNow())
	q.Wake()
}

// Fold brings the saved and live zones up to date for a request of p. It does nothing unless p can see
// a logged update of the zone ref, or of any zone if that is empty. If a fold is not possible now, the
// request works beside the log, as it would beside any queued change.
func (s *Changes) Fold(ctx context.Context, p model.Principal, ref string) {
	sum, err := s.store.Summary(ctx)
	if logged, _ := change.LoggedIn(sum); err != nil || logged == 0 {
		return
	}
	open, _ := s.List(ctx, p, ChangeQuery{Zone: ref, Open: true}, model.Page{Limit: model.MaxPage})
	for _, newest := range open.Items {
		if newest.Logged {
			s.queue.foldUpTo(ctx, newest.Change)
			return
		}
	}
}

// FoldUpdate is like Fold for one change, if that is a logged update.
func (s *Changes) FoldUpdate(ctx context.Context, p model.Principal, id string) {
	if c, err := s.find(ctx, p, id); err == nil && c.Logged {
		s.queue.foldUpTo(ctx, c)
	}
}

func (q *Queue) foldUpTo(ctx context.Context, update *change.Change) {
	q.folds.hurry(update.CreatedAt)
	ctx, cancel := context.WithTimeout(ctx, foldWait)
	defer cancel()
	_, _ = q.follow(ctx, update) // Run logs a failure, and tries again
}

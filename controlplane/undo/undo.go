// Package undo undoes a change in whatever state it is, by choosing among the operations of package
// publish: it cancels a waiting change, ends its rollout, or sends its inverse.
package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/approval"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store reads the history of versions.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	SnapshotByVersion(ctx context.Context, version uint64) (model.SnapshotRow, error)
	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
	LastZoneVersion(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error)
}

// QueueReader reads changes, and what users have done without one.
type QueueReader interface {
	rollout.ChangeReader
	ByKey(ctx context.Context, userID, key string, since time.Time) (*change.Change, error)

	// LastPublication returns the actor's last request that published without a change, or ErrNotFound.
	LastPublication(ctx context.Context, actor string) (change.Publication, error)
	// WasReplaced reports whether version to has ever been activated directly after version from.
	WasReplaced(ctx context.Context, from, to uint64) (bool, error)
}

// Warnings knows after which changes requests fail.
type Warnings interface {
	// Offering returns the value of change.Request.Warned for the undo of a change.
	Offering(ctx context.Context, changeID string, zones []change.ZoneRef) (map[zone.ID][]string, error)
}

// Config holds what this package needs.
type Config struct {
	Store    Store
	Queue    QueueReader
	Clock    *model.Clock
	Changes  *publish.Changes
	Restorer *history.Restorer
	Warnings Warnings
	Gate     *approval.Gate
}

// Undo undoes changes.
type Undo struct {
	store    Store
	queue    QueueReader
	clock    *model.Clock
	changes  *publish.Changes
	restorer *history.Restorer
	warnings Warnings
	gate     *approval.Gate
	state    *live.State
	versions *live.Versions
	rollouts *rollout.Rollouts
}

// New returns an Undo. It does not access the store.
func New(c Config, l live.Services, rollouts *rollout.Rollouts) *Undo {
	return &Undo{
		store: c.Store, queue: c.Queue, clock: c.Clock, changes: c.Changes, restorer: c.Restorer,
		state: l.State, versions: l.Versions, rollouts: rollouts, warnings: c.Warnings, gate: c.Gate,
	}
}

// Request is a request to undo a change.
type Request struct {
	// Change is the ID of a change. An operator can also name a version as v12, or a rollback from one
	// version to another as v12-v10. Empty means the caller's last change, but only a dry run or the
	// undo of an unfinished change may rely on that.
	Change         string
	Message        string
	Accept         []string
	DryRun         bool
	IdempotencyKey string
}

// An Action is what undoes a change in its present state.
type Action string

// The actions.
const (
	Cancel   Action = "cancel"
	EndTrial Action = "end_trial"
	Revert   Action = "revert"
	Nothing  Action = "nothing"
)

// Result is the outcome of a Request. The embedded result is zero unless the action is Revert.
type Result struct {
	publish.ChangeResult
	Target publish.ChangeView // with its content, as it was before the request
	Action Action
	Detail string
	Cause  string // Detail without its advice, if it has any
}

// explain sets the detail. advice, which may be empty, is a clause that names a command.
func (r *Result) explain(cause, advice string) {
	r.Detail, r.Cause = cause+advice, ""
	if advice != "" {
		r.Cause = cause
	}
}

// A change whose rollout has failed stays on trial until the nodes' last reports are in. Undo checks
// at least every settlePoll whether it has returned to the queue, for up to settleWait.
const (
	settlePoll = 100 * time.Millisecond
	settleWait = rollout.LateReports + 5*time.Second
)

// Undo undoes one change and leaves all others alone. It needs the permissions of the action.
func (s *Undo) Undo(ctx context.Context, p model.Principal, r Request) (Result, error) {
	res, err := s.undo(ctx, p, r)
	if r.Change != "" || res.Target.Change == nil {
		return res, err
	}
	cause, advice := s.skippedRenewals(ctx, p, res.Target.CreatedAt)
	switch {
	case cause == "":
	case res.Detail == "":
		res.explain(cause, advice)
	default:
		res.Cause = cmp.Or(res.Cause, res.Detail) + "; " + cause
		res.Detail += "; " + cause + advice
	}
	return res, err
}

// skippedRenewals describes the newest renewal since a time that p may see, if there is one, and counts
// the others. It ignores errors, because this note must not prevent an undo.
func (s *Undo) skippedRenewals(ctx context.Context, p model.Principal, since time.Time) (cause, advice string) {
	recent, _ := s.queue.List(ctx, change.Filter{Workspace: p.Workspace}, model.Page{Limit: countedChanges})
	skipped := slices.DeleteFunc(recent, func(c *change.Change) bool {
		stands := c.State == change.Queued || (c.HadEffect() && !c.Undone)
		isLaterRenewal := c.Renewal && !c.CreatedAt.Before(since)
		return !isLaterRenewal || !stands || !c.VisibleTo(p)
	})
	if len(skipped) == 0 || s.queue.LoadContent(ctx, skipped[:1]) != nil {
		return "", ""
	}
	cause, advice = change.RenewalStays(skipped[0])
	if len(skipped) > 1 {
		cause += " (like " + plural.Count(len(skipped)-1, "earlier renewal") + ")"
	}
	return cause, advice
}

func (s *Undo) undo(ctx context.Context, p model.Principal, r Request) (res Result, err error) {
	if err := mayUndo(p); err != nil {
		return res, err
	}
	o := publish.ChangeOptions{Message: r.Message, Accept: r.Accept, DryRun: r.DryRun, IdempotencyKey: r.IdempotencyKey}
	// An operator who asks for the earlier content back needs no reminder that it was once rolled back.
	o.AcceptRolledBack = model.RequireOperator(p) == nil
	id, err := s.choose(ctx, p, r)
	if err != nil {
		return res, err
	}
	s.changes.FoldUpdate(ctx, p, id) // an editor can revert an update, but not cancel it
	t, err := s.find(ctx, p, id)
	if err != nil {
		return res, err
	}
	res.Target = t.ChangeView
	guessesLiveChange := r.Change == "" && t.isLive()
	if guessesLiveChange && !r.DryRun && !s.isRetry(ctx, p, o) {
		return res, errUnnamed(p, t)
	}
	// The change can move on at any moment, so each step is followed by a look at its new state.
	for began := time.Now(); !t.State.Final(); {
		res.Action, err = s.withdraw(ctx, p, t, r.DryRun)
		if err != nil || r.DryRun {
			return res, err
		}
		t, err = s.find(ctx, p, id)
		if err != nil {
			return res, err
		}
		if t.State == change.OnTrial && (time.Since(began) > settleWait || !wait.Sleep(ctx, wait.Pace(began, settlePoll))) {
			return res, change.Because(change.CodeState, "the rollout of change %s has not been settled yet, so it may be tried again; repeat the command", id)
		}
	}
	switch {
	case res.Action != "" && !t.isLive():
		if t.Restores() { // its author may only have meant to repeat the command
			id := shortid.Of(t.Reverts)
			res.explain("that was an undo, so change "+id+" stays live", "; to remove it, run gdn undo "+id)
		} else if t.Kind == change.KindApply || t.Kind == change.KindAutomatic {
			res.explain("its edits are still saved", "; correct them, or drop one with gdn discard ZONE PART")
		}
		return res, nil
	case t.isLive() || (t.Undone && s.isRetry(ctx, p, o)):
		if err := s.checkHistory(ctx, p); err != nil {
			return res, err
		}
		t.notUrgent, err = s.whyNotUrgent(ctx, p, t)
		if err != nil {
			return res, err
		}
		if t.notUrgent != "" {
			advice := ""
			if rollback := s.rollbackAdvice(ctx, t); rollback != nil {
				advice = "; " + remedy.Join(rollback...)
			}
			res.explain("this is an ordinary safe change, because "+t.notUrgent, advice)
		}
		res.Action = Revert
		res.ChangeResult, err = s.revert(ctx, p, t, o)
		return res, err
	}
	res.Action = Nothing
	res.Detail = whyNotLive(t)
	if r.Change == "" {
		res.Detail += "; to undo an earlier change, name one from gdn history --zone ZONE"
	}
	return res, nil
}

// mayUndo checks the role that undoing anything needs. An operator needs none.
func mayUndo(p model.Principal) error {
	if model.RequireOperator(p) == nil {
		return nil
	}
	return model.Require(p, model.RoleEditor)
}

// withdraw takes an unfinished change out of the queue or out of its rollout. It is not an error if
// the change has moved on.
func (s *Undo) withdraw(ctx context.Context, p model.Principal, t *target, dryRun bool) (Action, error) {
	action := EndTrial
	if t.State == change.Queued {
		action = Cancel
	}
	if err := publish.MayWithdraw(p, t.Change); err != nil || dryRun {
		return action, err
	}
	var err error
	switch {
	case t.open != nil:
		err = s.rollouts.Undo(ctx, p, t.open, model.Actor(p)+" undid "+t.ID)
	case action == EndTrial:
		err = s.changes.EndRollout(ctx, p, t.ID)
	default:
		_, err = s.changes.Cancel(ctx, p, t.ID)
		if why, refused := errors.AsType[*change.Reason](err); refused && why.Code == change.CodeState {
			err = nil
		}
	}
	return action, err
}

// whyNotLive explains why there is nothing to undo.
func whyNotLive(t *target) string {
	switch {
	case t.Undone:
		return "it has already been undone"
	case t.State == change.Published:
		return "it changed nothing"
	case t.State == change.Cancelled && t.Reason != nil:
		return t.Reason.Message
	case t.Reason != nil:
		return fmt.Sprintf("it ended as %s: %s", t.State, t.Reason.Message)
	}
	return "it never went live"
}

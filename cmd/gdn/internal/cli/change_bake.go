package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

const (
	// bakeWait is how long after a trial with failures a command waits for a rollback.
	bakeWait = 90 * time.Second
	bakePoll = 2 * time.Second
)

// awaitBake keeps the command open if failures rose in the trial of a change that now bakes. A pipeline
// would otherwise stop the old server just before the rollback needs it. The result is nil unless the change
// is undone, because it is live however else the wait ends.
func (w *changeWait) awaitBake(ctx context.Context) error {
	ch := w.change
	left := min(time.Until(ch.UpdatedAt.Add(bakeWait)), bakeWait)
	if !w.deadline.IsZero() {
		left = min(left, time.Until(w.deadline))
	}
	if ch.FailuresRose == "" || ch.Reverts != "" || left <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	if !w.bakes(ctx) {
		return nil
	}
	if !w.a.json {
		w.a.notef("waiting up to %.0f s for a rollback, because %s\n", left.Seconds(), safetext.Terminal(ch.FailuresRose))
	}
	for wait.Sleep(ctx, bakePoll) {
		now, err := w.c.Change(ctx, ch.ID)
		if err != nil || (!now.Undone && reasonOf(now).Code != "partly_undone") {
			continue
		}
		now.FailuresRose = ch.FailuresRose
		w.change = now
		return w.undoneError(ctx)
	}
	return nil
}

// undoneError returns the reason that the change was undone, with the next command.
func (w *changeWait) undoneError(ctx context.Context) error {
	ch := w.change
	e := &changeError{change: ch, code: "change_undone", exit: exitReverted, hint: "gdn status says what is still live"}
	e.message = fmt.Sprintf("change %s was undone", shortid.Of(ch.ID))
	if !ch.Undone { // a bake keeps the change's protections
		e.message += " in part: " + reasonOf(ch).Message + "\n  undone"
	}
	undo := new(client.TimelineUndo)
	page, err := w.c.Timeline(ctx, client.TimelineOptions{Entry: ch.ID})
	if err == nil && len(page.Items) > 0 {
		undo = cmp.Or(page.Items[0].UndoneBy, undo)
	}
	e.message += fmt.Sprintf(" by %s: %s", cmp.Or(undo.Author, "a later change"), cmp.Or(undo.Reason, "gdn history says why"))
	e.hint = cmp.Or(w.retryHint(ctx), e.hint)
	return e
}

// retryHint returns the commands that publish the rolled-back edits of the change again, or "".
func (w *changeWait) retryHint(ctx context.Context) string {
	plan, err := w.c.Plan(ctx, api.PlanOptions{Scope: &client.Scope{Zones: w.change.Zones}})
	if err != nil {
		return ""
	}
	var hints []string
	for _, e := range evidence.Repetitions(plan.Zones) {
		retry := w.a.offer(remedy.TryAgain, remedy.RetryCommand(e.Zone, e.ID))
		hints = append(hints, "the edits of "+e.Zone+" are still saved; "+retry)
	}
	return strings.Join(hints, "\n")
}

// oldOriginNote says for how long a bake can return to an origin that the change has left, or returns "".
func (a *app) oldOriginNote(res liveResult) string {
	var impact *evidence.Impact
	if a.reviewed != nil {
		impact = a.reviewed.Impact
	}
	period := "until the bake ends, by default for 30 minutes"
	bakes := res.method() == client.MethodTrial || res.method() == client.MethodWatched
	if r := res.rollout; r != nil && r.Evidence != nil {
		impact = cmp.Or(impact, r.Evidence.Impact)
		bakes = r.Evidence.Bake != nil
		if bakes {
			minutes := math.Ceil(time.Until(r.Evidence.Bake.Until).Minutes())
			period = "for " + count(max(int(minutes), 1), "minute")
		}
	}
	isUndo := res.change != nil && res.change.Reverts != "" // its bake only reports
	if !bakes || isUndo || !evidence.LeavesOrigin(impact) {
		return ""
	}
	return "keep the old origin running " + period + "; nodes return to it if the new one does worse"
}

func (w *changeWait) bakes(ctx context.Context) bool {
	r, err := w.c.Rollout(ctx, w.change.Rollout)
	if err != nil || r.Evidence == nil { // not every caller may read it
		return w.change.Safe
	}
	return r.Evidence.Bake != nil
}

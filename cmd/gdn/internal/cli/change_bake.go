package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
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
		w.explainUndo(ctx)
		if now.Undone {
			return changeOutcome(now)
		}
		// A bake keeps the change's protections.
		message := fmt.Sprintf("change %s was undone in part: %s", shortid.Of(now.ID), reasonOf(now).Message)
		return &changeError{change: now, code: "change_undone", exit: exitReverted, message: message, hint: "gdn status says what is still live"}
	}
	return nil
}

// explainUndo prints who undid the change and why, if the control plane reports that.
func (w *changeWait) explainUndo(ctx context.Context) {
	page, err := w.c.Timeline(ctx, client.TimelineOptions{Entry: w.change.ID})
	if err != nil || len(page.Items) == 0 || page.Items[0].UndoneBy == nil || w.a.json {
		return
	}
	undo := page.Items[0].UndoneBy
	w.a.notef("undone by %s: %s\n", safetext.Terminal(cmp.Or(undo.Author, "an operator")), safetext.Terminal(cmp.Or(undo.Reason, "no reason was given")))
}

func (w *changeWait) bakes(ctx context.Context) bool {
	r, err := w.c.Rollout(ctx, w.change.Rollout)
	if err != nil || r.Evidence == nil { // not every caller may read it
		return w.change.Safe
	}
	return r.Evidence.Bake != nil
}

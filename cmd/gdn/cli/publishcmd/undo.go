package publishcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// undoFlags are the flags of gdn undo.
type undoFlags struct {
	client.UndoRequest
	wait  bool
	limit waitLimit
}

func (a *Publisher) UndoCommand() *cobra.Command {
	var f undoFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "undo [CHANGE]",
		Short: "Undo one change, and leave the others alone",
		Long: `Undo one change, and leave all other changes alone.

The command cancels a waiting change, ends a trial, or reverts a published change in the live and the
saved zones. It prints the change and the edits, and waits until the nodes serve the result. A revert
is a change too, and can be undone in turn.

Without CHANGE, it selects your last change, looking past the renewals of uploaded certificates. If
that is unfinished, it stops it. If it is live, it prints its edits. A terminal then asks, and a script
fails with the command that undoes it.

The undo of a change from the last 24 hours usually reaches every working node at once, without a trial.
That of an older change, an undo or a rollback is an ordinary safe change.

CHANGE is printed after each publication, and gdn history --zone ZONE lists it. It is the ID of a
change, or a unique prefix. An operator can also name a version as v12, or a rollback from v12 to v10
as v12-v10.

Nodes first replay recent traffic against a revert, and request / from the origins that it restores.
Each harmful effect needs --accept, or your answer on a terminal. If a later change has edited the same
field, rule or record, the error names it, and offers to undo the rest.

If there is nothing to undo, the command says why and exits with 0. Otherwise its exit codes are those
of gdn change wait for the revert. Without --timeout or --json, it waits only two seconds for nodes
that did not respond to the replay either, and then counts them.`,
		Example: `  gdn undo
  gdn undo 3f9a2c1b-77d0 --dry-run
  gdn undo v12 -m "the new rules block the shop"`,
		Args: func(cmd *cobra.Command, given []string) error {
			// An unset shell variable must not select the last change.
			if len(given) == 1 && given[0] == "" {
				return cmdutil.Usagef(cmd, "CHANGE is empty; omit it to undo your last change")
			}
			return cmdutil.Args(0, 1)(cmd, given)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				f.Change = args[0]
			}
			c, err := a.Client()
			if err != nil {
				return a.adviseHold(err)
			}
			return a.repair(cmd.Context(), c, func() error { return a.undo(cmd.Context(), c, f) })
		},
	})
	flags := cmd.Flags()
	flags.StringVarP(&f.Message, "message", "m", "", "`TEXT` to record in the history as the reason")
	AcceptFlag(cmd, &f.Accept, AcceptHelp)
	flags.BoolVar(&f.DryRun, "dry-run", false, "print the change and the plan without undoing anything")
	flags.BoolVar(&f.wait, "wait", true, "wait until the nodes serve the result")
	f.limit.add(cmd)
	a.VerboseFlag(cmd)
	return cmd
}

// undo prints what a request would undo, and then undoes exactly that change.
func (a *Publisher) undo(ctx context.Context, c *client.Client, f undoFlags) error {
	preview, partial, err := a.previewUndo(ctx, c, f)
	if err != nil {
		return explainUndo(err)
	}
	unnamed := f.Change == "" && preview.Action == client.UndoRevert
	if !a.JSON {
		shown := f
		shown.DryRun = f.DryRun || partial != nil || unnamed // the question needs the whole plan
		if err := a.printUndoPlan(ctx, c, preview, shown); err != nil {
			return err
		}
	}
	if f.DryRun || preview.Action == client.UndoNothing {
		return a.printNotUndone(preview)
	}
	if f.Change == "" {
		// The caller's last change can be another one by the time that a hint's command is run.
		f.Change = preview.Target.ID
		a.ImpliedArgs = []string{shortid.Of(f.Change)}
	}
	needed := neededConsent(cmp.Or(preview.Plan, new(client.Plan)), false)
	if partial != nil {
		needed = append(partial.Effects[:1:1], needed...)
	}
	switch {
	case unnamed:
		f.Accept, err = a.confirmTarget(ctx, preview, needed, f.Accept)
	case partial != nil:
		f.Accept, err = a.ConsentInstead(ctx, partial, needed, f.Accept)
	default:
		f.Accept, err = a.consentTo(ctx, "undo", needed, f.Accept)
	}
	if err != nil {
		return err
	}
	w := a.NewChangeWait(c, f.limit)
	var result *client.UndoResult
	err = w.submit(ctx, f.wait, func() (err error) {
		result, err = c.Undo(ctx, f.UndoRequest)
		return err
	})
	if err != nil {
		return explainUndo(err)
	}
	// The change may have moved on since the dry run, so only the result's action counts.
	switch result.Action {
	case client.UndoRevert:
		// A caller who sets a timeout or reads the state wants the full wait.
		isUrgent := result.Detail == ""
		if isUrgent && f.limit == 0 && !a.JSON && preview.Plan != nil && preview.Plan.Impact != nil {
			w.responsive = preview.Plan.Impact.Nodes
		}
		return w.conclude(ctx, f.wait, &result.Change, result)
	case client.UndoNothing:
		return a.printNotUndone(result)
	}
	err = a.printWithdrawn(result)
	if err != nil || result.Action == client.UndoCancel || !f.wait {
		return err
	}
	return a.waitForLive(ctx, c, cmp.Or(time.Duration(f.limit), nodesTimeout))
}

// previewUndo returns the dry run of an undo. If only a part of the change can be undone, it returns the
// dry run of that, and the conflict. The conflict's first effect names the edits that stay.
func (a *Publisher) previewUndo(ctx context.Context, c *client.Client, f undoFlags) (_ *client.UndoResult, partial *client.Error, _ error) {
	dryRun := f.UndoRequest
	dryRun.DryRun = true
	preview, err := c.Undo(ctx, dryRun)
	conflict := cmdutil.RefusalOf(err)
	offersPart := len(conflict.Effects) > 0 && conflict.Effects[0].Kind == evidence.KindPartial
	if !offersPart || f.DryRun {
		return preview, nil, err
	}
	if a.Interactive() { // a script gets this as the error
		a.Notef("note: %s\n", cmp.Or(conflict.Cause, conflict.Detail))
	}
	dryRun.Accept = append(slices.Clip(f.Accept), conflict.Effects[0].Accept)
	preview, err = c.Undo(ctx, dryRun)
	return preview, conflict, err
}

// confirmTarget is consentTo for the revert of a change that the user has not named. The control plane
// refuses that, so the command sends the ID only after a person has agreed to the printed edits.
func (a *Publisher) confirmTarget(ctx context.Context, preview *client.UndoResult, needed []client.ImpactEffect, accepted []string) ([]string, error) {
	if a.JSON { // nothing has shown the edits yet
		if err := a.PrintJSON(preview); err != nil {
			return nil, err
		}
	}
	refusal := &client.Error{
		Status: http.StatusConflict, Code: change.CodeTarget,
		Detail: fmt.Sprintf("An undo must name a change that is live, and your last one is %s; nothing was changed.", shortid.Of(preview.Target.ID)),
	}
	if len(unaccepted(needed, accepted)) > 0 { // one question, or one command, covers both
		return a.ConsentInstead(ctx, refusal, needed, accepted)
	}
	if a.Prompter(ctx)("\nUndo this change?") {
		return accepted, nil
	}
	return nil, cmdutil.Hint(refusal, "%s", a.Repeat(remedy.UndoThis, nil, nil))
}

// printUndoPlan prints the change that a dry run has selected, and what undoes it.
func (a *Publisher) printUndoPlan(ctx context.Context, c *client.Client, preview *client.UndoResult, f undoFlags) error {
	ch := preview.Target
	defer a.noteWrites(ch)
	if reverts := preview.Action == client.UndoRevert && !f.DryRun; reverts && a.goesAheadBriefly(preview.Plan, f.Accept) {
		a.Printf("undoing %s\n", changeHeading(ch))
		if preview.Detail != "" {
			a.Notef("note: %s\n", preview.Detail)
		}
		return a.previewChange(preview.Plan, f.Accept, false)
	}
	a.Printf("%s\n", changeHeading(ch))
	if withdraws := preview.Action == client.UndoCancel || preview.Action == client.UndoEndTrial; withdraws && a.IsBrief() {
		a.printEditsOf(ctx, c, ch)
	} else {
		for _, line := range a.itemsOf(ctx, c, ch) {
			a.Printf("  %s\n", line)
		}
	}
	if preview.Detail != "" && preview.Action != client.UndoNothing { // printNotUndone has it
		a.Notef("note: %s\n", preview.Detail)
	}
	switch preview.Action {
	case client.UndoCancel:
		a.Printf("\nIt is still queued, so undoing it cancels it.\n")
	case client.UndoEndTrial:
		a.Printf("\nIt is still in its rollout, so undoing it returns the nodes to the live version.\n")
	case client.UndoRevert:
		a.Printf("\nPlan to undo it:\n")
		return a.previewChange(preview.Plan, f.Accept, f.DryRun)
	}
	return nil
}

// changeHeading identifies a change by its ID, author, age and message.
func changeHeading(ch *client.Change) string {
	text := fmt.Sprintf("change %s by %s", shortid.Of(ch.ID), ch.Author)
	if !ch.CreatedAt.IsZero() { // the time of another operator's rollback is unknown
		text += fmt.Sprintf(", %s ago", Roughly(time.Since(ch.CreatedAt)))
	}
	if ch.Message != "" {
		text += ": " + ch.Message
	}
	return text
}

// Roughly formats a duration in its largest unit.
func Roughly(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return cmdutil.Count(int(d/day), "day")
	case d >= 2*time.Hour:
		return cmdutil.Count(int(d/time.Hour), "hour")
	case d >= 2*time.Minute:
		return cmdutil.Count(int(d/time.Minute), "minute")
	}
	return cmdutil.Count(max(int(d/time.Second), 1), "second")
}

// printNotUndone prints the outcome of a dry run, or of an undo that had nothing to do.
func (a *Publisher) printNotUndone(result *client.UndoResult) error {
	switch {
	case a.JSON:
		return a.PrintJSON(result)
	case result.Action == client.UndoNothing:
		a.Printf("\nNothing to undo: %s.\n", result.Detail)
	default:
		a.Notef("dry run: nothing was changed\n")
	}
	return nil
}

// printWithdrawn prints the outcome of an undo that needed no new change.
func (a *Publisher) printWithdrawn(result *client.UndoResult) error {
	if a.JSON {
		return a.PrintJSON(result)
	}
	done := "cancelled"
	if result.Action == client.UndoEndTrial {
		done = "ended the rollout of"
	}
	a.Printf("✓ %s change %s\n", done, shortid.Of(result.Target.ID))
	if result.Detail != "" {
		a.Printf("  %s\n", result.Detail)
	}
	a.Printf("  to make the change after all, publish it again\n")
	return nil
}

// waitForLive waits until the nodes serve the live version. The end of a trial activates it again.
func (a *Publisher) waitForLive(ctx context.Context, c *client.Client, timeout time.Duration) error {
	status, err := c.Config(ctx)
	if err != nil {
		return fmt.Errorf("the rollout has ended, but reading the live version failed: %w", err)
	}
	if status.Live == nil {
		return errors.New("the rollout has ended, but the control plane reports no live version")
	}
	return a.waitForNodes(ctx, c, published{status.Live.Version, status.Live.Generation}, nil, timeout)
}

// explainUndo replaces the hints that are written for other commands.
func explainUndo(err error) error {
	switch e := cmdutil.RefusalOf(err); {
	case e.Code == "not_found" && !e.NothingHere():
		return cmdutil.Hint(err, "gdn history --zone ZONE lists the changes of a zone")
	case e.Code == "disruptive":
		return cmdutil.Hint(err, "replay cannot judge this undo; an operator can use gdn rollback --accept-disruption")
	}
	return explainChange(err)
}

// printHowToUndo says how to undo what this command has published, if it has published anything.
func (a *Publisher) printHowToUndo() {
	if a.undoID != "" && !a.JSON {
		a.Printf("  to undo it: gdn undo %s\n", shortid.Of(a.undoID))
	}
}

// undoIDOfApply returns what gdn undo takes to undo an apply, or "" if it changed no zone. A version
// can contain the changes of other authors too, so the apply's own change is preferred.
func undoIDOfApply(result *client.ApplyResult) string {
	switch {
	case result.Plan == nil || len(result.Plan.Zones) == 0:
		return ""
	case result.Change != nil:
		return result.Change.ID
	}
	return fmt.Sprintf("v%d", result.Version)
}

// undoIDOfRollback is like undoIDOfApply for a rollback.
func undoIDOfRollback(result *client.RollbackResult) string {
	switch {
	case result.Plan == nil || len(result.Plan.Zones) == 0:
		return ""
	case result.Change != nil:
		return result.Change.ID
	}
	return fmt.Sprintf("v%d-v%d", result.Plan.LiveVersion, result.Version)
}

package publishcmd

import (
	"fmt"
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

// changeError reports that a wait ended before the nodes served a change.
type changeError struct {
	change              *client.Change
	message, hint, code string
	exit                int
}

func (e *changeError) Error() string { return e.message }

// changeOutcome returns a *changeError if ch has ended unsuccessfully. Its codes are those of a
// rollout's outcome where there was one, so programs need not know who else was in the rollout.
func changeOutcome(ch *client.Change) error {
	why := reasonOf(ch)
	e := &changeError{change: ch, code: why.Code, exit: cmdutil.ExitError, hint: refusalHint(why.Code)}
	what := "was refused"
	switch {
	case ch.Undone:
		what, why.Message = "was undone", "a later rollback or revert has removed it"
		e.code, e.exit, e.hint = "change_undone", cmdutil.ExitReverted, ""
	case ch.State == client.ChangeReverted:
		what, e.code, e.exit = "was reverted", "rollout_reverted", cmdutil.ExitReverted
	case ch.State != client.ChangeFailed && ch.State != client.ChangeCancelled:
		return nil
	case endedWithRollout(ch):
		what, e.code, e.exit = "was aborted", "rollout_aborted", cmdutil.ExitAborted
	case ch.State == client.ChangeCancelled:
		what, e.exit = "was cancelled", cmdutil.ExitAborted
	}
	e.message = fmt.Sprintf("change %s %s: %s", shortid.Of(ch.ID), what, why.Message)
	for _, p := range why.Errors {
		if why.Code != "problems" { // whose message lists them
			e.message += "\n  " + p.String()
		}
	}
	return e
}

// endedWithRollout reports whether a rollout's failure ended ch, as opposed to a check at its turn.
func endedWithRollout(ch *client.Change) bool {
	code := reasonOf(ch).Code
	return ch.Version != 0 && (code == "harmful" || code == "nodes_failed" || code == "cancelled")
}

// changeUnfinished returns the error for a wait that timed out.
func changeUnfinished(ch *client.Change, after time.Duration) error {
	e := &changeError{change: ch, code: "rollout_unfinished", exit: cmdutil.ExitOpen, hint: stillWaitingHint(ch)}
	e.message = fmt.Sprintf("after %s, change %s is still %s", cmdutil.Waited(after), shortid.Of(ch.ID), changeState(ch))
	switch ch.State {
	case client.ChangeQueued:
		e.code = "change_queued"
	case client.ChangePublished:
		e.code, e.exit = "nodes_behind", cmdutil.ExitError
		e.message = fmt.Sprintf("change %s is published in v%d, but after %s it has reached only %d of %s",
			shortid.Of(ch.ID), ch.Version, cmdutil.Waited(after), ch.Serving, cmdutil.Count(ch.Nodes, "node"))
	}
	return e
}

// stillWaitingHint says what becomes of a change that the command no longer follows.
func stillWaitingHint(ch *client.Change) string {
	switch ch.State {
	case client.ChangeQueued:
		return fmt.Sprintf("the change stays queued; run gdn change wait %s to follow it, or gdn undo %[1]s to cancel it", shortid.Of(ch.ID))
	case client.ChangePublished:
		return fmt.Sprintf("run gdn change wait %s to follow it; an operator can see each node with gdn node list", shortid.Of(ch.ID))
	}
	return fmt.Sprintf("its rollout continues; run gdn change wait %s to follow it, or gdn undo %[1]s to end it", shortid.Of(ch.ID))
}

// codeSafeOnly refuses an option with which an admin would bypass the safe path.
const codeSafeOnly = "safe_only"

// refusalHint returns the advice for a code that only the queue uses, or for missing consent.
func refusalHint(code string) string {
	switch code {
	case "disruptive":
		return "review the listed effects, then run the command again with --accept-disruption"
	case codeSafeOnly:
		return "omit that flag and accept single effects with --accept=ID, or ask an operator to publish"
	case "rolled_back":
		return "gdn plan shows what was rolled back; only an operator or a token with the action republish can publish it again"
	case "draft_conflict":
		return "gdn plan -v shows the saved edit and its editor; run the command again once it is dropped or published"
	case "zone_is_draft":
		return "gdn plan -v shows the draft; once its editors have finished it and published it with gdn apply, repeat the command"
	case "publishing_frozen":
		return "gdn apply --safe waits until publishing resumes; an operator can pass --override REASON to publish now"
	case "queue_full", "change_rate", "zone_busy", "workspace_failing":
		return "try again later, or let an apply or change wait with --wait; gdn change list --open shows the waiting changes"
	}
	return ""
}

// explainChange replaces the hints that are written for gdn apply.
func explainChange(err error) error {
	switch e := cmdutil.RefusalOf(err); {
	case e.Code == "disruptive", e.Code == codeSafeOnly:
		return cmdutil.Hint(err, "%s", refusalHint(e.Code))
	case e.Code == "rolled_back":
		return cmdutil.Hint(err, "gdn history --zone ZONE shows what was undone; only an operator or a token with the action republish can publish it again")
	case e.Code == "conflict", e.Code == "change_state":
		return cmdutil.Hint(err, "gdn change list shows the recent changes, and gdn status the unpublished zones")
	case e.Status == http.StatusForbidden:
		return cmdutil.Hint(err, "gdn token show prints what this token may do")
	}
	return err
}

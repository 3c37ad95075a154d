package bridgecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/admin"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const (
	bridgePoll = 250 * time.Millisecond
	// bridgeOutage is how long a wait tolerates a member that does not respond.
	bridgeOutage = time.Minute
	// bridgeSlowVote is how long a wait lasts before it names the members that have not voted.
	bridgeSlowVote = 5 * time.Second
	// bridgeFindings limits the wait for what a member finds after it has applied a change.
	bridgeFindings = 10 * time.Second
	// bridgeRevertNotes covers a few of a member's polls.
	bridgeRevertNotes = 3 * time.Second
)

const bridgeExitHelp = `

Exit codes with --wait:

  0  the member runs the document, and any trial was confirmed
  1  it was refused or superseded, or the outcome is unknown
  3  its rollout was aborted
  4  its trial was reverted
  5  it is still waiting or on trial at --timeout`

func bridgeWaitFlags(cmd *cobra.Command, waiting *bool, timeout *time.Duration) {
	cmd.Flags().BoolVar(waiting, "wait", false, "wait until the change is applied, aborted or reverted")
	cmd.Flags().Var(cmdutil.DurationFlag(timeout, 0), "timeout", "time limit for --wait; 0 means none")
}

// savedOptions holds the flags that affect reportSaved.
type savedOptions struct {
	wait, forReplacement, undo bool
	timeout                    time.Duration
}

// reportSaved prints the outcome of a saved document, after waiting for the final one if o requests that.
func (a *Commands) reportSaved(ctx context.Context, c *admin.Client, out host.Outcome, o savedOptions) error {
	var refused error
	if o.wait {
		a.Notef("waiting for the outcome of version %d\n", int64(out.Version))
		refused = a.awaitBridge(ctx, c, &out, o.timeout)
	} else if out.Refused() && !o.forReplacement {
		refused = fmt.Errorf("version %d was saved, but will not be applied", out.Version)
	}
	switch {
	case a.JSON:
		return cmp.Or(a.PrintJSON(out), refused)
	case out.Repeated && refused == nil:
		a.Printf("version %d is the result of that undo: %s\n", int64(out.Version), out.Verb)
	case !o.wait && out.Reason != "":
		a.Printf("saved version %d: %s: %s\n", int64(out.Version), out.Verb, out.Reason)
	case !o.wait:
		a.Printf("saved version %d: %s\n", int64(out.Version), out.Verb)
	case refused == nil:
		a.Printf("applied version %d\n", int64(out.Version))
	}
	if found := out.Findings; found != nil && refused == nil {
		a.printBridgeFindings(*found)
		if len(found.Problems) > 0 && !o.undo {
			a.Notef("hint: to take the change back, run gdn bridge undo\n")
		}
	}
	return refused
}

// rolloutRemarks returns what a waiting operator should know of the saved document's rollout.
func rolloutRemarks(s host.Status, saved *host.Outcome, elapsed time.Duration) []string {
	r := s.Rollout
	if r == nil || r.Version != saved.Version {
		return nil
	}
	voting := r.State == barrier.Proposed || r.State == barrier.Staging
	if voting && len(s.WaitingFor) > 0 && elapsed >= bridgeSlowVote {
		return []string{"waits for " + strings.Join(s.WaitingFor, ", ") + "; " + cmp.Or(s.Advice, "gdn bridge abort ends the rollout")}
	}
	pending := r.ConfirmPending || s.Findings.Pending
	if r.State == barrier.Reverted {
		pending = r.Reason == "" // a member reads the last notes together with the reason
	}
	if pending {
		return nil // the notes grow until the end of the trial
	}
	var notes []string
	for _, note := range s.Notes {
		notes = append(notes, "note: "+note)
	}
	return notes
}

// awaitBridge polls a member until the saved document's outcome is final, and updates saved.
func (a *Commands) awaitBridge(ctx context.Context, c *admin.Client, saved *host.Outcome, limit time.Duration) error {
	began, answered := time.Now(), time.Now()
	deadline := began.Add(cmp.Or(limit, math.MaxInt64))
	printed := map[string]bool{}
	remark := func(s host.Status) {
		for _, text := range rolloutRemarks(s, saved, time.Since(began)) {
			if !printed[text] {
				printed[text] = true
				a.Notef("%s\n", text)
			}
		}
	}
	for {
		call, cancel := context.WithTimeout(ctx, bridgeOutage/6)
		s, err := c.Status(call)
		cancel()
		expired := !time.Now().Before(deadline)
		if err == nil {
			answered = time.Now()
			remark(s)
			final, err := bridgeOutcome(s, saved)
			if err != nil {
				awaitRevertNotes(ctx, c, s, remark)
				return a.offerBridgeConsent(err, s, saved.Version)
			}
			if final {
				awaitFindings(ctx, c, s, saved, deadline, remark)
				return nil
			}
		}
		switch {
		case err != nil && (expired || time.Since(answered) >= bridgeOutage):
			return cmdutil.Hint(fmt.Errorf("version %d was saved, but its outcome is unknown: %w", saved.Version, err),
				"run gdn bridge status on another member")
		case expired:
			message := fmt.Sprintf("after %s, version %d is still waiting or on trial", cmdutil.Waited(time.Since(began)), saved.Version)
			return cmdutil.Hint(&cmdutil.WaitError{Message: message, Code: "rollout_unfinished", Exit: cmdutil.ExitOpen}, "gdn bridge status shows its progress")
		case !wait.Sleep(ctx, bridgePoll):
			return ctx.Err()
		}
	}
}

// awaitRevertNotes waits briefly for the notes of a reverted trial, which count the other members' dead letters.
func awaitRevertNotes(ctx context.Context, c *admin.Client, s host.Status, remark func(host.Status)) {
	limited, cancel := context.WithTimeout(ctx, bridgeRevertNotes)
	defer cancel()
	for s.Rollout != nil && s.Rollout.State == barrier.Reverted && s.Rollout.Reason == "" {
		if !wait.Sleep(limited, bridgePoll) {
			return
		}
		next, err := c.Status(limited)
		if err != nil {
			return
		}
		s = next
		remark(s)
	}
}

// offerBridgeConsent gives a put that findings have stopped the command that accepts them. The stopped
// document was saved, so that command must replace its version instead of the file's.
func (a *Commands) offerBridgeConsent(err error, s host.Status, version uint64) error {
	stopped, ok := errors.AsType[*cmdutil.WaitError](err)
	acceptable := len(s.Acceptable) > 0 && s.Source.Version == version
	if !ok || !acceptable || a.Command.Name() != "put" {
		return err
	}
	flags := []string{"--if-match", fmt.Sprintf(`"%d"`, version)}
	return a.hintAccept(stopped, s.Acceptable, flags, []string{"if-match", "create"})
}

// hintAccept adds to err the present command with consent to ids, and with flags in place of those in without.
func (a *Commands) hintAccept(err error, ids, flags, without []string) error {
	for _, id := range ids {
		flags = append(flags, "--accept="+id)
	}
	condition := remedy.AcceptAll
	if len(ids) == 1 {
		condition = remedy.AcceptOne
	}
	return cmdutil.Hint(err, "%s", condition.Run(a.CommandWith(flags, without)))
}

// awaitFindings follows a member that has applied the saved document while it still watches the change. s is
// its latest status. Nothing that happens now alters the exit code.
func awaitFindings(ctx context.Context, c *admin.Client, s host.Status, saved *host.Outcome, deadline time.Time, remark func(host.Status)) {
	if saved.Change == nil || saved.Change.Class == document.NoChange || saved.Dropped {
		return // the member's findings concern an earlier change
	}
	limited, cancel := context.WithTimeout(ctx, min(time.Until(deadline), bridgeFindings))
	defer cancel()
	for s.Findings.Pending && wait.Sleep(limited, bridgePoll) {
		next, err := c.Status(limited)
		if err != nil || next.Digest != saved.Digest {
			break
		}
		s = next
		remark(s)
	}
	saved.Findings = &s.Findings
}

// bridgeOutcome reports whether s shows the final outcome of a saved document, and returns an error
// unless that is success.
func bridgeOutcome(s host.Status, saved *host.Outcome) (final bool, err error) {
	r, source := s.Rollout, host.Outcome{Verb: s.Source.Verb, Reason: s.Source.Reason}
	switch {
	case s.Ready && s.Digest == saved.Digest && (r == nil || string(r.Confirmed.Digest) == string(saved.Digest)):
		saved.Verb, saved.Reason = "in step", ""
		return true, nil
	case s.Source.Version > saved.Version && (s.Version > saved.Version || r == nil || r.Version != saved.Version):
		return true, fmt.Errorf("version %d was superseded by version %d", saved.Version, s.Source.Version)
	case s.Source.Version > saved.Version: // the member no longer reports on the saved document
		if r.State != barrier.Aborted && r.State != barrier.Reverted {
			return false, nil
		}
		source = host.Outcome{Verb: "refused", Reason: "see the members' logs"}
	case saved.Repeated && r != nil && r.Version == saved.Version && r.Reason != "": // another member's source may hold it
		source = host.Outcome{Verb: "refused", Reason: r.Reason}
	case s.Source.Version == saved.Version && source.Verb == "behind": // a later rollout has overtaken it
	case s.Source.Version < saved.Version || !source.Refused():
		return false, nil
	case s.Digest == saved.Digest: // an undo is applied; the member only refuses to make its sessions durable
		return false, nil
	}
	saved.Verb, saved.Reason = source.Verb, source.Reason
	cause, advice := remedy.Cut(source.Reason)
	e := &cmdutil.WaitError{Exit: cmdutil.ExitError, Message: fmt.Sprintf("version %d was saved, but is not applied: %s", saved.Version, cause)}
	var state barrier.State
	switch {
	case r != nil && r.Version == saved.Version:
		state = r.State
	case s.Source.Version == saved.Version: // the member's view is of an earlier or a later rollout
		state = s.Source.Failed
	}
	switch {
	case state == barrier.Aborted:
		e.Code, e.Exit = "rollout_aborted", cmdutil.ExitAborted
	case state == barrier.Reverted:
		e.Code, e.Exit = "rollout_reverted", cmdutil.ExitReverted
	case state == "":
	case r.State != barrier.Confirmed && (r.State != barrier.Committed || r.ConfirmPending):
		return false, nil // the member's view of the rollout is a moment behind
	}
	if advice != "" {
		return true, cmdutil.Hint(e, "%s", advice)
	}
	return true, e
}

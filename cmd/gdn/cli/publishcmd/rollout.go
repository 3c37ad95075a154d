package publishcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

func (a *Publisher) RolloutCommand() *cobra.Command {
	return cmdutil.Group("rollout", "Manage coordinated rollouts (requires an operator token)",
		a.rolloutStatusCommand(), a.rolloutHistoryCommand(), a.rolloutWaitCommand(),
		a.rolloutEndCommand("abort", "Cancel a rollout before it commits, leaving every node unchanged", (*client.Client).AbortRollout),
		a.rolloutEndCommand("revert", "Undo a trial, returning every node to the live version", (*client.Client).RevertRollout))
}

// unknownRollout adds a hint if err means that no rollout has the requested ID.
func unknownRollout(err error) error {
	var problem *client.Error
	if errors.As(err, &problem) && problem.Status == http.StatusNotFound && problem.Code != "no_rollout" && !problem.NothingHere() {
		return cmdutil.Hint(err, "gdn rollout history lists rollouts with their ids")
	}
	return err
}

// oneRollout validates an optional rollout ID argument.
func oneRollout(cmd *cobra.Command, given []string) error {
	if len(given) == 1 && given[0] == "" {
		return cmdutil.Usagef(cmd, "the rollout ID is empty; omit it to select the newest rollout")
	}
	return cmdutil.Args(0, 1)(cmd, given)
}

func (a *Publisher) rolloutStatusCommand() *cobra.Command {
	var watch bool
	cmd := a.JSONFlag(&cobra.Command{
		Use:     "status [ID]",
		Aliases: []string{"show"},
		Short:   "Show a rollout and each node's progress (default: the newest)",
		Long: `Show a rollout and each node's progress. ID defaults to the newest rollout. gdn rollout show is an alias.

  BUILT      whether the node has built the change and is ready to serve it, or why it failed
  SERVES     whether the node has acknowledged serving the change
  CONVERGED  the result of the node's health checks during the trial

With --watch, the command follows the rollout until it finishes and uses the exit codes of
gdn rollout wait. It shows a live table on a terminal and otherwise prints one line per change.
With --json, each line is a JSON object.`,
		Args: oneRollout,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			id, err := cmdutil.RolloutID(cmd.Context(), c, args)
			if err != nil {
				return err
			}
			if watch {
				r, err := a.follow(cmd.Context(), c, id, 0, a.watchView())
				if err != nil {
					return unknownRollout(err)
				}
				return outcome(r)
			}
			r, err := c.Rollout(cmd.Context(), id)
			if err != nil {
				return unknownRollout(err)
			}
			if a.JSON {
				return a.PrintJSON(r)
			}
			a.printRollout(r)
			return nil
		},
	})
	cmd.Flags().BoolVar(&watch, "watch", false, "follow the rollout until it finishes")
	return cmd
}

func (a *Publisher) rolloutWaitCommand() *cobra.Command {
	var timeout time.Duration
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "wait [ID]",
		Short: "Wait for a rollout to finish (default: the newest)",
		Long: `Wait for a rollout to finish. ID defaults to the newest rollout.

Exit codes:

  0  committed, and confirmed if it had a trial
  1  the outcome could not be determined
  3  aborted
  4  reverted
  5  still in progress when --timeout expired`,
		Args: oneRollout,
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout < 0 {
				return cmdutil.Usagef(cmd, "--timeout %s: want a non-negative duration, such as 5m", timeout)
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			id, err := cmdutil.RolloutID(cmd.Context(), c, args)
			if err != nil {
				return err
			}
			r, err := a.follow(cmd.Context(), c, id, timeout, a.progressView())
			if r != nil && a.JSON {
				if err := a.PrintJSON(r); err != nil {
					return err
				}
			}
			if err != nil {
				return unknownRollout(err)
			}
			if err := outcome(r); err != nil {
				return err
			}
			if !a.JSON {
				a.printWentLive(r)
				if len(trialOf(r).Rises) > 0 && r.Kind != "rollback" {
					a.Printf("  to undo it: gdn undo v%d\n", r.Version)
				}
			}
			return nil
		},
	})
	cmd.Flags().Var(cmdutil.DurationFlag(&timeout, 0), "timeout", "how long to wait; 0 uses the rollout's deadline and confirm window")
	return cmd
}

func (a *Publisher) rolloutEndCommand(verb, short string, end func(*client.Client, context.Context, string, string) (*client.Rollout, error)) *cobra.Command {
	var message string
	cmd := a.JSONFlag(&cobra.Command{
		Use:   verb + " [ID]",
		Short: short,
		Args:  oneRollout,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			id, err := cmdutil.RolloutID(cmd.Context(), c, args)
			if err != nil {
				return err
			}
			before, err := c.Rollout(cmd.Context(), id)
			if err != nil {
				return unknownRollout(err)
			}
			r, err := end(c, cmd.Context(), before.ID, message)
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(r)
			}
			if !before.Open {
				a.Printf("rollout %s of v%d was already %s at %s, by %s: %s\n",
					shortid.Of(r.ID), r.Version, r.State, cmdutil.Moment(r.DecidedAt), safetext.Terminal(r.DecidedBy), safetext.Terminal(r.Reason))
				return nil
			}
			a.Printf("%s rollout %s of v%d\n", r.State, shortid.Of(r.ID), r.Version)
			return nil
		},
	})
	cmd.Flags().StringVarP(&message, "message", "m", "", "`TEXT` to record in the rollout history as the reason")
	return cmd
}

func (a *Publisher) rolloutHistoryCommand() *cobra.Command {
	var limit int
	cmd := a.JSONFlag(&cobra.Command{
		Use:     "history",
		Aliases: []string{"list"},
		Short:   "List rollouts, newest first (alias: list)",
		Args:    cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 0 {
				return cmdutil.Usagef(cmd, "--limit %d: use a positive number, or 0 for no limit", limit)
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			all, err := cmdutil.Collect(cmd.Context(), limit, c.Rollouts)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"GENERATION", "STATE", "VERSION", "ID", "KIND", "PROPOSED", "TOOK", "NODES", "TRIAL", "BY", "MESSAGE", "REASON"}}
			for _, r := range all {
				took, trial := "", ""
				if !r.Open && !r.DecidedAt.IsZero() {
					took = r.DecidedAt.Sub(r.ProposedAt).Round(time.Millisecond).String()
				}
				if r.ConfirmWindow > 0 {
					trial = r.ConfirmWindow.String()
				}
				t.Row(strconv.FormatUint(r.Generation, 10), stateWord(&r), fmt.Sprintf("v%d", r.Version), shortid.Of(r.ID), r.Kind, cmdutil.Moment(r.ProposedAt), took,
					strconv.Itoa(r.EpochSize), trial, r.ProposedBy, r.Message, describe.RolloutReason(&r))
			}
			return a.PrintTable(t, all)
		},
	})
	cmd.Flags().IntVar(&limit, "limit", 20, "list at most `N` rollouts, or 0 for all")
	return cmd
}

// printProposed prints a summary of a newly started rollout.
func (a *Publisher) printProposed(r *client.Rollout, waits bool) {
	trial := ""
	if r.ConfirmWindow > 0 {
		trial = fmt.Sprintf(", then up to %s to pass health checks", r.ConfirmWindow)
	}
	a.Printf("\n✓ proposed v%d to %s — not live yet\n  rollout %s, generation %d: nodes have %s to vote%s\n",
		r.Version, cmdutil.Count(r.EpochSize, "node"), shortid.Of(r.ID), r.Generation, r.Deadline.Sub(r.ProposedAt).Round(time.Millisecond), trial)
	if !waits {
		a.Printf("  gdn rollout status --watch shows its progress\n")
		a.printHowToUndo()
	}
}

// waitForRollout waits for a rollout to finish and for its members to serve it. With --json it
// calls answer to print the result with the rollout's last known state.
func (a *Publisher) waitForRollout(ctx context.Context, c *client.Client, proposed *client.Rollout, how publishFlags, answer func(*client.Rollout) error) error {
	r, err := a.follow(ctx, c, proposed.ID, how.rollout, a.introduce(proposed))
	if r == nil {
		r = proposed
	}
	if a.JSON {
		err = errors.Join(answer(r), err)
	}
	if err != nil {
		return err
	}
	if err := outcome(r); err != nil {
		return err
	}
	if a.IsBrief() || a.isBriefTrial(r) {
		return a.waitAndConclude(ctx, c, liveResult{version: r.Version, rollout: r}, r.Generation, how.timeout)
	}
	if !a.JSON {
		a.printOutcome(r)
	}
	return a.waitForNodes(ctx, c, published{r.Version, r.Generation}, r, how.timeout)
}

package publishcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

func (a *Publisher) ReviewCommand() *cobra.Command {
	return cmdutil.Group("review", "Ask for and give a second person's review", a.reviewRequestCommand(), a.reviewListCommand(),
		a.reviewApproveCommand(), a.reviewRejectCommand(), a.reviewRequireCommand(), a.reviewExemptCommand())
}

func (a *Publisher) reviewRequestCommand() *cobra.Command {
	var in client.NewReview
	cmd := a.JSONFlag(a.APICommand("request ZONE", "Ask a colleague to publish your saved edits of a zone, and print the URL to share", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			r, err := c.RequestReview(ctx, args[0], in)
			if err != nil {
				return err
			}
			r.URL = describe.PasskeyURL(a.BrowserURL(r.URL))
			if a.JSON {
				return a.PrintJSON(r)
			}
			a.Printf("%s\n", cmp.Or(r.URL, r.ID))
			a.Notef("This asks to %s.\n", r.Summary)
			a.warnIfUnreviewable(ctx, c)
			if r.Warning != "" {
				a.Notef("warning: the request cannot be published yet: %s\n", r.Warning)
				return nil
			}
			a.Notef("Send it to a colleague. A further edit of the same items voids it.\n  %s\n", remedy.ApproveReview.Run(approvalOf(*r)))
			return nil
		}))
	cmd.Flags().StringVarP(&in.Message, "message", "m", "", "`TEXT` that tells the reviewer the reason")
	return cmd
}

// approvalOf returns the command that publishes the edits of a request.
func approvalOf(r client.Review) string {
	return remedy.Line("review", "approve", shortid.Of(r.ID))
}

// maxStatusReviews limits the requests that a status lists.
const maxStatusReviews = 10

// PrintWaitingReviews prints the requests of a status, each with its next step.
func (a *Publisher) PrintWaitingReviews(all []client.Review) {
	a.Printf("\n")
	for _, r := range all[:min(len(all), maxStatusReviews)] {
		a.Printf("review %s: %s\n", shortid.Of(r.ID), describe.WaitingReview(r))
		switch {
		case r.State == client.ReviewRejected:
			a.Printf("  the edits are still saved; their editor can take them back, or run gdn review request %s\n", r.Zone)
		case r.State == client.ReviewApproved:
			a.Printf("  %s can now repeat it\n", r.RequestedBy)
		case r.Warning != "":
			a.Printf("  it cannot be published yet: %s\n", r.Warning)
		case r.Kind == client.ReviewOfPlan:
			a.Printf("  %s\n", a.Offer(remedy.ApproveReview, approvalOf(r)))
		case r.Undoes != "":
			a.Printf("  a second person checks it with gdn undo %s --dry-run, and runs gdn review approve %s\n", shortid.Of(r.Undoes), shortid.Of(r.ID))
		default:
			a.Printf("  a second person runs gdn review approve %s\n", shortid.Of(r.ID))
		}
	}
	if more := len(all) - maxStatusReviews; more > 0 {
		a.Printf("%s; see gdn review list\n", cmdutil.Count(more, "more request"))
	}
}

func (a *Publisher) reviewListCommand() *cobra.Command {
	var limit int
	cmd := a.JSONFlag(a.APICommand("list", "List the requests for a second person, newest first", 0,
		func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := cmdutil.Collect(ctx, limit, c.Reviews)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"ID", "CREATED", "STATE", "BY", "DECIDED BY", "REQUEST"}}
			for _, r := range all {
				summary := r.Summary
				if note := cmp.Or(r.Reason, r.Message); note != "" {
					summary += " (" + note + ")"
				}
				t.Row(shortid.Of(r.ID), cmdutil.Moment(r.CreatedAt), r.State, r.RequestedBy, r.DecidedBy, summary)
			}
			return a.PrintTable(t, all)
		}))
	cmd.Flags().IntVar(&limit, "limit", 20, "list at most `N` requests, or all if it is 0")
	return cmd
}

// reviewID returns the ID of the request that starts with prefix.
func reviewID(ctx context.Context, c *client.Client, prefix string) (string, error) {
	return cmdutil.CompleteID("review request", prefix, func() ([]client.Review, error) { return cmdutil.Collect(ctx, 0, c.Reviews) },
		func(r client.Review) string { return r.ID })
}

func (a *Publisher) reviewApproveCommand() *cobra.Command {
	var f ApplyFlags
	cmd := a.APICommand("approve ID", "Publish a colleague's edits, or agree to their undo, update key, DNSSEC step or end of review", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			id, err := reviewID(ctx, c, args[0])
			if err != nil {
				return err
			}
			r, err := c.Review(ctx, id)
			if err != nil {
				return err
			}
			if r.Kind == client.ReviewOfPlan && r.State == client.ReviewOpen {
				return a.publishRequest(ctx, c, r, f)
			}
			if f.dryRun {
				return a.Confirm(nil, "the request to %s is %s", r.Summary, r.State)
			}
			r, err = c.ApproveReview(ctx, id)
			if err != nil {
				return err
			}
			if r.State == client.ReviewApproved {
				return a.Confirm(nil, "approved; %s can now repeat the request to %s", r.RequestedBy, r.Summary)
			}
			return a.Confirm(nil, "approved and carried out the request to %s", r.Summary)
		})
	cmd.Long = cmd.Short + `.

For edits, this is gdn apply --safe for exactly those of the request, and has its exit codes. Read them
first with --dry-run.`
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the request's plan without approving it")
	AcceptFlag(cmd, &f.accept, AcceptHelp)
	a.VerboseFlag(cmd)
	return cmd
}

// publishRequest publishes the edits of an open request.
func (a *Publisher) publishRequest(ctx context.Context, c *client.Client, r *client.Review, f ApplyFlags) error {
	f.Scope = &client.Scope{Zones: []string{r.Zone}}
	f.ExpectedContentHash, f.Message = r.PlanHash, r.Message
	f.How.timeout = nodesTimeout
	f.takeSafePath()
	return a.apply(ctx, c.RequireAdmission(), f)
}

// RecentReviews returns the first page of requests. It only adds to a message, so it ignores errors.
func RecentReviews(ctx context.Context, c *client.Client) []client.Review {
	page, err := c.Reviews(ctx, client.PageOptions{})
	if err != nil {
		return nil
	}
	return page.Items
}

// noteVoided names the requests that were open in before, and are void now.
func (a *Publisher) noteVoided(ctx context.Context, c *client.Client, before []client.Review) {
	for _, r := range RecentReviews(ctx, c) {
		wasOpen := slices.ContainsFunc(before, func(old client.Review) bool { return old.ID == r.ID && old.State == client.ReviewOpen })
		if wasOpen && r.State == "void" {
			a.Notef("note: request %s by %s is now void: %s\n", shortid.Of(r.ID), r.RequestedBy, cmp.Or(r.Reason, "it has the same edit"))
		}
	}
}

func (a *Publisher) reviewRejectCommand() *cobra.Command {
	var in client.PlanRejection
	cmd := a.APICommand("reject ID", "Reject a request, or withdraw your own", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			id, err := reviewID(ctx, c, args[0])
			if err != nil {
				return err
			}
			before := RecentReviews(ctx, c)
			defer a.noteVoided(ctx, c, before)
			if len(in.Drop) == 0 {
				_, err := c.RejectReview(ctx, id, client.ReviewRejection{Reason: in.Reason})
				return a.Confirm(err, "rejected request %s", shortid.Of(id))
			}
			r, err := c.Review(ctx, id)
			if err != nil {
				return err
			}
			if r.Kind != client.ReviewOfPlan {
				return cmdutil.Hint(errors.New("this request has no edits to drop"), "omit --drop")
			}
			in.PlanHash = r.PlanHash
			_, err = c.RejectPlan(ctx, r.Zone, in)
			return a.Confirm(err, "rejected request %s, and dropped %s of %s", shortid.Of(id), cmdutil.Count(len(in.Drop), "edit"), r.Zone)
		})
	cmd.Example = `  gdn review reject 3f9c2a71 -m "www stays where it is" --drop "records www.example.com A"`
	cmd.Flags().StringVarP(&in.Reason, "message", "m", "", "`REASON` to show to the author")
	cmd.Flags().StringArrayVar(&in.Drop, "drop", nil, "return the object with this `KIND_AND_NAME` to its live value (repeatable; default: all edits stay saved)")
	return cmd
}

// parseSwitch parses the value of a setting.
func parseSwitch(cmd *cobra.Command, text string) (bool, error) {
	if text != "on" && text != "off" {
		return false, cmdutil.Usagef(cmd, "the setting must be on or off, got %q", text)
	}
	return text == "on", nil
}

func (a *Publisher) reviewRequireCommand() (cmd *cobra.Command) {
	var workspace string
	cmd = a.JSONFlag(a.APICommand("require [on|off]", "Show or set whether the workspace requires a second person", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			me, err := c.Whoami(ctx)
			if err != nil {
				return err
			}
			if workspace = cmp.Or(workspace, me.WorkspaceName); workspace == "" {
				return cmdutil.Usagef(cmd, "the token has no workspace; pass --workspace")
			}
			if len(args) == 1 {
				on, err := parseSwitch(cmd, args[0])
				if err != nil {
					return err
				}
				if _, err := c.RequireReview(ctx, workspace, on); err != nil {
					return err
				}
			}
			return a.showReviewPolicy(ctx, c, workspace)
		}))
	cmd.Args = cmdutil.Args(0, 1)
	cmd.Long = cmd.Short + `. It is off by default.

While it is on, a change needs a publisher who edited no part of it. One admin can turn it on.
Turning it off takes a second admin, or an operator.`
	cmd.Flags().StringVar(&workspace, "workspace", "", "`WORKSPACE` other than the token's (operators)")
	return cmd
}

const addReviewer = "add one with gdn member set EMAIL admin and gdn member invite EMAIL; gdn workspace admin-publish must be on"

// warnIfUnreviewable warns the author of a request if no member qualifies to review it.
func (a *Publisher) warnIfUnreviewable(ctx context.Context, c *client.Client) {
	me, err := c.Whoami(ctx)
	if err != nil || !me.RequireReview {
		return
	}
	policy, err := c.ReviewPolicy(ctx, me.WorkspaceName)
	if err == nil && slices.Contains(policy.Unreviewable, me.Email) {
		a.Notef("warning: %s; %s\n", describe.Unreviewable([]string{me.Email}), addReviewer)
	}
}

func (a *Publisher) showReviewPolicy(ctx context.Context, c *client.Client, workspace string) error {
	policy, err := c.ReviewPolicy(ctx, workspace)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(policy)
	}
	setting := "off"
	if policy.Required {
		setting = "on"
	}
	a.Printf("require_review: %s\n", setting)
	for _, t := range policy.ExemptTokens {
		a.Printf("exempt: token %s of %s (%s)\n", t.Name, t.Email, t.ID)
	}
	if len(policy.Unreviewable) > 0 {
		a.Notef("warning: %s; %s\n", describe.Unreviewable(policy.Unreviewable), addReviewer)
	}
	return nil
}

func (a *Publisher) reviewExemptCommand() (cmd *cobra.Command) {
	cmd = a.APICommand("exempt TOKEN_ID {on|off}", "Let a pipeline's token publish its own edits without review (operators)", 2,
		func(ctx context.Context, c *client.Client, args []string) error {
			on, err := parseSwitch(cmd, args[1])
			if err != nil {
				return err
			}
			if err := c.ExemptFromReview(ctx, args[0], on); err != nil || !on {
				return a.Confirm(err, "token %s needs a second person", args[0])
			}
			return a.Confirm(nil, "token %s publishes its own edits without a second person", args[0])
		})
	return cmd
}

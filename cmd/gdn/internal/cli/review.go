package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

func (a *app) reviewCommand() *cobra.Command {
	return group("review", "Ask for and give a second person's review", a.reviewRequestCommand(), a.reviewListCommand(),
		a.reviewApproveCommand(), a.reviewRejectCommand(), a.reviewRequireCommand(), a.reviewExemptCommand())
}

func (a *app) reviewRequestCommand() *cobra.Command {
	var in client.NewReview
	cmd := a.jsonFlag(a.apiCommand("request ZONE", "Ask a colleague to publish your saved edits of a zone, and print the URL to share", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			r, err := c.RequestReview(ctx, args[0], in)
			if err != nil {
				return err
			}
			r.URL = describe.PasskeyURL(a.browserURL(r.URL))
			if a.json {
				return a.printJSON(r)
			}
			a.printf("%s\n", cmp.Or(r.URL, r.ID))
			a.notef("This asks to %s.\n", r.Summary)
			a.warnIfUnreviewable(ctx, c)
			if r.Warning != "" {
				a.notef("warning: the request cannot be published yet: %s\n", r.Warning)
				return nil
			}
			a.notef("Send it to a colleague. A further edit of the same items voids it.\n  %s\n", approvalOf(*r))
			return nil
		}))
	cmd.Flags().StringVarP(&in.Message, "message", "m", "", "`TEXT` that tells the reviewer the reason")
	return cmd
}

// approvalOf returns the advice that publishes the edits of a request.
func approvalOf(r client.Review) string {
	return remedy.ApproveReview.Run(remedy.Line("review", "approve", shortid.Of(r.ID)))
}

// maxStatusReviews limits the requests that a status lists.
const maxStatusReviews = 10

// printWaitingReviews prints the requests of a status, each with its next step.
func (a *app) printWaitingReviews(all []client.Review) {
	a.printf("\n")
	for _, r := range all[:min(len(all), maxStatusReviews)] {
		a.printf("review %s: %s\n", shortid.Of(r.ID), describe.WaitingReview(r))
		switch {
		case r.State == client.ReviewRejected:
			a.printf("  the edits are still saved; their editor can take them back, or run gdn review request %s\n", r.Zone)
		case r.State == client.ReviewApproved:
			a.printf("  %s can now repeat it\n", r.RequestedBy)
		case r.Warning != "":
			a.printf("  it cannot be published yet: %s\n", r.Warning)
		case r.Kind == client.ReviewOfPlan:
			a.printf("  %s\n", remedy.WithFlags(approvalOf(r), a.targetFlags()))
		case r.Undoes != "":
			a.printf("  a second person checks it with gdn undo %s --dry-run, and runs gdn review approve %s\n", shortid.Of(r.Undoes), shortid.Of(r.ID))
		default:
			a.printf("  a second person runs gdn review approve %s\n", shortid.Of(r.ID))
		}
	}
	if more := len(all) - maxStatusReviews; more > 0 {
		a.printf("%s; see gdn review list\n", count(more, "more request"))
	}
}

func (a *app) reviewListCommand() *cobra.Command {
	var limit int
	cmd := a.jsonFlag(a.apiCommand("list", "List the requests for a second person, newest first", 0,
		func(ctx context.Context, c *api.Client, _ []string) error {
			all, err := collect(ctx, limit, c.Reviews)
			if err != nil {
				return err
			}
			t := &table{head: []string{"ID", "CREATED", "STATE", "BY", "DECIDED BY", "REQUEST"}}
			for _, r := range all {
				summary := r.Summary
				if note := cmp.Or(r.Reason, r.Message); note != "" {
					summary += " (" + note + ")"
				}
				t.row(shortid.Of(r.ID), moment(r.CreatedAt), r.State, r.RequestedBy, r.DecidedBy, summary)
			}
			return a.printTable(t, all)
		}))
	cmd.Flags().IntVar(&limit, "limit", 20, "list at most `N` requests, or all if it is 0")
	return cmd
}

// reviewID returns the ID of the request that starts with prefix.
func reviewID(ctx context.Context, c *api.Client, prefix string) (string, error) {
	return completeID("review request", prefix, func() ([]client.Review, error) { return collect(ctx, 0, c.Reviews) },
		func(r client.Review) string { return r.ID })
}

func (a *app) reviewApproveCommand() *cobra.Command {
	var f applyFlags
	cmd := a.apiCommand("approve ID", "Publish a colleague's edits, or agree to their undo, update key, DNSSEC step or end of review", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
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
				return a.confirm(nil, "the request to %s is %s", r.Summary, r.State)
			}
			r, err = c.ApproveReview(ctx, id)
			if err != nil {
				return err
			}
			if r.State == client.ReviewApproved {
				return a.confirm(nil, "approved; %s can now repeat the request to %s", r.RequestedBy, r.Summary)
			}
			return a.confirm(nil, "approved and carried out the request to %s", r.Summary)
		})
	cmd.Long = cmd.Short + `.

For edits, this is gdn apply --safe for exactly those of the request, and has its exit codes. Read them
first with --dry-run.`
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the request's plan without approving it")
	acceptFlag(cmd, &f.accept, acceptHelp)
	a.verboseFlag(cmd)
	return cmd
}

// publishRequest publishes the edits of an open request.
func (a *app) publishRequest(ctx context.Context, c *api.Client, r *client.Review, f applyFlags) error {
	f.Scope = &api.Scope{Zones: []string{r.Zone}}
	f.ExpectedContentHash, f.Message = r.PlanHash, r.Message
	f.how.timeout = nodesTimeout
	f.takeSafePath()
	return a.apply(ctx, c, f)
}

// recentReviews returns the first page of requests. It only adds to a message, so it ignores errors.
func recentReviews(ctx context.Context, c *api.Client) []client.Review {
	page, err := c.Reviews(ctx, api.PageOptions{})
	if err != nil {
		return nil
	}
	return page.Items
}

// noteVoided names the requests that were open in before, and are void now.
func (a *app) noteVoided(ctx context.Context, c *api.Client, before []client.Review) {
	for _, r := range recentReviews(ctx, c) {
		wasOpen := slices.ContainsFunc(before, func(old client.Review) bool { return old.ID == r.ID && old.State == client.ReviewOpen })
		if wasOpen && r.State == "void" {
			a.notef("note: request %s by %s is now void: %s\n", shortid.Of(r.ID), r.RequestedBy, cmp.Or(r.Reason, "it has the same edit"))
		}
	}
}

func (a *app) reviewRejectCommand() *cobra.Command {
	var in client.PlanRejection
	cmd := a.apiCommand("reject ID", "Reject a request, or withdraw your own", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			id, err := reviewID(ctx, c, args[0])
			if err != nil {
				return err
			}
			before := recentReviews(ctx, c)
			defer a.noteVoided(ctx, c, before)
			if len(in.Drop) == 0 {
				_, err := c.RejectReview(ctx, id, client.ReviewRejection{Reason: in.Reason})
				return a.confirm(err, "rejected request %s", shortid.Of(id))
			}
			r, err := c.Review(ctx, id)
			if err != nil {
				return err
			}
			if r.Kind != client.ReviewOfPlan {
				return hint(errors.New("this request has no edits to drop"), "omit --drop")
			}
			in.PlanHash = r.PlanHash
			_, err = c.RejectPlan(ctx, r.Zone, in)
			return a.confirm(err, "rejected request %s, and dropped %s of %s", shortid.Of(id), count(len(in.Drop), "edit"), r.Zone)
		})
	cmd.Example = `  gdn review reject 3f9c2a71 -m "www stays where it is" --drop "records www.example.com A"`
	cmd.Flags().StringVarP(&in.Reason, "message", "m", "", "`REASON` to show to the author")
	cmd.Flags().StringArrayVar(&in.Drop, "drop", nil, "return the object with this `KIND_AND_NAME` to its live value (repeatable; default: all edits stay saved)")
	return cmd
}

// parseSwitch parses the value of a setting.
func parseSwitch(cmd *cobra.Command, text string) (bool, error) {
	if text != "on" && text != "off" {
		return false, usagef(cmd, "the setting must be on or off, got %q", text)
	}
	return text == "on", nil
}

func (a *app) reviewRequireCommand() (cmd *cobra.Command) {
	var workspace string
	cmd = a.jsonFlag(a.apiCommand("require [on|off]", "Show or set whether the workspace requires a second person", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			me, err := c.Whoami(ctx)
			if err != nil {
				return err
			}
			if workspace = cmp.Or(workspace, me.WorkspaceName); workspace == "" {
				return usagef(cmd, "the token has no workspace; pass --workspace")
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
	cmd.Args = args(0, 1)
	cmd.Long = cmd.Short + `. It is off by default.

While it is on, a change needs a publisher who edited no part of it. One admin can turn it on.
Turning it off takes a second admin, or an operator.`
	cmd.Flags().StringVar(&workspace, "workspace", "", "`WORKSPACE` other than the token's (operators)")
	return cmd
}

const addReviewer = "add one with gdn member set EMAIL admin and gdn member invite EMAIL; gdn workspace admin-publish must be on"

// warnIfUnreviewable warns the author of a request if no member qualifies to review it.
func (a *app) warnIfUnreviewable(ctx context.Context, c *api.Client) {
	me, err := c.Whoami(ctx)
	if err != nil || !me.RequireReview {
		return
	}
	policy, err := c.ReviewPolicy(ctx, me.WorkspaceName)
	if err == nil && slices.Contains(policy.Unreviewable, me.Email) {
		a.notef("warning: %s; %s\n", describe.Unreviewable([]string{me.Email}), addReviewer)
	}
}

func (a *app) showReviewPolicy(ctx context.Context, c *api.Client, workspace string) error {
	policy, err := c.ReviewPolicy(ctx, workspace)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(policy)
	}
	setting := "off"
	if policy.Required {
		setting = "on"
	}
	a.printf("require_review: %s\n", setting)
	for _, t := range policy.ExemptTokens {
		a.printf("exempt: token %s of %s (%s)\n", t.Name, t.Email, t.ID)
	}
	if len(policy.Unreviewable) > 0 {
		a.notef("warning: %s; %s\n", describe.Unreviewable(policy.Unreviewable), addReviewer)
	}
	return nil
}

func (a *app) reviewExemptCommand() (cmd *cobra.Command) {
	cmd = a.apiCommand("exempt TOKEN_ID {on|off}", "Let a pipeline's token publish its own edits without review (operators)", 2,
		func(ctx context.Context, c *api.Client, args []string) error {
			on, err := parseSwitch(cmd, args[1])
			if err != nil {
				return err
			}
			if err := c.ExemptFromReview(ctx, args[0], on); err != nil || !on {
				return a.confirm(err, "token %s needs a second person", args[0])
			}
			return a.confirm(nil, "token %s publishes its own edits without a second person", args[0])
		})
	return cmd
}

package publishcmd

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// ApplyFlags are the flags of gdn apply.
type ApplyFlags struct {
	client.ApplyRequest
	How    publishFlags
	accept []string
	dryRun bool
	// shownBefore is the short form of --expect, or empty.
	shownBefore string
	// waitGiven means that the command line has --wait, which may be false.
	waitGiven bool
}

// choosesMethod reports whether a flag says how to publish. --override alone only passes a freeze.
func (f *ApplyFlags) choosesMethod() bool {
	setsRollout := f.Rollout != nil && *f.Rollout != client.RolloutOptions{Override: f.Rollout.Override}
	return setsRollout || f.AcceptDisruption || len(f.accept) > 0
}

// takeSafePath makes the apply a safe one, which waits by default.
func (f *ApplyFlags) takeSafePath() {
	f.Safe, f.How.wait = true, f.How.wait || !f.waitGiven
	f.Queue = f.How.wait
}

func (a *Publisher) ApplyCommand() *cobra.Command {
	var f ApplyFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "apply",
		Short: "Publish saved changes as one signed snapshot",
		Long: `Publish saved changes as one signed snapshot.

The command prints the plan and has the nodes replay recent traffic against it. Then it publishes
exactly that plan. If one of its zones changes in between, nothing is published.

With --safe, the command refuses each harmful effect that --accept does not name, and prints the
command that accepts them. It publishes directly if replay can judge the change, and otherwise with a
staged trial and a bake. Then it waits until the nodes serve the change. gdn undo takes it back.
It prints one line for each edited site or record, what was checked, and the result; -v adds the details.

On a terminal, --safe is the default unless an advanced flag chooses another method, and the command
asks once about all effects. In a script, an apply without such a flag takes the safe path if replay
cannot judge the change, unless you pass --safe=false. For a workspace's admin whom an operator lets
publish, every apply is safe and selects only the zones of that workspace.

With --zone or --workspace, all other zones stay as they are published. The command names the
colleagues whose edits it publishes. A scoped token that may edit needs consent to those, or --expect.

A problem in a selected zone fails the apply. With --hold-broken, valid zones are published and each
invalid zone keeps its published content, or is omitted if it has none. The plan lists every held
zone and the reason.

With --dry-run, the command prints the plan without publishing. It fails if a zone or a flag is
invalid, or if a rollout is in progress and the apply would not wait for it. A plan that can interrupt
traffic is reported, but does not fail the dry run.

Advanced use:

With --expect, the command publishes only the plan whose plan_hash an earlier gdn plan --json printed,
or only the edits of the review request with that hash. That is consent to colleagues' edits.

Where review is required, rejected edits are left out. So are the zones of such a workspace that is not
your own, unless you pass --zone or --expect.

An apply that is not safe refuses a plan with lines marked !, unless --accept-disruption is given. It
waits with --wait, or if it takes the safe path. The cluster's rollout settings are the minimum for a
safe apply.

Without --safe or --wait, an apply fails while a rollout is in progress or publishing is frozen. With
either, it joins the queue. It stays there after a timeout, until gdn undo cancels it.

A wait fails if a node rejects the version or the timeout expires. A coordinated rollout waits for
its members. A direct apply waits for the nodes that are present, and names the absent ones.` + rolloutHelp,
		Example: `  gdn apply --safe -m "move the shop"
  gdn apply --safe --zone example.com
  gdn apply --safe --accept=3f9a2c1b`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if f.Rollout, err = f.How.Options(cmd); err != nil {
				return err
			}
			f.Queue, f.waitGiven = f.How.wait, cmd.Flags().Changed("wait")
			safeByDefault := a.Interactive() && !cmd.Flags().Changed("safe") && !f.choosesMethod()
			if f.Safe || safeByDefault || len(f.accept) > 0 {
				f.takeSafePath()
			}
			f.NoTrial = cmd.Flags().Changed("safe") && !f.Safe
			a.detailed = !f.Safe
			c, err := a.Client()
			if err != nil {
				return err
			}
			return a.apply(cmd.Context(), c, f)
		},
	})
	flags := cmd.Flags()
	flags.StringVarP(&f.Message, "message", "m", "", "`TEXT` to record in the history as the reason for this change")
	flags.BoolVar(&f.Safe, "safe", false, "check the change against real traffic, pick the rollout method, and wait (default on a terminal)")
	AcceptFlag(cmd, &f.accept, AcceptHelp+", and implies --safe")
	flags.BoolVar(&f.AcceptDisruption, "accept-disruption", false, "publish changes that can interrupt traffic; a trial can still stop for harm")
	flags.BoolVar(&f.AcceptRolledBack, "accept-rolled-back", false, acceptRolledBackHelp)
	flags.BoolVar(&f.HoldBroken, "hold-broken", false, "publish valid zones and keep the published content of invalid ones")
	flags.BoolVar(&f.Reseal, "reseal", false, "publish with the current signing key even if nothing changed")
	flags.BoolVar(&f.dryRun, "dry-run", false, "print and validate the plan without publishing")
	flags.Func("expect", "fail unless the plan has this `HASH`: plan_hash or content_hash from gdn plan --json, or as a hint prints it", f.setExpected)
	cmdutil.PublishScopeFlags(cmd, &f.Scope)
	f.How.Add(cmd)
	a.VerboseFlag(cmd)
	cmdutil.MarkAdvanced(cmd, "accept-disruption", "accept-rolled-back", "reseal", "expect")
	return cmd
}

// apply prints the plan and publishes it. With --json it prints only the result, or only the plan
// if it stops before publishing.
func (a *Publisher) apply(ctx context.Context, c *client.Client, f ApplyFlags) (err error) {
	options := client.PlanOptions{HoldBroken: f.HoldBroken, Scope: f.Scope, Verbose: a.IsBrief() && !f.dryRun, ForApply: true, Expect: f.ExpectedContentHash}
	plan, skipped, err := replayedPlan(ctx, c, options)
	safeOnly := err == nil && plan.SafeOnly
	if safeOnly {
		f.takeSafePath()
	}
	var checked *client.ApplyResult // result of the dry run
	var refusal error               // error from the dry run
	if f.dryRun || safeOnly && f.AcceptDisruption || f.Rollout != nil && (f.Safe || hasProblems(err)) {
		// A dry run reports invalid zones and invalid rollout options together.
		trial := f.ApplyRequest
		trial.DryRun = true
		checked, refusal = c.Apply(ctx, trial)
		if hasProblems(refusal) || cmdutil.RefusalOf(refusal).Code == codeSafeOnly {
			return refusal
		}
	}
	if err != nil {
		return a.referToReview(ctx, c, f.Scope, err)
	}
	// A reviewer has named the plan already. They reject edits, and do not discard them.
	if f.ExpectedContentHash == "" {
		a.shownPlan = []string{describe.ExpectFlag(plan)}
		defer func() { a.offerAlternatives(ctx, c, plan, err) }()
	}
	if err := f.checkExpected(ctx, c, plan); err != nil {
		return a.applyError(err)
	}
	// While a node is ahead, consent would not help. The control plane explains what does.
	disruptive := plan.Disruptive && plan.Ahead == nil
	if disruptive && f.Rollout != nil && f.Rollout.AcceptImpact && len(harmOf(plan)) > 0 {
		unmarked, err := c.Plan(ctx, options) // --accept-impact covers the marks that replay has added
		if err != nil {
			return err
		}
		disruptive = unmarked.Disruptive
	}
	if err := a.printApplyPlan(ctx, c, plan, disruptive, &f); err != nil {
		return err
	}
	if skipped != "" && plan.Live != nil && len(plan.Zones) > 0 && !a.JSON {
		a.Notef("warning: the plan was not replayed: %s; try the change yourself once it is live\n", skipped)
	}
	a.warnOfUnprovedNames(plan)
	a.noteColleagues(plan)
	if f.dryRun {
		refusal = cmp.Or(refusal, a.checkShown(plan, &f))
		if a.JSON {
			return errors.Join(a.PrintJSON(plan), refusal)
		}
		a.printEndedChanges(checked)
		return refusal
	}
	if err := a.consent(ctx, c, plan, disruptive, &f); err != nil {
		if a.JSON {
			return cmp.Or(a.PrintJSON(plan), err)
		}
		return err
	}
	if err := a.confirmColleagues(ctx, plan, f); err != nil {
		return err
	}
	if len(f.accept) > 0 {
		f.Accept = &f.accept
	}
	if f.ExpectedContentHash == "" {
		f.ExpectedContentHash, f.Unreviewed = plan.PlanHash, true
	}
	f.Async = !f.Safe // Publish shows the progress of a trial
	return a.Publish(ctx, c, f, plan)
}

// printApplyPlan prints the plan of an apply, briefly if it can. disruptive is as for consent.
func (a *Publisher) printApplyPlan(ctx context.Context, c *client.Client, plan *client.Plan, disruptive bool, f *ApplyFlags) error {
	a.inDoubt = leavesDoubt(plan)
	if a.JSON {
		return nil
	}
	if !f.Safe {
		a.reviewed = plan
		return a.printPlan(plan, f.dryRun && disruptive && !f.AcceptDisruption)
	}
	a.reviewed = withoutCheckedMarks(plan)
	if !a.IsBrief() || f.dryRun || !canSummarise(plan) {
		return a.printPlan(a.reviewed, false)
	}
	a.printBriefPlan(ctx, c, a.reviewed)
	a.printMissingEffects(plan, f.accept)
	return nil
}

// printMissingEffects prints the harm that still needs consent. A terminal shows it with the questions instead.
func (a *Publisher) printMissingEffects(plan *client.Plan, accepted []string) {
	if missing := unaccepted(harmOf(plan), accepted); len(missing) > 0 && !a.Interactive() {
		a.Write(a.PaintPlan(impactHeading(plan.Impact) + effectLines(missing)))
	}
}

// warnOfUnprovedNames follows the plan, in which one line about each such zone is easy to miss.
func (a *Publisher) warnOfUnprovedNames(plan *client.Plan) {
	for _, z := range plan.Zones {
		if z.Unverified {
			a.Notef("warning: publishing gives the name %s to workspace %s without a proof; to leave it out, select zones with --zone\n",
				z.Name.String(), z.Workspace)
		}
	}
}

// checkExpected returns an error unless the hash of --expect, if any, identifies the plan.
func (f *ApplyFlags) checkExpected(ctx context.Context, c *client.Client, plan *client.Plan) error {
	switch f.ExpectedContentHash {
	case "", plan.PlanHash, plan.ContentHash:
		return nil
	}
	// Only the control plane can recognise a hash from before a dynamic update.
	trial := f.ApplyRequest
	trial.DryRun = true
	checked, err := c.Apply(ctx, trial)
	switch {
	case err == nil && checked.Reason == "dry_run": // an apply without changes ignores the hash
		return nil
	case err != nil && cmdutil.RefusalOf(err).Code != "plan_changed":
		return err
	}
	return &client.Error{
		Status: http.StatusConflict, Code: "plan_changed", Plan: plan,
		Detail: "The plan has hash " + plan.PlanHash + ", not the expected one; nothing was published." +
			endOfRequest(ctx, c, f.ExpectedContentHash),
	}
}

// Publish sends the apply request, prints the result and waits for the nodes if f asks for that.
// plan is what the user was shown, or nil.
func (a *Publisher) Publish(ctx context.Context, c *client.Client, f ApplyFlags, plan *client.Plan) error {
	w := a.NewChangeWait(c, waitLimit(f.How.rollout))
	var result *client.ApplyResult
	err := w.submit(ctx, f.How.wait, func() (err error) {
		result, err = c.Apply(ctx, f.ApplyRequest)
		return err
	})
	if blocking := cmdutil.RefusalOf(err).Rollout; blocking != nil && blocking.Open && !f.How.wait && !f.LiveOnly {
		return cmdutil.Hint(err, "pass --wait to wait for your turn, or run %s", endVerb(blocking, ""))
	}
	if err != nil {
		return a.applyError(err)
	}
	a.undoID = undoIDOfApply(result)
	a.scoped = f.Scope != nil
	a.printEndedChanges(result)
	if gotTrial := !f.Safe && result.Change != nil && result.Change.Safe; gotTrial {
		f.How.wait = f.How.wait || !f.waitGiven
		if !a.JSON {
			a.Notef("note: replay cannot judge this change, so it takes the safe path; --safe=false avoids that\n")
		}
	}
	if plan != nil && result.Plan != nil {
		result.Plan.Impact = plan.Impact
	}
	if result.Change != nil && f.How.wait {
		return w.followApply(ctx, result, f.How)
	}
	if result.Rollout != nil && f.How.wait {
		return a.waitForRollout(ctx, c, result.Rollout, f.How, func(r *client.Rollout) error {
			result.Rollout = r
			if wentLive(r) {
				result.Applied, result.Reason = true, ""
			}
			return a.PrintJSON(result)
		})
	}
	if a.IsBrief() && result.Applied {
		res := liveResult{version: result.Version, change: result.Change, ofRequest: model.Given(result.Result, nil)}
		if f.How.wait {
			return a.waitAndConclude(ctx, c, res, result.Generation, f.How.timeout)
		}
		a.printLive(res, uncounted)
		return nil
	}
	if a.JSON {
		if err := a.PrintJSON(result); err != nil {
			return err
		}
	} else if result.Reason == "queued" {
		return a.finishChange(ctx, c, result.Change, result, nil)
	} else if result.Rollout != nil {
		a.printProposed(result.Rollout, false)
	} else if result.Applied {
		a.printApplied(result)
	} else if plan != nil && plan.Changes > 0 {
		a.printUnchanged(result)
	}
	if result.Reason == "no_changes" && f.How.wait {
		a.noteRevocableIn(ctx, c, cmp.Or(f.Scope, new(client.Scope)).Zones)
	}
	if f.How.wait && result.Applied {
		return a.waitForNodes(ctx, c, published{result.Version, result.Generation}, nil, f.How.timeout)
	}
	return nil
}

// printEndedChanges prints the older waiting changes that an apply ends. Only the plan of its result
// lists them. result may be nil.
func (a *Publisher) printEndedChanges(result *client.ApplyResult) {
	if a.JSON || result == nil || result.Plan == nil {
		return
	}
	for _, w := range result.Plan.Warnings {
		if w.Code == "ends_change" {
			a.Printf("warning: %s\n", w.String())
		}
	}
}

func (a *Publisher) printAppliedVersion(result *client.ApplyResult) {
	if a.scoped && result.Plan != nil && len(result.Plan.Zones) < result.Zones {
		a.Printf("\n✓ applied v%d — %d of %d zone(s)\n", result.Version, len(result.Plan.Zones), result.Zones)
		return
	}
	a.Printf("\n✓ applied v%d — %d zone(s)\n", result.Version, result.Zones)
}

func (a *Publisher) printApplied(result *client.ApplyResult) {
	a.printAppliedVersion(result)
	if ch := result.Change; ch != nil && methodText(ch) != "" {
		a.Printf("  %s\n", methodText(ch))
	} else {
		a.Printf("  edge nodes pick it up on their next poll\n")
	}
	a.printHowToUndo()
}

func (a *Publisher) printUnchanged(result *client.ApplyResult) {
	a.Printf("Nothing was published: version %d already has this content.\n", result.Version)
}

// hasProblems reports whether err is a validation failure (422).
func hasProblems(err error) bool {
	var problem *client.Error
	return errors.As(err, &problem) && problem.Status == http.StatusUnprocessableEntity
}

// applyError prints the plan attached to a 409 response, if any, and returns err.
func (a *Publisher) applyError(err error) error {
	var problem *client.Error
	if !errors.As(err, &problem) || problem.Status != http.StatusConflict || problem.Plan == nil || a.JSON {
		return err
	}
	if problem.Code == "disruptive" && beyondReplay(problem.Plan) { // the plan has been printed
		refused := *problem
		refused.Detail = "The plan can interrupt traffic; nothing was published."
		return cmdutil.Hint(&refused, "%s", a.disruptiveHint(problem.Plan, nil))
	}
	if a.IsBrief() && problem.Code != "plan_changed" { // the plan is the one that has been printed
		return err
	}
	a.Printf("\nUpdated plan:\n")
	return errors.Join(err, a.printPlan(problem.Plan, problem.Plan.Disruptive))
}

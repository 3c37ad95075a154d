package publishcmd

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// replayedPlan returns the plan with its impact. If the control plane cannot replay it for this
// token, it returns the plan alone and the reason.
func replayedPlan(ctx context.Context, c *client.Client, o client.PlanOptions) (plan *client.Plan, skipped string, err error) {
	plan, err = c.PlanImpact(ctx, o)
	switch e := cmdutil.RefusalOf(err); {
	case e.Status == http.StatusNotFound, e.Status == http.StatusForbidden:
		skipped = "the control plane does not offer it to this token"
	case e.Status >= http.StatusInternalServerError:
		skipped = e.Error()
	case len(e.Errors) == 1 && e.Errors[0].Code == "impact_unavailable":
		skipped = e.Errors[0].Message
	default:
		return plan, "", err
	}
	plan, err = c.Plan(ctx, o)
	return plan, skipped, err
}

// consent returns an error unless f, or the user at a terminal, consents to the plan. disruptive says
// whether it needs --safe or --accept-disruption. The control plane checks the same again.
func (a *Publisher) consent(ctx context.Context, c *client.Client, plan *client.Plan, disruptive bool, f *ApplyFlags) (err error) {
	if err := a.checkShown(plan, f); err != nil {
		return err
	}
	// Only the control plane knows whether the caller's --accept-disruption covers a repetition.
	needed := neededConsent(plan, f.AcceptRolledBack || f.AcceptDisruption)
	switch {
	case needsSecondPerson(plan), omitsProtection(plan): // the control plane gives the reason
		return nil
	case f.Safe:
		repair := func(checks []client.ImpactEffect) string { return a.withoutChecks(ctx, c, checks, f) }
		if err := a.checkRefusal(unaccepted(needed, f.accept), repair); err != nil {
			return err
		}
		f.accept, err = a.consentTo(ctx, "apply", needed, f.accept)
		return err
	case disruptive && !f.AcceptDisruption:
		return cmdutil.Hint(errors.New("this plan can interrupt traffic; nothing was published"), "%s", a.disruptiveHint(plan, needed))
	}
	// No flag for blanket consent covers the edits of colleagues.
	ofColleagues := slices.DeleteFunc(needed, func(e client.ImpactEffect) bool { return !isColleaguesEdit(e) })
	if f.accept, err = a.consentTo(ctx, "apply", ofColleagues, f.accept); err != nil {
		return err
	}
	if len(f.accept) > 0 {
		f.takeSafePath()
	}
	a.noteOverrides(plan, f)
	return nil
}

// beyondReplay reports whether the safe path refuses the plan if it is disruptive. Replay needs the
// version that nodes serve.
func beyondReplay(plan *client.Plan) bool {
	for _, w := range plan.Warnings {
		if w.Code == "version_lost" || w.Code == "served_unknown" || w.Code == "version_damaged" {
			return true
		}
	}
	return false
}

// withoutCheckedMarks returns a copy of a plan for display on the safe path. If replay has found no harm,
// its certificates are not marked, because replay checks those in full and without samples.
func withoutCheckedMarks(plan *client.Plan) *client.Plan {
	impact := plan.Impact
	if impact == nil || impact.Nodes == 0 || impact.Harmful || len(impact.Unreplayed) > 0 || beyondReplay(plan) {
		return plan
	}
	shown := *plan
	shown.Zones, shown.Disruptive = slices.Clone(plan.Zones), false
	for i := range shown.Zones {
		z := &shown.Zones[i]
		z.Lines = slices.Clone(z.Lines)
		marked := z.Warning != "" || z.Unverified || (z.Disruptive && len(z.Lines) == 0)
		for j := range z.Lines {
			line := &z.Lines[j]
			line.Disruptive = line.Disruptive && line.Kind != "tls"
			marked = marked || line.Disruptive
		}
		z.Disruptive = z.Disruptive && marked
		shown.Disruptive = shown.Disruptive || z.Disruptive
	}
	return &shown
}

// disruptiveHint is the advice for a disruptive plan that did not take the safe path.
func (a *Publisher) disruptiveHint(plan *client.Plan, needed []client.ImpactEffect) string {
	if beyondReplay(plan) {
		flags := append([]string{"--accept-disruption"}, a.shownPlan...)
		return remedy.AcceptUnchecked.Run(a.CommandWith(flags, nil))
	}
	if len(needed) == 0 {
		return remedy.CheckFirst.Run(a.SafeCommand("--safe"))
	}
	flags := append([]string{"--safe"}, acceptFlags(needed)...)
	return remedy.AcceptMarked.Run(a.SafeCommand(flags...))
}

// noteOverrides says what the flags for blanket consent have accepted.
func (a *Publisher) noteOverrides(plan *client.Plan, f *ApplyFlags) {
	if a.JSON {
		return
	}
	harm := slices.DeleteFunc(harmOf(plan), isColleaguesEdit)
	if f.AcceptDisruption && plan.Disruptive {
		what := "the lines marked !"
		if len(harm) > 0 {
			what += ", with " + cmdutil.Count(len(harm), "harmful effect")
		}
		a.Notef("warning: --accept-disruption overrides %s\n", what)
	}
	if f.Rollout != nil && f.Rollout.AcceptImpact {
		for _, e := range harm {
			a.Notef("warning: --accept-impact overrides %s: %s\n", safetext.Terminal(e.Name), safetext.Terminal(e.Text()))
		}
	}
}

// methodText says how a safe change was checked, or returns "".
func methodText(ch *client.Change) string {
	if !ch.Safe || ch.Method == "" || ch.Replay == "" {
		return ""
	}
	watched := "published directly, with a bake"
	if ch.Bake != nil {
		watched = "published directly, without a trial; " + describe.Bake(ch.Bake, UntilMoment)
	}
	return safetext.Terminal(ch.Replay) + "; " + map[string]string{
		client.MethodDirect:      "published directly",
		client.MethodWatched:     watched,
		client.MethodCoordinated: "published in a coordinated rollout",
		client.MethodTrial:       "published with a trial",
	}[ch.Method]
}

package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// acceptFlag adds --accept, which can be repeated.
func acceptFlag(cmd *cobra.Command, accepted *[]string, usage string) {
	cmd.Flags().Func("accept", usage, func(list string) error {
		for text := range strings.SplitSeq(list, ",") {
			if _, err := evidence.ParseAcceptance(text); err != nil {
				return err
			}
			*accepted = append(*accepted, strings.TrimSpace(text))
		}
		return nil
	})
}

// acceptFlags returns the flags that accept the harmful effects.
func acceptFlags(effects []client.ImpactEffect) string {
	var flags []string
	for _, e := range effects {
		if e.Harmful && e.Accept != "" {
			flags = append(flags, "--accept="+e.Accept)
		}
	}
	return strings.Join(flags, " ")
}

// acceptHint is the advice for a change that the effects have stopped.
func acceptHint(effects []client.ImpactEffect) string {
	if len(effects) == 1 {
		return "if this effect is intended, run the command again with " + acceptFlags(effects)
	}
	return "if these effects are intended, run the command again with " + acceptFlags(effects)
}

// effectsError reports the effects that have stopped a change.
type effectsError struct {
	error
	effects []client.ImpactEffect
	shown   bool // the printed plan already lists the effects
}

func (e *effectsError) Unwrap() error { return e.error }

// stoppingEffects returns the effects for which err says that a change was stopped.
func stoppingEffects(err error) (effects []client.ImpactEffect, shown bool) {
	if e, ok := errors.AsType[*effectsError](err); ok {
		return e.effects, e.shown
	}
	if e, ok := errors.AsType[*changeError](err); ok {
		return reasonOf(e.change).Effects, false
	}
	return refusalOf(err).Effects, false
}

// replayedPlan returns the plan with its impact. If the control plane cannot replay it for this
// token, it returns the plan alone and the reason.
func replayedPlan(ctx context.Context, c *api.Client, o api.PlanOptions) (plan *api.Plan, skipped string, err error) {
	plan, err = c.PlanImpact(ctx, o)
	switch e := refusalOf(err); {
	case e.Status == http.StatusNotFound, e.Status == http.StatusMethodNotAllowed, e.Status == http.StatusForbidden:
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

// harmOf returns the harmful effects of a plan that accepted does not cover.
func harmOf(plan *api.Plan, accepted []string) []client.ImpactEffect {
	if plan.Impact == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(plan.Impact.Effects), func(e client.ImpactEffect) bool {
		return !e.Harmful || evidence.Accepts(accepted, &e)
	})
}

// consent returns an error unless f, or the user at a terminal, consents to the plan. disruptive says
// whether it needs --safe or --accept-disruption. The control plane checks the same again.
func (a *app) consent(ctx context.Context, plan *api.Plan, disruptive bool, f *applyFlags) error {
	ask := a.prompter(ctx)
	if !f.Safe && disruptive && !f.AcceptDisruption {
		picksMethod := f.Rollout != nil && (f.Rollout.Mode != "" || f.Rollout.AcceptImpact)
		if picksMethod || !ask("\nThis plan can interrupt traffic. Publish it with --safe, which checks it against real traffic?") {
			return hint(errors.New("this plan can interrupt traffic; nothing was published"), "%s", disruptiveHint(harmOf(plan, nil), picksMethod))
		}
		f.Safe, f.Queue, f.how.wait = true, true, true
	}
	if !f.Safe {
		a.noteOverrides(plan, f)
		return nil
	}
	for _, e := range harmOf(plan, f.accept) {
		if !ask("\n" + effectLines([]client.ImpactEffect{e}) + "Is this effect intended?") {
			break
		}
		f.accept = append(f.accept, e.Accept)
	}
	missing := harmOf(plan, f.accept)
	if len(missing) == 0 {
		return nil
	}
	detail := fmt.Sprintf("Replay predicts %s that this apply does not accept; nothing was published.", count(len(missing), "harmful effect"))
	for _, e := range missing {
		if slices.ContainsFunc(f.accept, func(text string) bool { return strings.HasPrefix(text, e.ID) }) {
			detail += fmt.Sprintf(" Effect %s is much larger than accepted.", e.ID)
		} else if len(missing) < len(harmOf(plan, nil)) {
			detail += fmt.Sprintf(" Effect %s is not accepted.", e.ID)
		}
	}
	refusal := &api.Error{Status: http.StatusConflict, Code: "consent_required", Detail: detail}
	return hint(&effectsError{refusal, missing, true}, "%s", acceptHint(harmOf(plan, nil)))
}

// disruptiveHint is the advice for a plain apply of a disruptive plan.
func disruptiveHint(harm []client.ImpactEffect, picksMethod bool) string {
	text := "run the command again with --safe, which checks the change against real traffic"
	if flags := acceptFlags(harm); flags != "" {
		text = "if the effects marked ! are intended, run the command again with --safe " + flags
	}
	if picksMethod {
		text += ", and without the flags that select a method"
	}
	return text + "\n      --accept-disruption publishes the lines marked ! whatever they do"
}

// noteOverrides says what the flags for blanket consent have accepted.
func (a *app) noteOverrides(plan *api.Plan, f *applyFlags) {
	if a.json {
		return
	}
	harm := harmOf(plan, nil)
	if f.AcceptDisruption && plan.Disruptive {
		what := "the lines marked !"
		if len(harm) > 0 {
			what += ", with " + count(len(harm), "harmful effect")
		}
		a.notef("warning: --accept-disruption overrides %s\n", what)
	}
	if f.Rollout != nil && f.Rollout.AcceptImpact {
		for _, e := range harm {
			a.notef("warning: --accept-impact overrides %s: %s\n", safetext.Terminal(e.Name), safetext.Terminal(e.Text()))
		}
	}
}

// prompter returns a function that asks a question, and reports whether the answer is yes. Without a
// terminal it asks nothing.
func (a *app) prompter(ctx context.Context) func(question string) bool {
	if a.ReadSecret == nil || !a.StdoutIsTerminal || a.json {
		return func(string) bool { return false }
	}
	answers := bufio.NewScanner(a.Stdin)
	return func(question string) bool {
		a.write(question + " [y/N] ")
		yes := make(chan bool, 1)
		go func() { // a read from a terminal cannot be interrupted
			yes <- answers.Scan() && slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answers.Text())))
		}()
		select {
		case answer := <-yes:
			return answer
		case <-ctx.Done():
			a.write("\n")
			return false
		}
	}
}

// methodText says how a safe change was checked, or returns "".
func methodText(ch *client.Change) string {
	if !ch.Safe || ch.Method == "" || ch.Replay == "" {
		return ""
	}
	return ch.Replay + "; " + map[string]string{
		client.MethodDirect:      "published directly",
		client.MethodWatched:     "published directly, and nodes roll it back if its bake finds harm",
		client.MethodCoordinated: "published in a coordinated rollout",
		client.MethodTrial:       "published with a trial",
	}[ch.Method]
}

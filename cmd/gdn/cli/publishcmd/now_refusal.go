package publishcmd

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/liveedit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// This file words the ways on from a failure of --now. None of them publishes a draft.

// explain adds the ways on to the error of an edit.
func (n *nowEdit) explain(ctx context.Context, err error) error {
	a := n.a
	unpublished := []string{client.ChangeFailed, client.ChangeReverted, client.ChangeCancelled}
	hasEnded := n.change == nil || slices.Contains(unpublished, n.change.State)
	missing := n.result.IfUnpublished
	leavesPageOpen := missing != "" && hasEnded && !onlyLosesRules(err)
	if leavesPageOpen && !a.JSON {
		a.Notef("warning: %s; publish it before a private origin, or in the same command\n", missing)
	}
	refusal := cmdutil.RefusalOf(err)
	code := refusal.Code
	ended, wasQueued := errors.AsType[*changeError](err)
	if wasQueued {
		code = ended.code
	}
	switch {
	case code == change.CodeConflict && waysOf(refusal) != nil:
		a.alternatives = append(a.alternatives, "after that, "+a.Repeat(remedy.RepeatEdit, nil, nil))
	case code == change.CodeConflict:
		return cmdutil.Hint(err, "gdn history shows the other change; %s", a.Repeat(remedy.RepeatEdit, nil, nil))
	case code == change.CodePrecondition:
		cause := "Another change has edited the same site, record or object first; this edit changed nothing."
		if wasQueued {
			ended.message = cause
		} else {
			refusal.Detail, refusal.Cause = cause, ""
		}
		return cmdutil.Hint(err, "gdn history shows it; %s", a.Repeat(remedy.RepeatEdit, nil, nil))
	case code == change.CodeDraft && n.result.Drafts != nil:
		return n.explainDraft(ctx, withoutFix(refusal))
	case code == change.CodeUnpublished:
		return n.explainUnpublished(ctx, err)
	case code == change.CodeReview && !wasQueued:
		return cmdutil.Hint(withoutFix(refusal), "save the edit, and then ask for a review with %s; %s", remedy.ReviewCommand(n.result.Zone), a.SaveInstead())
	case code == change.CodeExposure && n.result.Refusal != nil:
		takesConsent := len(refusal.Effects) > 0
		if n.result.Site != nil && !takesConsent {
			a.alternatives = append(a.alternatives, a.SaveInstead())
		}
	case code == change.CodeProblems && n.result.NewZone && n.result.Refusal == nil: // such as a zone that needs a proof
		for i, p := range refusal.Errors {
			if p.Code == string(problem.Unverified) { // its TXT record has the ID of the deleted zone
				refusal.Errors[i].Message = "A new zone needs a proof of ownership; save the edit first, and gdn status then shows the record to add."
			}
		}
		a.alternatives = append(a.alternatives, "the new zone was not kept; "+a.SaveInstead())
	case slices.ContainsFunc(refusal.Errors, func(p client.Problem) bool { return p.Code == liveedit.CodeNotLive }):
		return cmdutil.Hint(err, "check the name; if it is only in the zone's draft, gdn discard ZONE PART drops it")
	case code == change.CodeRolledBack && len(StoppingEffects(err).Effects) == 0:
		return explainChange(err)
	}
	return a.ExplainUnavailable(ctx, n.c, err)
}

// onlyLosesRules reports whether an edit was refused only for the rules that its file removes or changes.
func onlyLosesRules(err error) bool {
	effects := StoppingEffects(err).Effects
	isOther := func(e client.ImpactEffect) bool {
		return e.Code != evidence.CodeRuleRemoved && e.Code != evidence.CodeRuleOverwritten
	}
	return len(effects) > 0 && !slices.ContainsFunc(effects, isOther)
}

// ExplainUnavailable offers the plain edit if the caller may not publish one.
func (a *Publisher) ExplainUnavailable(ctx context.Context, c *client.Client, err error) error {
	if cmdutil.RefusalOf(err).Status != http.StatusForbidden {
		return err
	}
	me, unknown := c.Whoami(ctx)
	if unknown != nil || me.Role == "" || me.Role == string(model.RoleViewer) { // the plain edit would fail too
		return err
	}
	if me.Scope != nil {
		return cmdutil.Hint(err, "gdn token show prints what this token may do; without --now, the command only saves the edit")
	}
	return cmdutil.Hint(err, "%s", a.SaveInstead())
}

// explainDraft offers the ways past the drafts of the edited items. Saving is not one: it could
// overwrite the rule that protects a colleague's saved site.
func (n *nowEdit) explainDraft(ctx context.Context, conflict *client.Error) error {
	a, parts := n.a, n.result.Drafts
	// Unlike a plan, this works beside an invalid draft.
	dryRun := remedy.Line(slices.Concat([]string{"discard", n.result.Zone}, parts, []string{"--dry-run"})...)
	shown := a.ForThisTarget(dryRun) + " shows what a discard would drop"
	preview, err := n.c.Discard(ctx, n.result.Zone, client.DiscardRequest{Only: &parts, DryRun: true})
	if err != nil || preview.SafeParts != nil { // no offer accepts the loss of a protection
		return cmdutil.Hint(conflict, "%s; have that published or discarded, and repeat the command", shown)
	}
	advice := remedy.DropDraft
	if len(preview.Warnings) > 0 {
		advice = remedy.DropTheirs
		shown += hintIndent + "ask first, because " + strings.Join(preview.Warnings, ", and ")
	}
	discard := remedy.Line(slices.Concat([]string{"discard", n.result.Zone}, parts, acceptFlags(preview.Effects))...)
	return cmdutil.Hint(conflict, "%s", shown+hintIndent+a.thenRepeat(advice, discard))
}

// explainUnpublished offers to apply the draft of a zone that was never published.
func (n *nowEdit) explainUnpublished(ctx context.Context, refusal error) error {
	a := n.a
	a.alternatives = append(a.alternatives, a.SaveInstead())
	draft, err := n.c.Plan(ctx, client.PlanOptions{Scope: &client.Scope{Zones: []string{n.result.Zone}}, Verbose: true, ForApply: true})
	if err != nil {
		return refusal
	}
	// A colleague's unfinished site may still lack its protection, so only they can tell if it is ready.
	if slices.ContainsFunc(draft.Zones, timeline.EditsSite) {
		return refusal
	}
	apply := remedy.Line("apply", "--safe", "--zone", n.result.Zone, describe.ExpectFlag(draft))
	return cmdutil.Hint(refusal, "gdn plan -v --zone %s shows its draft%s", n.result.Zone, hintIndent+a.thenRepeat(remedy.ApplyFirst, apply))
}

// thenRepeat offers another command, followed by this one.
func (a *Publisher) thenRepeat(advice remedy.Advice, first string) string {
	if !a.canPrintCommand() {
		return a.Offer(advice, first) + hintIndent + "then repeat this command"
	}
	return remedy.Then(a.Offer(advice, first), a.CommandWith(nil, nil))
}

// withoutFix returns a refusal without the advice of the control plane, which does not know the command.
func withoutFix(refusal *client.Error) *client.Error {
	bare := *refusal
	bare.Detail, bare.Cause = cmp.Or(bare.Cause, bare.Detail)+"; nothing was changed", ""
	return &bare
}

// SaveInstead offers this command without --now.
func (a *Publisher) SaveInstead() string {
	a.ImpliedArgs = nil // they accept effects
	offer := a.Repeat(remedy.SaveInstead, nil, []string{"now", "message", "accept", "override", "timeout", "wait"})
	if takesFile := strings.HasSuffix(a.Command.Use, " FILE"); takesFile {
		return "the file replaces any draft of its object, so check gdn plan -v first; " + offer
	}
	return offer
}

// Repeat offers this command with more flags, and without the named ones.
func (a *Publisher) Repeat(advice remedy.Advice, more, without []string) string {
	if a.canPrintCommand() {
		return advice.Run(a.CommandWith(more, without))
	}
	text := string(advice) + ", repeat the command"
	if more = slices.Concat(a.ImpliedArgs, more); len(more) > 0 {
		text += " with " + strings.Join(more, " ")
	}
	for _, name := range without {
		if a.Command.Flags().Changed(name) {
			text += " without --" + name
		}
	}
	return text
}

// canPrintCommand reports whether a hint may quote a command with --now. A request header or the query of
// a URL can hold a credential, and a copy of a command would lack its standard input.
func (a *Publisher) canPrintCommand() bool {
	mayHoldCredential := func(arg string) bool {
		_, afterScheme, isURL := strings.Cut(arg, "://")
		return isURL && strings.ContainsAny(afterScheme, "?@")
	}
	hasCredential := a.Command.Flags().Changed("request-header") || slices.ContainsFunc(a.Args, mayHoldCredential)
	return !a.Now || (!hasCredential && !a.ReadStdin)
}

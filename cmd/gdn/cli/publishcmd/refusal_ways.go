package publishcmd

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// This file words the ways on that the control plane sends with a refusal or a problem.

// codesWithFix lists the refusals whose ways are better than a general hint for their code.
var codesWithFix = []string{change.CodeDraft, change.CodeConflict, change.CodeExposure, change.CodeReview, change.CodeState}

// waysOf returns the ways of a refusal that belong in its hint.
func waysOf(e *client.Error) []client.Way {
	if e.Cause == "" || !slices.Contains(codesWithFix, e.Code) {
		return nil
	}
	return e.Ways
}

func hasCommands(w client.Way) bool { return len(w.Commands) > 0 }

// separateWays returns the message of err with only the causes, and the ways that were left out. message
// may quote the control plane within a longer text.
func separateWays(err error, message string) (causes string, ways []client.Way) {
	refusal := cmdutil.RefusalOf(err)
	ways = waysOf(refusal)
	if ended, wasQueued := errors.AsType[*changeError](err); wasQueued {
		why := reasonOf(ended.change)
		refusal = &client.Error{Detail: why.Message, Cause: why.Cause, Errors: why.Errors}
		if slices.ContainsFunc(why.Ways, hasCommands) { // otherwise the error has its own hint
			ways = why.Ways
		}
	}
	if ways != nil {
		message = strings.Replace(message, refusal.Detail, refusal.Cause, 1)
	}
	// A problem's line ends with its editor and workspace, which would spoil a copied command.
	for _, p := range refusal.Errors {
		if p.Ways != nil && slices.ContainsFunc(*p.Ways, hasCommands) {
			message = strings.Replace(message, p.Message, p.Cause, 1)
			ways = slices.Concat(ways, *p.Ways)
		}
	}
	return message, ways
}

// wordWay formats one fix as a line of a hint. Its commands get the flags that select this control plane.
func (a *Publisher) wordWay(w client.Way) string {
	if !hasCommands(w) {
		return w.Text
	}
	text := a.Offer(remedy.Advice(w.Text), w.Commands...)
	if w.Applies != "" {
		text += a.limitToSaved(w.Applies)
	}
	if w.Repeat && a.canPrintCommand() {
		text = remedy.Then(text, a.CommandWith(nil, nil))
	}
	return text
}

// limitToSaved returns the --expect for an offered apply of a zone, after a space. The control plane cannot
// add that itself, because only the CLI knows the short form.
func (a *Publisher) limitToSaved(zoneName string) string {
	c, err := a.Client()
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(a.Command.Context(), describeTimeout)
	defer cancel()
	return " " + describe.ExpectSaved(ctx, c, zoneName)
}

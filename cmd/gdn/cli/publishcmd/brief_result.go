package publishcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// This file prints the end of a brief output: the checks, and the result with its undo. It words the
// statements of the control plane; see package result.

// A liveResult is a publication that has succeeded.
type liveResult struct {
	version uint64
	change  *client.Change  // nil if it did not go through the queue
	rollout *client.Rollout // nil if it had none, or the caller may not read it
	// ofRequest is the result in the response to an apply or a rollback, which has one if it has neither.
	ofRequest []client.Statement
}

// statements returns the result. A control plane of 0.9.0 has none.
func (res liveResult) statements() []client.Statement {
	switch {
	case res.change != nil:
		return res.change.Result
	case res.rollout != nil:
		return res.rollout.Result
	}
	return res.ofRequest
}

func (res liveResult) hadTrial() bool {
	if res.change != nil && res.change.Method == client.MethodTrial {
		return true
	}
	return res.rollout != nil && res.rollout.ConfirmWindow > 0
}

// words returns a statement on one line, with commands for this invocation's control plane.
func (a *Publisher) words(s client.Statement) string {
	if s.Remedy != nil {
		s.Remedy = new(*s.Remedy)
		s.Remedy.Commands = a.commandsOf(*s.Remedy)
	}
	return safetext.Terminal(s.String())
}

// commandsOf returns the commands of a remedy for this invocation's control plane.
func (a *Publisher) commandsOf(r client.Remedy) (commands []string) {
	for _, command := range r.Commands {
		commands = append(commands, a.ForThisTarget(command))
	}
	return commands
}

// printLive prints the result of a wait that has seen so many nodes serve it, or uncounted.
func (a *Publisher) printLive(res liveResult, serving int) {
	outcome := fmt.Sprintf("v%d is live", res.version)
	if serving != uncounted {
		outcome = result.Delivery{Version: res.version, Serving: serving, Nodes: serving}.Statements()[0].Message
	}
	a.printResult(res, outcome)
}

// printResult prints the checks, and then outcome with its undo.
func (a *Publisher) printResult(res liveResult, outcome string) {
	all := res.statements()
	if text := a.checkedText(all); text != "" {
		a.Printf("checked: %s\n", text)
	}
	rises := ""
	for _, s := range all {
		switch {
		case a.hasShown(s), isReportOfNodes(s):
		case s.Code == client.CodeFailuresRose:
			rises = s.Message
		case s.Kind == client.StatementNote:
			a.Notef("note: %s\n", a.words(s))
		case s.Kind == client.StatementWarning, s.Kind == client.StatementFailing:
			a.Notef("warning: %s\n", a.words(s))
		}
	}
	if rises != "" {
		a.printRises(outcome, rises)
		a.printHowToUndo()
		return
	}
	if a.undoID != "" {
		outcome += "; to undo it: gdn undo " + shortid.Of(a.undoID)
	}
	a.Printf("✓ %s\n", outcome)
}

// checkedText lists the evidence for a publication, and then its limits.
func (a *Publisher) checkedText(all []client.Statement) string {
	var evidence, parts []string
	for _, s := range all {
		switch s.Kind {
		case client.StatementChecked:
			evidence = append(evidence, a.words(s))
		case client.StatementCoverage:
			parts = append(parts, a.words(s))
		}
	}
	if evidence != nil {
		parts = slices.Insert(parts, 0, strings.Join(evidence, ", "))
	}
	return strings.Join(parts, "; ")
}

// hasShown reports whether the command has printed a statement before it published.
func (a *Publisher) hasShown(s client.Statement) bool {
	switch s.Code {
	case client.CodeWrites:
		return a.writesShown
	case client.CodeMayNotWork:
		isSame := func(w plan.Problem) bool { return w.String() == s.Message }
		return a.warningsShown || (a.reviewed != nil && slices.ContainsFunc(a.reviewed.Warnings, isSame))
	}
	return false
}

// isReportOfNodes reports whether s is among the statements that follow the outcome; see warnProblems.
func isReportOfNodes(s client.Statement) bool {
	return slices.Contains([]string{client.CodeNotWorking, client.CodeOtherSites, client.CodeReleaseOverlap, client.CodeProblemsUnknown}, s.Code)
}

// concludeChange prints the brief output of a live change.
func (a *Publisher) concludeChange(ctx context.Context, c *client.Client, ch *client.Change) {
	a.printEditsOf(ctx, c, ch)
	delivery := deliveryOf(ch)
	a.printResult(liveResult{version: ch.Version, change: ch}, delivery[0].Message)
	for _, s := range delivery[1:] {
		a.Printf("  %s\n", a.words(s))
	}
}

// deliveryOf returns the statements about where a published change is live. There is at least one.
func deliveryOf(ch *client.Change) []client.Statement {
	stated := slices.DeleteFunc(slices.Clone(ch.Result), func(s client.Statement) bool { return s.Kind != client.StatementDelivery })
	if len(stated) > 0 {
		return stated
	}
	// A listing has only the counts, and so has the undo of a control plane that is not upgraded yet.
	return result.Delivery{Version: ch.Version, Serving: ch.Serving, Nodes: ch.Nodes, Absent: ch.Absent, IsUndo: ch.Kind == "revert"}.Statements()
}

// printStatements prints the selected statements of a change, unless they were shown.
func (a *Publisher) printStatements(ch *client.Change, label string, selects func(client.Statement) bool) {
	for _, s := range ch.Result {
		if selects(s) && !a.hasShown(s) {
			a.Notef("%s: %s\n", label, a.words(s))
		}
	}
}

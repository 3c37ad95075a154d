// Package publishcmd has the commands that plan, publish, follow and undo changes, and the steps
// that an edit takes with --now or --publish. It also reports the error of every command.
package publishcmd

import (
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

// Publisher adds the state of a publication to an invocation. Its fields steer the output, so other
// packages change them only through its methods.
type Publisher struct {
	*cmdutil.Invocation
	Now bool // the value of --now

	// shownPlan holds the flag that limits a repeated apply to the plan that this one has printed.
	shownPlan []string
	// undoID is what gdn undo takes to undo the command's publication. It is empty until there is one.
	undoID string
	// scoped is set if the command publishes only selected zones.
	scoped bool

	// detailed selects the output of -v for plans and results, but not for trials.
	detailed bool
	// reviewed is the plan that the command publishes, if it has read one.
	reviewed *client.Plan
	// inDoubt means that requests may fail under that plan. See awaitVisitors.
	inDoubt bool
	// These fields mean that the output already has those parts of the change.
	editsShown, warningsShown, writesShown bool
	// alternatives holds the ways on from a refusal that follow its own hint.
	alternatives []string
}

// CommandWith is like the method of Invocation, but knows whether the command has printed a plan.
func (a *Publisher) CommandWith(more, without []string) string {
	if a.shownPlan != nil { // any short hash in the arguments is that of an earlier plan
		without = append(without, "expect")
	}
	return a.Invocation.CommandWith(more, without)
}

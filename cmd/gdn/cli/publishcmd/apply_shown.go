package publishcmd

import (
	"encoding/hex"
	"errors"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// An apply publishes whatever is saved when it runs. So the apply that a refusal offers names the
// edits that were shown, by a short hash:
//
//	gdn apply --safe --accept=a1e428f7 --expect=5c0ffee21d4b
//
// If a colleague saves an edit of those zones in between, that command prints the new plan and stops.
// Only the CLI compares this short form. A review request needs a plan_hash.

const hashDigits = 64

// setExpected parses the value of --expect.
func (f *ApplyFlags) setExpected(value string) error {
	_, err := hex.DecodeString(value)
	switch {
	case err == nil && len(value) == hashDigits:
		f.ExpectedContentHash = strings.ToLower(value)
	case err == nil && len(value) == describe.ShortHashDigits:
		f.shownBefore = strings.ToLower(value)
	default:
		return errors.New("write the 64 hex digits of plan_hash from gdn plan --json")
	}
	return nil
}

// checkShown refuses a plan other than the one for which this command was offered.
func (a *Publisher) checkShown(plan *client.Plan, f *ApplyFlags) error {
	// An empty plan is that of a command which is repeated after its success.
	if f.shownBefore == "" || len(plan.Zones) == 0 {
		return nil
	}
	// The refused command may have had a plan without objects.
	if f.shownBefore == describe.HashOfEdits(plan, true) || f.shownBefore == describe.HashOfEdits(plan, false) {
		return nil
	}
	var accept []string
	if !a.Interactive() { // a terminal shows the effects only with its question
		accept = acceptFlags(unaccepted(harmOf(plan), f.accept))
	}
	refusal := &client.Error{
		Status: http.StatusConflict, Code: "plan_changed",
		Detail: "The plan has changed since this command was offered; nothing was published.",
	}
	if f.shownBefore == describe.HashOfEdits(new(client.Plan), true) { // see describe.ExpectSaved
		refusal.Detail = "This command was offered without a plan, so read the edits first; nothing was published."
	}
	return cmdutil.Hint(refusal, "%s", remedy.AcceptPlan.Run(a.SafeCommand(accept...)))
}

package cli

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
)

// An apply publishes whatever is saved when it runs. So the apply that a refusal offers names the
// edits that were shown, by a short hash:
//
//	gdn apply --safe --accept=a1e428f7 --expect=5c0ffee21d4b
//
// If a colleague saves an edit of those zones in between, that command prints the new plan and stops.
// Only the CLI compares this short form. A review request needs a plan_hash.

const (
	shortHashDigits = 12
	hashDigits      = 64
)

// setExpected parses the value of --expect.
func (f *applyFlags) setExpected(value string) error {
	_, err := hex.DecodeString(value)
	switch {
	case err == nil && len(value) == hashDigits:
		f.ExpectedContentHash = strings.ToLower(value)
	case err == nil && len(value) == shortHashDigits:
		f.shownBefore = strings.ToLower(value)
	default:
		return errors.New("write the 64 hex digits of plan_hash from gdn plan --json")
	}
	return nil
}

// hashOfEdits identifies the edits of a plan by its objects, if it has them and byObjects is set,
// and otherwise by its lines. Unlike plan_hash, it stays the same when a colleague publishes another
// part of the zone, or a trial reverts.
func hashOfEdits(plan *api.Plan, byObjects bool) string {
	h := sha256.New()
	for _, z := range plan.Zones {
		fmt.Fprintln(h, z.ID, z.Action, z.Records)
		if byObjects && len(z.Objects) > 0 {
			for _, o := range z.Objects {
				fmt.Fprintf(h, "%q %q %q %q\n", o.Kind, o.Name, o.Before, o.After)
			}
			continue
		}
		for _, line := range z.Lines {
			// These two kinds describe earlier attempts and recent visitors, and not the edits.
			if line.Kind != "zone" && line.Kind != "traffic" {
				fmt.Fprintf(h, "%q\n", line.Text)
			}
		}
	}
	return hex.EncodeToString(h.Sum(nil))[:shortHashDigits]
}

// checkShown refuses a plan other than the one for which this command was offered.
func (a *app) checkShown(plan *api.Plan, f *applyFlags) error {
	// An empty plan is that of a command which is repeated after its success.
	if f.shownBefore == "" || len(plan.Zones) == 0 {
		return nil
	}
	// The refused command may have had a plan without objects.
	if f.shownBefore == hashOfEdits(plan, true) || f.shownBefore == hashOfEdits(plan, false) {
		return nil
	}
	var accept []string
	if !a.interactive() { // a terminal shows the effects only with its question
		accept = acceptFlags(unaccepted(harmOf(plan), f.accept))
	}
	refusal := &api.Error{
		Status: http.StatusConflict, Code: "plan_changed",
		Detail: "The plan has changed since this command was offered; nothing was published.",
	}
	return hint(refusal, "%s", remedy.AcceptPlan.Run(a.safeCommand(accept...)))
}

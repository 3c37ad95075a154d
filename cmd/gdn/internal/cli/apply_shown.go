package cli

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// An apply publishes whatever is saved when it runs. So the apply that a refusal offers names the plan
// that was shown, by the start of its hash:
//
//	gdn apply --safe --accept=a1e428f7 --expect=5c0ffee21d4b
//
// If a colleague saves an edit of those zones in between, that command prints the new plan and stops.
// Only the CLI compares this short form. A review request needs the whole hash.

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

// rememberShown limits the commands that later hints offer to this plan.
func (a *app) rememberShown(plan *api.Plan) {
	if len(plan.PlanHash) == hashDigits { // an early control plane sends none
		a.shownPlan = []string{"--expect=" + plan.PlanHash[:shortHashDigits]}
	}
}

// renewShown follows a reverted trial, which marks the same edits as a repetition and so changes
// their hash. In doubt it keeps the old hash, and the offered command then shows the plan again.
func (a *app) renewShown(ctx context.Context, c *api.Client, o api.PlanOptions, shown *api.Plan) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	now, err := c.Plan(ctx, o)
	if err != nil {
		return
	}
	sameResult := shown.ContentHash != "" && shown.ContentHash == now.ContentHash
	if sameResult || slices.EqualFunc(shown.Zones, now.Zones, haveSameEdits) {
		a.rememberShown(now)
	}
}

// haveSameEdits is false unless both plans are verbose.
func haveSameEdits(a, b plan.ZoneChange) bool {
	return a.ID == b.ID && len(a.Objects) > 0 && reflect.DeepEqual(a.Objects, b.Objects)
}

// checkShown refuses a plan other than the one for which this command was offered.
func (a *app) checkShown(plan *api.Plan, f *applyFlags) error {
	// An empty plan is that of a command which is repeated after its success.
	if strings.HasPrefix(plan.PlanHash, f.shownBefore) || len(plan.Zones) == 0 {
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

package zonecmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// This file names the rules that a file lacks. A colleague may have added them since it was written.

// listedLosses limits the removed rules that --now names.
const listedLosses = 10

func removedSavedRules(was, now client.Ruleset) (losses []string) {
	for _, old := range was.Rules {
		isSame := func(r zone.Rule) bool { return r.Action == old.Action && r.Expression == old.Expression }
		if !slices.ContainsFunc(now.Rules, isSame) {
			losses = append(losses, describeLoss(old, "if a live or saved site needs it, add it again before anyone applies"))
		}
	}
	return losses
}

// removedLiveRules lists protections first.
func removedLiveRules(c plan.ObjectChange, file client.Ruleset) []string {
	var was, now []zone.Rule
	_ = json.Unmarshal(c.Before, &was) // either is absent if the phase has no rules
	_ = json.Unmarshal(c.After, &now)
	// The plan has the stored spelling of the expressions, but only the file has the disabled rules.
	now = append(now, file.Rules...)
	var protections, others []string
	for _, old := range was {
		// A file that extends a rule was not written without it.
		hasRule := func(r zone.Rule) bool {
			return r.Action == old.Action && strings.Contains(r.Expression, old.Expression)
		}
		loss := describeLoss(old, "if a site needs it, add it to the file and repeat the command")
		switch {
		case slices.ContainsFunc(now, hasRule):
		case exposure.Protects(old.Action):
			protections = append(protections, loss)
		default:
			others = append(others, loss)
		}
	}
	losses := slices.Concat(protections, others)
	if more := len(losses) - listedLosses; more > 0 {
		return append(losses[:listedLosses], "the file also removes "+cmdutil.Count(more, "more rule"))
	}
	return losses
}

// describeLoss adds the fix only to a protection.
func describeLoss(r zone.Rule, fix string) string {
	loss := fmt.Sprintf("the file removes the rule `%s if %s`", r.Action, safetext.Visible(r.Expression))
	if exposure.Protects(r.Action) {
		loss += "; " + fix
	}
	return loss
}

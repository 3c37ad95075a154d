package host

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
)

// Plan describes the effect of saving a document in the current deployment mode.
type Plan struct {
	Rung   Rung            `json:"rung"`
	Takes  bool            `json:"takes"` // the change can be applied while running
	How    string          `json:"how"`   // how it would be applied, or why not and what to do
	Change document.Change `json:"change"`
	// Warnings lists the new document's settings that can lose, delay or duplicate messages.
	Warnings []document.Warning `json:"warnings,omitempty"`
	// Findings come from the member's own messages and connections.
	Findings bridge.Findings `json:"findings,omitzero"`
}

// PlanChange returns the plan for changing from old to next. A nil old means that the bridge is
// idle.
func PlanChange(old, next *document.Document) Plan {
	rung := RungOf(old)
	p := Plan{Rung: rung, Takes: true, Change: document.Compare(old, next), Warnings: next.Warnings()}
	modes := old != nil && old.Bridge.Mode != next.Bridge.Mode
	switch {
	case rung == NoRung:
		p.How = "the bridge is not running any configuration, so this document would be its first"
	case p.Change.Class == document.NoChange:
		p.How = "this document is already running"
	case rung == Standalone && !modes:
		p.How = "applied without restarting the bridge"
		if p.Change.Class == document.Replacement {
			p.How += "; the replaced source can miss messages"
		}
	case rung == Standalone:
		p.Takes, p.How = false, standaloneMode
	case rung == Refuse:
		p.Takes, p.How = false, fmt.Sprintf("a clustered bridge with the setting \"rollout: "+
			"refuse\" cannot apply changes while running: %s", replaceRefuse)
	case p.Change.Class == document.Replacement:
		p.Takes, p.How = false, "cannot be rolled out to a running cohort: "+replaceCoordinated
	case rung == Window:
		p.How = "coordinated rollout, on trial for " + old.Bridge.Cluster.ConfirmWindow.String() + " at most: all members confirm it, or all revert"
	default:
		p.How = "coordinated rollout: every member applies it, or none"
	}
	return p
}

// Plan previews the effect of saving body on this member. Any error is a *document.Error.
func (h *Host) Plan(body []byte) (Plan, error) {
	next, err := document.Parse(body)
	if err != nil {
		return Plan{}, err
	}
	p := PlanChange(h.Running(), next)
	if p.Takes {
		p.Findings = h.advise(context.Background(), next, bridge.ForPlan, "")
	}
	return p, nil
}

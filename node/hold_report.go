package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// holdRemedy explains how to end the hold. The node cannot know which held-back edits are mistakes,
// or whether any is.
func (a *Agent) holdRemedy() string {
	on, over := a.hold.on.Activation(), a.hold.over
	recovered := a.served != nil && a.served.Activation().Epoch > over.Epoch
	switch {
	case a.hold.hasZoneBehind():
		// An undo would meet the same conflict.
		return "once the live version has no mistake, run gdn node release on the node"
	case recovered, a.Status().Ahead, over.Kind == seal.KindRollback:
		// The database may have lost the version, and a rollback has no version of its own.
		return "reverse the mistake among the edits that gdn node release --dry-run lists, and run gdn apply --direct; " +
			"if the hold remains, run gdn node release on the node"
	case over.Version > on.Version+1, a.hold.byUpdate:
		return "undo only the mistake (see gdn history), then run gdn node release on the node if the hold remains"
	}
	return fmt.Sprintf("if they are wanted, run gdn node release on the node; if they are the mistake, run gdn undo v%d", over.Version)
}

// holdError describes the hold in a form that control planes of every release display.
func (a *Agent) holdError() *AckError {
	h := a.hold
	newest := h.over.Version
	if a.served != nil {
		newest = a.served.Activation().Version
	}
	code := nodeproto.CodeHeld
	clauses := []string{"serves " + nodeproto.DescribeHold(a.reportOf(h)), "the hold covers " + firstOf(h.edits.Zones())}
	if lags := h.lags(); len(lags) > 0 {
		code = nodeproto.CodeHeldBehind
		clauses = append(clauses, lags...)
		clauses = append(clauses, "it is not ready for traffic while half of the nodes serve without a hold")
	}
	clauses = append(clauses, a.holdRemedy())
	return &AckError{Code: code, Version: newest, Message: strings.Join(clauses, "; ")}
}

// lags returns a clause for each reason why zones do not follow later versions.
func (h *hold) lags() (clauses []string) {
	if h.stuck {
		return []string{"it cannot serve later changes without these edits (see its log)"}
	}
	var behind, closed, open []string
	for _, name := range h.zoneNames() {
		z := h.zones[name]
		if z.behind == nil {
			continue
		}
		behind = append(behind, fmt.Sprintf("%s (%s)", name, safetext.Shorten(z.behind.Error(), maxListedText)))
		open = append(open, z.openHosts()...)
		for _, host := range z.closed {
			closed = append(closed, host.String())
		}
	}
	if behind != nil {
		clauses = append(clauses, "later changes wait in "+firstOf(behind))
	}
	if open != nil {
		clauses = append(clauses, "a later protection may be missing on "+firstOf(open))
	}
	if closed != nil {
		clauses = append(clauses, "it returns 503 for "+firstOf(closed)+", because the restart could have lifted a later protection")
	}
	return clauses
}

// openHosts returns the hosts that are served although they may lack a later protection.
func (z heldZone) openHosts() (hosts []string) {
	for _, host := range z.unprotected {
		if !slices.Contains(z.closed, host) {
			hosts = append(hosts, host.String())
		}
	}
	return hosts
}

// reportOf describes what the host serves under h.
func (a *Agent) reportOf(h *hold) *nodeproto.Hold {
	report := &nodeproto.Hold{Follows: pointOf(h.reached), Before: pointOf(h.on.Activation()), After: pointOf(h.over)}
	if a.cfg.PrepareHeld == nil || a.home == nil || h.precedesEdits(a.home) {
		report.Follows = report.Before // see compose
	}
	for _, name := range h.zoneNames() {
		z := h.zones[name]
		listed := nodeproto.HeldZone{Name: name.String()}
		if z.behind != nil {
			listed.StaysAt = pointOf(z.basis)
			listed.Unprotected = len(z.openHosts()) > 0
			listed.Closed = len(z.closed) > 0
		}
		report.Zones = append(report.Zones, listed)
	}
	nodeproto.LimitHeldZones(report)
	return report
}

func pointOf(act seal.Activation) nodeproto.HoldPoint {
	return nodeproto.HoldPoint{Version: act.Version, Epoch: act.Epoch, Generation: act.Generation}
}

// firstOf returns a text such as "a, b and 7 more".
func firstOf(names []string) string {
	const listed = 2
	if len(names) <= listed {
		return strings.Join(names, " and ")
	}
	return plural.FirstNames(names, listed)
}

// describeHold makes ack name the held snapshot instead of the installed one.
func (a *Agent) describeHold(ack *Ack) {
	if a.hold == nil {
		return
	}
	ack.Held, ack.Hold = true, a.reportOf(a.hold)
	if ack.Error != nil && nodeproto.IsHoldCode(ack.Error.Code) {
		ack.Error = a.holdError() // the remedy changes when the control plane loses history
	}
	equivocation := ack.Error != nil && ack.Error.Code == seal.CodeEquivocation
	if a.Status().Ahead || equivocation {
		return // the control plane needs the newest activation as proof that it has lost history
	}
	act := a.hold.on.Activation()
	ack.Version, ack.Generation, ack.Epoch, ack.ContentHash = act.Version, act.Generation, act.Epoch, act.ContentHash
	ack.Activation = a.hold.on.proof
}

package publishcmd

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// This file tells publishers what held nodes do with their changes.

// addHeld classifies a held node by its hold report. It returns false without such a report, or if
// the node has another error. changed selects the zones of p.
func (r *arrival) addHeld(n client.Node, p published, changed func(zone string) bool) bool {
	if n.Hold == nil || n.Ahead != nil || !onlyHeld(n) {
		return false
	}
	at := nodeproto.HoldPoint{Epoch: n.Hold.Follows.Epoch, Generation: p.generation}
	switch effect := nodeproto.EffectOfHold(n.Hold, at, changed); {
	case effect == nodeproto.HoldServes:
		r.serving++
	case effect == nodeproto.HoldUnreported && n.LastError.Version != p.version:
		r.behind = append(r.behind, n.Name)
	default:
		r.withholding = append(r.withholding, n.Name)
		r.holdEffect = max(r.holdEffect, effect)
	}
	return true
}

// onlyHeld reports whether n is on hold, and has no other error.
func onlyHeld(n client.Node) bool {
	return describe.IsHeld(n) && n.LastError != nil && nodeproto.IsHoldCode(n.LastError.Code)
}

// mayHaveChanged reports whether the command's publication may have changed a zone.
func (a *Publisher) mayHaveChanged(name string) bool {
	return a.reviewed == nil || slices.ContainsFunc(a.reviewed.Zones, func(z plan.ZoneChange) bool { return z.Name.String() == name })
}

// reportWithheld warns of the held nodes that lack p. It fails instead if no node serves p.
func (a *Publisher) reportWithheld(r arrival, p published, ro *client.Rollout) error {
	if r.withholding == nil {
		return nil
	}
	message := fmt.Sprintf("v%d is published, but %s", p.version, r.holdEffect.Explain(plural.FirstNames(r.withholding, WaitNames)))
	if r.serving == 0 {
		return &servedError{message: message, hint: nodeproto.HowToEndHold, code: "nodes_behind", rollout: ro}
	}
	a.Notef("warning: %s; %s\n", message, nodeproto.HowToEndHold)
	return nil
}

// reportWithheldChange is like reportWithheld for a change of the queue.
func (a *Publisher) reportWithheldChange(ch *client.Change) error {
	if !waitsOnHold(ch) {
		return nil
	}
	message := fmt.Sprintf("change %s is published in v%d, but %s", shortid.Of(ch.ID), ch.Version, ch.Reason.Message)
	if ch.Serving == 0 {
		return &changeError{change: ch, message: message, hint: nodeproto.HowToEndHold, code: "nodes_behind", exit: cmdutil.ExitError}
	}
	a.Notef("warning: %s; %s\n", message, nodeproto.HowToEndHold)
	return nil
}

func waitsOnHold(ch *client.Change) bool { return reasonOf(ch).Code == nodeproto.CodeHeldBehind }

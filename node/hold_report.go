package node

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// holdRemedy says how to end the hold. The node cannot know which of the held-back edits are mistakes,
// or whether any is.
func (a *Agent) holdRemedy() string {
	on, over := a.hold.on.Activation(), a.hold.over
	recovered := a.served != nil && a.served.Activation().Epoch > over.Epoch
	switch {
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
	text := fmt.Sprintf("holds back the edits of %s between v%d and v%d; %s",
		firstOf(h.edits.Zones()), h.on.Activation().Version, h.over.Version, a.holdRemedy())
	switch {
	case h.stuck:
		text += "; it cannot serve later changes without these edits (see its log)"
	case len(h.dependent) > 0:
		text += "; later edits that depend on them wait too: " + firstOf(h.dependent)
	}
	code := nodeproto.CodeHeld
	if h.stuck || len(h.dependent) > 0 {
		code = nodeproto.CodeHeldBehind
		text += "; it is not ready for traffic while half of the nodes serve those"
	}
	return &AckError{Code: code, Version: newest, Message: text}
}

// firstOf returns a text such as "a, b and 7 more".
func firstOf(names []string) string {
	const listed = 2
	if len(names) <= listed {
		return strings.Join(names, " and ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:listed], ", "), len(names)-listed)
}

// describeHold makes ack name the held snapshot instead of the installed one.
func (a *Agent) describeHold(ack *Ack) {
	if a.hold == nil {
		return
	}
	ack.Held = true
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

package publish

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// countNodes sets Serving and Nodes for a change that is in all activations from since on. A held node
// counts if it serves the change. If it withholds the change, Withheld is set once no other node is
// awaited, so that a client can stop waiting.
func (v *ChangeView) countNodes(census *fleet.Census, since live.Position) {
	withholding, worst := 0, nodeproto.HoldWithholds
	for i := range census.Nodes {
		n := &census.Nodes[i]
		switch effect := v.effectOfHold(n, since); {
		case effect == nodeproto.HoldServes:
			v.Nodes++
			v.Serving++
		case effect >= nodeproto.HoldWithholds:
			withholding++
			worst = max(worst, effect)
		case census.Awaits(n):
			v.Nodes++
			if n.Acked != nil && !n.Presence.Absent() && v.servedBy(n.Acked, since) {
				v.Serving++
			}
		}
	}
	if withholding > 0 && v.Serving == v.Nodes {
		v.Withheld = change.Because(nodeproto.CodeHeldBehind, "%s", worst.Explain(plural.Count(withholding, "node")))
	}
	if v.Nodes == 0 {
		v.Nodes = withholding // zero would mean that no node is connected
	}
}

func (v *ChangeView) effectOfHold(n *fleet.Standing, since live.Position) nodeproto.HoldEffect {
	if n.Presence != nodeproto.Held || v.State != change.Published || v.Undone {
		return nodeproto.HoldUnreported
	}
	published := nodeproto.HoldPoint{Epoch: since.Epoch, Generation: since.Generation}
	return nodeproto.EffectOfHold(fleet.HoldOf(&n.Node), published, func(name string) bool {
		if zonedns.IsUpdateAuthor(v.Author.Email) {
			return false // dynamic updates pass every hold
		}
		return slices.ContainsFunc(v.Zones, func(z change.ZoneRef) bool { return z.Name.String() == name })
	})
}

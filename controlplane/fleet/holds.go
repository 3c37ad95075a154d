package fleet

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// HoldOf returns what a held node serves. It is nil without a hold, and for a node of an earlier release.
func HoldOf(n *model.Node) *nodeproto.Hold {
	if n.Acked == nil || !n.Acked.Held {
		return nil
	}
	return n.Acked.Hold
}

// holdProblem returns the problem of a held node. The message lacks its subject, the node.
func holdProblem(n *model.Node) model.Problem {
	message := fmt.Sprintf("cannot serve some edits after version %d while on hold", n.Acked.Version)
	if h := HoldOf(n); h != nil {
		message = "cannot serve some edits while on hold (serving " + nodeproto.DescribeHold(h) + ")"
	}
	return model.Problem{Code: string(problem.NodeHeld), Message: message}
}

// HeldBehind returns a problem for each zone that n's hold keeps from later versions. The messages lack
// their subject, the node.
func HeldBehind(n *model.Node) (problems []model.Problem) {
	for _, z := range nodeproto.ZonesBehind(HoldOf(n)) {
		message := fmt.Sprintf("cannot serve the changes of %s after v%d while on hold", z.Name, z.StaysAt.Version)
		if z.Unprotected {
			message += ", so pages that the live version protects may be open"
		}
		if z.Closed {
			message += "; sites that could have lost a protection in a restart get 503"
		}
		problems = append(problems, model.Problem{Zone: z.Name, Code: string(problem.HeldBehind), Message: message})
	}
	return problems
}

package fleet

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
)

// WhyNotServing returns the reason that a node has given for not serving the live version, if any.
// The message lacks its subject, the node. Only an operator gets the node's own words, which can
// mention the zones of any workspace.
func WhyNotServing(n *model.Node, live *model.SnapshotRow, operator bool) (why model.Problem, found bool) {
	ack, failure := n.Acked, n.LastError
	if ack == nil {
		return why, false
	}
	if ack.Held {
		return model.Problem{Code: string(problem.NodeHeld), Message: fmt.Sprintf("cannot serve some edits after version %d while on hold", ack.Version)}, true
	}
	current := ack.Version == live.Version && ack.ContentHash == live.ContentHash
	if failure == nil || failure.Code == nodeproto.CodeHostFailed || current {
		return why, false
	}
	why = model.Problem{Code: string(problem.VersionRejected), Message: "rejected the published configuration"}
	if failure.Version != 0 && failure.Version != live.Version {
		why.Message = fmt.Sprintf("rejected version %d and sent no status report afterwards", failure.Version)
	}
	if operator {
		why.Message += ": " + failure.Message
	}
	return why, true
}

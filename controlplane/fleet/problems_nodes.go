package fleet

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// WhyNotServing returns the reason that a node has given for not serving the live version, if any.
// The message lacks its subject, the node. Only an operator gets the node's own words, which can
// mention the zones of any workspace.
func WhyNotServing(n *model.Node, live *model.SnapshotRow, operator bool) (why model.Problem, found bool) {
	ack, failure := n.Acked, n.LastError
	if ack == nil {
		return why, false
	}
	current := ack.Version == live.Version && ack.ContentHash == live.ContentHash
	fellBack := failure != nil && failure.Code == nodeproto.CodeBootFellBack
	if fellBack && ack.Version != 0 && !current {
		const message = "could not start from the newest stored snapshot, so protections of the newer version may be missing"
		return model.Problem{Code: string(problem.VersionRejected), Message: message}, true
	}
	if ack.Held {
		return holdProblem(n), true
	}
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

// CannotWrite describes problem.DiskFailed. It lacks its subject, the node.
const CannotWrite = "cannot write to the state directory (disk_failed), so a restart can bring back an older version"

// DiskFailed reports whether a node's last report is that it cannot write its state.
func DiskFailed(n *model.Node) bool {
	return n.LastError != nil && n.LastError.Code == nodeproto.CodeDiskFailed
}

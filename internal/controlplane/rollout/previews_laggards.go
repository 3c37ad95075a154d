package rollout

import (
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// laggardWait is how long a preview waits for a node that missed the last one.
const laggardWait = 250 * time.Millisecond

// laggards remembers the nodes that missed a preview. A node that has died counts as reachable for a
// while, and would otherwise delay every publication until then.
type laggards struct{ ids sync.Map }

// forgive notes that a node is asking for previews again.
func (l *laggards) forgive(nodeID string) { l.ids.Delete(nodeID) }

// stoppedNodes returns the IDs of the nodes whose last process announced that it was stopping.
func stoppedNodes(nodes []model.Node) map[string]bool {
	stopped := map[string]bool{}
	for _, n := range nodes {
		if n.Acked != nil && n.Acked.Stopping {
			stopped[n.ID] = true
		}
	}
	return stopped
}

// enough reports whether a preview has waited long enough for the nodes that were asked. It waits for
// a stopped node only while no other has reported, because the node may be restarting, and a change
// that no node replays is published unchecked.
func (l *laggards) enough(asked []string, stopped map[string]bool, reports map[string]EvidenceReport, waited, limit time.Duration) bool {
	done := true
	for _, id := range asked {
		_, lags := l.ids.Load(id)
		switch _, reported := reports[id]; {
		case reported:
			l.ids.Delete(id)
		case stopped[id] && len(reports) > 0:
		case waited >= limit:
			l.ids.Store(id, true)
		case !lags || waited < laggardWait:
			done = false
		}
	}
	return done
}

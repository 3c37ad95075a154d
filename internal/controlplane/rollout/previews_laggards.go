package rollout

import (
	"sync"
	"time"
)

// laggardWait is how long a preview waits for a node that missed the last one.
const laggardWait = 250 * time.Millisecond

// laggards remembers the nodes that missed a preview. A node that has died counts as reachable for a
// while, and would otherwise delay every publication until then.
type laggards struct{ ids sync.Map }

// forgive notes that a node is asking for previews again.
func (l *laggards) forgive(nodeID string) { l.ids.Delete(nodeID) }

// enough reports whether a preview has waited long enough for the nodes that were asked.
func (l *laggards) enough(asked []string, reports map[string]EvidenceReport, waited, limit time.Duration) bool {
	done := true
	for _, id := range asked {
		_, lags := l.ids.Load(id)
		switch _, reported := reports[id]; {
		case reported:
			l.ids.Delete(id)
		case waited >= limit:
			l.ids.Store(id, true)
		case !lags || waited < laggardWait:
			done = false
		}
	}
	return done
}

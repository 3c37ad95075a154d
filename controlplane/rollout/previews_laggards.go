package rollout

import (
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
)

// laggardWait is how long a preview waits for a node that missed the last one.
const laggardWait = 250 * time.Millisecond

// laggards remembers the nodes that missed a preview. A node that has died counts as present for a
// while, and would otherwise delay every publication until then.
type laggards struct{ ids sync.Map }

// forgive notes that a node is asking for previews again.
func (l *laggards) forgive(nodeID string) { l.ids.Delete(nodeID) }

// absentNodes returns the absent nodes by ID.
func absentNodes(c *fleet.Census) map[string]*fleet.Standing {
	absent := map[string]*fleet.Standing{}
	for _, n := range c.Absent() {
		absent[n.ID] = n
	}
	return absent
}

// mayReply reports whether an absent node is still worth asking. One that is in contact may compare
// the change with other content than the live version, so it is asked only if there is no better one.
func mayReply(c *fleet.Census, n *fleet.Standing) bool {
	if n.Presence.InContact() {
		return c.AllAbsent()
	}
	return !c.Unreachable(n)
}

// enough reports whether a preview has waited long enough for the nodes that were asked. It waits for
// a silent node only while no other has reported, because the node may be restarting, and a change
// that no node replays is published unchecked.
func (l *laggards) enough(asked []string, absent map[string]*fleet.Standing, reports map[string]EvidenceReport, waited, limit time.Duration) bool {
	done := true
	for _, id := range asked {
		_, lags := l.ids.Load(id)
		// A held node replies promptly, and may have the only sample that shows the harm.
		outOfContact := absent[id] != nil && !absent[id].Presence.InContact()
		switch _, reported := reports[id]; {
		case reported:
			l.ids.Delete(id)
		case outOfContact && len(reports) > 0:
		case waited >= limit:
			l.ids.Store(id, true)
		case !lags || waited < laggardWait:
			done = false
		}
	}
	return done
}

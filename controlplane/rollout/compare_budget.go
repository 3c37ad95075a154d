package rollout

import (
	"slices"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// Limits on the comparison of backends, for one preview or rollout in the whole fleet.
const (
	maxComparingNodes = 8
	maxComparedURLs   = 100
)

// compareBudget returns the number of URLs that a node may request from both the old and the new
// backends. The same nodes get a share each time, so that they can reuse a recent result. A rollback
// may be an emergency, and does not wait for a comparison.
func (o *Observation) compareBudget(nodeID string) int {
	if o.Rollback && o.Preview {
		return evidence.NoComparison
	}
	nodes := o.Nodes[:min(len(o.Nodes), maxComparingNodes)]
	if o.Rollback || !slices.Contains(nodes, nodeID) {
		return 0
	}
	return maxComparedURLs / len(nodes)
}

package fleet

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// ReachedLimit is a limit that one or more nodes have reached. Since is the earliest of their times.
type ReachedLimit struct {
	problem.Reached
	Nodes     int
	NodeNames []string // for operators
}

// Summary describes the problem on one line, given the number of connected nodes.
func (l ReachedLimit) Summary(connected int) string {
	if l.NodeNames != nil {
		return NameNodes(l.NodeNames) + " " + l.Predicate()
	}
	return fmt.Sprintf("%d of %s %s", l.Nodes, plural.Count(connected, "node"), l.Predicate())
}

// reachedLimits merges the limits in the reports of nodes. The heaviest site can belong to any
// workspace, so only operators learn of it.
func reachedLimits(nodes []NodeReport, operator bool) (all []ReachedLimit) {
	for i := range nodes {
		for _, r := range nodes[i].Limits {
			at := slices.IndexFunc(all, func(l ReachedLimit) bool { return l.Limit == r.Limit })
			if at < 0 {
				at = len(all)
				all = append(all, ReachedLimit{Reached: problem.Reached{Limit: r.Limit, Since: r.Since}})
			}
			l := &all[at]
			l.Nodes++
			l.Refusing = l.Refusing || r.Refusing
			if r.Since.Before(l.Since) {
				l.Since = r.Since
			}
			if operator {
				l.Heaviest = cmp.Or(l.Heaviest, r.Heaviest)
				l.NodeNames = append(l.NodeNames, nodes[i].Node.Name)
			}
		}
	}
	// A limit that refuses clients comes first, because it explains their errors.
	slices.SortStableFunc(all, func(a, b ReachedLimit) int {
		switch {
		case a.Refusing == b.Refusing:
			return 0
		case a.Refusing:
			return -1
		}
		return 1
	})
	return all
}

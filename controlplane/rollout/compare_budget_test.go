package rollout

import (
	"strconv"
	"testing"
)

func TestComparisonsAreBoundedAcrossTheFleet(t *testing.T) {
	for _, size := range []int{1, 3, maxComparingNodes, 1000} {
		var o Observation
		for i := range size {
			o.Nodes = append(o.Nodes, strconv.Itoa(i))
		}
		nodes, urls := 0, 0
		for _, id := range o.Nodes {
			nodes, urls = nodes+min(o.compareBudget(id), 1), urls+o.compareBudget(id)
		}
		if nodes != min(size, maxComparingNodes) || urls > maxComparedURLs || urls <= maxComparedURLs-nodes {
			t.Errorf("%d nodes: %d of them compare %d URLs", size, nodes, urls)
		}
		if o.Rollback = true; o.compareBudget("0") != 0 {
			t.Errorf("%d nodes: a rollback compares backends", size)
		}
	}
}

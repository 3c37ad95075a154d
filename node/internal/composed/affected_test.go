package composed

import (
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/test/support/testseeds"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/affected"
)

func TestHostsThatAreNotAffectedServeTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, spared := startNode(t), 0
		for seed := range uint64(testseeds.Count(500)) {
			h := newHistory(n, &tally{tookEffect: map[string]bool{}}, seed)
			for _, pair := range [][2]*zone.Zone{{h.before, h.after}, {h.after, h.live}, {h.live, h.later}} {
				hosts := affected.Between(pair[0], pair[1])
				if hosts.Limited && h.isValid(pair[0]) && h.isValid(pair[1]) {
					spared += compareSpared(t, h, hosts, pair[0], pair[1])
					spared += compareSpared(t, h, hosts, pair[1], pair[0])
				}
			}
		}
		if spared == 0 {
			t.Error("no response was compared")
		}
	})
}

// compareSpared checks that other serves all that z serves outside hosts, and counts those resources.
func compareSpared(t *testing.T, h *history, hosts affected.Hosts, z, other *zone.Zone) (compared int) {
	for m := range h.public(z) {
		if hosts.Has(m.host) {
			continue
		}
		compared++
		if !h.public(other)[m] {
			t.Fatalf("only one version serves %v, which is not in %v\n%s", m, hosts, h.describe(h.live))
		}
	}
	return compared
}

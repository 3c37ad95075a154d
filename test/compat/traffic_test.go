package compat

import (
	"net"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

const (
	trafficFile    = "node/learned-checks.jsonl"
	releasedVisits = 5
)

// expectStoredVisits checks the successes of learnedPath in a stopped node's table of outcomes.
func (g gdn) expectStoredVisits(want int) {
	type row struct {
		Group string
		Usual [1]int // by class, of which the first is success
	}
	stored := readFile(g.t, g.dir, trafficFile)
	for line := range strings.Lines(stored) {
		got := decode[struct{ Outcomes row }](g.t, line).Outcomes
		if got.Group == "GET "+learnedPath && got.Usual[0] == want {
			return
		}
	}
	g.t.Errorf("want %d successes of %s, got:\n%s", want, learnedPath, stored)
}

func TestReleasedTableOfOutcomesGoesOnCounting(t *testing.T) {
	each(t, since(sixthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "node-traffic").at(freeAddr(t)).with(allowFiles)
		g = g.with(strings.Fields(readFile(t, g.dir, "env"))...)
		g.renewLearned(trafficFile)
		n := g.startNode("node")
		n.expectDNS(t, "www.example.com", dns.TypeA, "192.0.2.53")
		n.visitFrom(t, net.IPv4(127, 9, releasedVisits, 1), learnedPath)
		n.stop()
		g.expectStoredVisits(releasedVisits + 1)
	})
}

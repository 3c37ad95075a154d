package drill

import (
	"context"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/neighbours"
	"github.com/guardyn-edge/guardyn/zone"
)

// A neighbourhood works in the background of a drill. Its methods do nothing if it is nil.
type neighbourhood struct {
	d        *drill
	platform *neighbours.API
	source   *neighbours.Source
	before   *zone.Zone // the drill's zone before the change
	working  sync.WaitGroup
}

// newNeighbourhood must be called before the first publication.
func newNeighbourhood(d *drill, seed uint64) *neighbourhood {
	platform, err := neighbours.Join(d.ctx, d.API, "Acme", func(token string) *client.Client {
		c, err := client.New(d.URL, token, d.HTTP)
		d.Must(c, err)
		return c
	})
	d.Must(platform, err)
	platform.Node = func(ctx context.Context) (context.Context, string) {
		return network.NewContext(ctx, d.Local), d.Nodes[0].DNSAddr()
	}
	n := &neighbourhood{d: d, platform: platform, source: neighbours.New(seed, platform, neighbours.OtherZone)}
	d.t.Cleanup(n.working.Wait)
	return n
}

func (n *neighbourhood) report(err error) {
	if err != nil {
		n.d.t.Error(err)
	}
}

// accompany makes the other tenant publish at the same time as the change.
func (n *neighbourhood) accompany() {
	if n == nil {
		return
	}
	before, err := n.platform.Live(n.d.ctx, rig.Zone)
	n.d.Must(before, err)
	n.before = before
	n.working.Go(func() { n.report(n.source.Elsewhere(n.d.ctx)) })
}

// follow starts the edits of the drill's zone. Any earlier, the drill's commands would overwrite them,
// and its apply would publish the drafts.
func (n *neighbourhood) follow() {
	if n == nil {
		return
	}
	n.working.Wait()
	n.working.Go(func() { n.report(n.source.Follow(n.d.ctx, n.before)) })
}

func (n *neighbourhood) verify() {
	if n == nil {
		return
	}
	n.working.Wait()
	n.report(n.source.Verify(n.d.ctx))
}

// compareOutcomes checks the drills that ran both alone and among neighbours.
func compareOutcomes(t *testing.T, alone, among []result) {
	for i := range min(len(alone), len(among)) {
		a, b := alone[i], among[i]
		bothRan := a.name != "" && b.name != ""
		if bothRan && (a.state != b.state || (a.accepted > 0) != (b.accepted > 0)) {
			t.Errorf("%s: %s with %d acceptances, but among neighbours %s with %d", a.name, a.state, a.accepted, b.state, b.accepted)
		}
	}
}

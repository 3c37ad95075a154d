package probe

import (
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

func TestZoneProbeExpectsTheSerialOfTheState(t *testing.T) {
	n, z := startNode(t), site(1, "a")
	n.serve(n.snapshot(z))
	if err := n.states.Put(&zonedns.State{Name: z.Name, Head: zonedns.Head{Serial: 1000}}, nil); err != nil {
		t.Fatal(err)
	}
	p := newClient(n.c)
	if err := p.askZone(t.Context(), z.Name.String()); err != nil {
		t.Error(err)
	}
	if p.c.State = nil; p.askZone(t.Context(), z.Name.String()) == nil {
		t.Error("the probe accepted another serial")
	}
}

package fleettest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/fleettest/rig"
	"github.com/guardyn-edge/guardyn/node"
)

func TestLocalHoldLastsUntilTheMistakeIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const right, wrong = "www A 192.0.2.1", "www A 192.0.2.66"
		f := rig.NewFleet(t, 1)
		n := f.Nodes[0]
		check := func(when string, held bool) {
			t.Helper()
			time.Sleep(2 * time.Second)
			m, err := n.Lookup("www.example.com.", dns.TypeA)
			f.Must(m, err)
			if got := m.Answer[0].(*dns.A).A.String(); got != "192.0.2.1" {
				t.Fatalf("%s, the node answers %s", when, got)
			}
			status, err := f.API.Config(t.Context())
			f.Must(status, err)
			reported := status.NotServed != nil && status.NotServed.Problems[0].Code == "node_held"
			if reported != held || n.Status().Held != held {
				t.Fatalf("%s, held is %t, and the status has %+v", when, n.Status().Held, status.NotServed)
			}
		}
		for _, record := range []string{right, wrong} {
			f.Edit(record)
			f.Publish()
		}
		f.Must(n.Hold(t.Context(), node.HoldRequest{}))
		check("after the hold", true)

		for i := range 6 { // more than the node stores
			f.Edit(wrong, fmt.Sprintf("other A 192.0.2.%d", i+1))
			f.Must(f.API.Apply(t.Context(), api.ApplyRequest{AcceptDisruption: true}))
			check("after an unrelated change", true)
		}
		f.AwaitEnd(f.Propose(wrong, "other A 192.0.2.9"), barrier.Aborted)
		check("after a rollout", true)
		n.Stop()
		n.Start()
		check("after a restart", true)

		f.Edit(right, "other A 192.0.2.9")
		f.Publish()
		check("after the undo", false)
		n.Stop()
		n.Start()
		check("after another restart", false)
		f.AwaitEnd(f.Propose(right), barrier.Committed)
	})
}

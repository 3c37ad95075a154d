package fleettest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/node"
)

func TestHoldLooksPastDynamicUpdatesAndKeepsThem(t *testing.T) {
	for _, how := range []string{"default", "version"} {
		t.Run(how, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startKeyedFleet(t, 1)
				n, p := f.Nodes[0], f.pipelines(1)[0]
				p.publish(disruptive(op("set", "db", "A", "192.0.2.1")))
				u := p.addKey(client.NewTSIGKey{Name: "dhcp"})
				mistake := p.publish(disruptive(op("set", "db", "A", "192.0.2.66")))
				const hosts = 6
				for i := range hosts {
					u.want("NOERROR", fmt.Sprintf("add host%d 60 A 192.0.2.9", i))
					elapse(90 * time.Second)
				}
				wantRepaired := func(onHold bool) {
					t.Helper()
					f.wantOnHold(n, onHold)
					f.answers("db."+p.zone, dns.TypeA, "192.0.2.1")
					for i := range hosts {
						u.serves(fmt.Sprint("host", i), dns.TypeA, 1)
					}
				}
				f.Must(nil, f.Control.Close(t.Context()))
				f.restartNodes()

				preview, err := n.Hold(t.Context(), node.HoldRequest{DryRun: true})
				f.Must(preview, err)
				if preview.Changes[0].Version != mistake.Version || preview.Stored[1] != mistake.Version {
					t.Errorf("after v%d, the node stores %v, and lists %+v", mistake.Version, preview.Stored, preview.Changes[0])
				}
				var req node.HoldRequest
				if how == "version" {
					req.Version = mistake.Version - 1
				}
				f.Must(n.Hold(t.Context(), req))
				wantRepaired(true)
				f.restartNodes()
				wantRepaired(true)

				f.RestartControl()
				elapse(time.Minute)
				version := fmt.Sprint("v", mistake.Version)
				f.matches("node list", "run gdn undo "+version+`\n`)
				f.gdn(exitGood, "undo", version)
				wantRepaired(false)
			})
		})
	}
}

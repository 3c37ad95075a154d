package fleettest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestNewNodeFollowsAFleetWithoutDNS(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.DNSAddr = edgehost.Off }))
		f.edit("one", rig.Refused)
		f.Publish()
		f.prints([]string{"node", "add", "second", "--env"}, "\nGUARDYN_DNS_LISTEN=off\n")
	})
}

func TestOrdersDoNotWaitForASilentNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFleet(t, 2)
		f.edit("one", rig.Refused)
		f.Publish()
		f.Nodes[1].Stop()
		time.Sleep(80 * time.Second)
		service := f.Control.Plane()
		if nodes, err := service.Fleet().Certificates.Nodes(t.Context()); err != nil || len(nodes) != 1 || nodes[0].Empty || nodes[0].DNSOff {
			t.Errorf("an order waits for %+v, %v", nodes, err)
		}
	})
}

package fleettest_test

import (
	"context"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// advertised is a fleet of three nodes that answer with each other's addresses.
type advertised struct {
	fleet
	plane controlhost.ControlConfig
}

func startAdvertised(t *testing.T) *advertised {
	f := new(advertised)
	address := netip.MustParseAddr("198.51.100.0")
	f.fleet = startFleet(t, 3, rig.WithControl(func(c *controlhost.ControlConfig) { f.plane = *c }), rig.WithNodes(func(c *edgehost.EdgeConfig) {
		address = address.Next()
		c.ServiceAddresses = []netip.Addr{address}
	}))
	f.plane.Listen = f.Control.Addr()
	f.edit("1", f.Origin("page"))
	f.gdn(exitGood, "settings", "set", rig.Zone, "fleet_addresses=on")
	f.Publish()
	elapse(15 * time.Second)
	f.wantAddresses(3, f.Nodes...)
	return f
}

func (f *advertised) wantAddresses(want int, nodes ...*rig.Node) {
	f.t.Helper()
	for _, n := range nodes {
		answer, err := n.Lookup("www.example.com", dns.TypeA)
		f.Must(answer, err)
		if len(answer.Answer) != want {
			f.t.Fatalf("%s answers with %v, want %d addresses", n.Name, answer.Answer, want)
		}
	}
}

func (f *advertised) wantReady(want bool, nodes ...*rig.Node) {
	f.t.Helper()
	for _, n := range nodes {
		if n.Ready() != want {
			f.t.Fatalf("the readiness of %s is %t", n.Name, !want)
		}
	}
}

// wantUndisturbed checks that every node stays ready and in DNS for some time.
func (f *advertised) wantUndisturbed(d time.Duration) {
	f.t.Helper()
	for range d / time.Second {
		elapse(time.Second)
		f.wantReady(true, f.Nodes...)
		f.wantAddresses(len(f.Nodes), f.Nodes...)
	}
}

func (f *advertised) startPlane(cfg controlhost.ControlConfig) *controlhost.Control {
	plane, err := controlhost.StartControl(f.t.Context(), cfg)
	f.Must(plane, err)
	f.t.Cleanup(func() { _ = plane.Close(context.Background()) })
	return plane
}

func (f *advertised) publishRecord() {
	f.gdn(exitGood, "record", "add", rig.Zone, "new", "TXT", "text", "--publish")
}

func TestOutdatedNodeAsksForNoTraffic(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startAdvertised(t)
		stale := f.Nodes[0]
		repair := f.damageVersions(stale)
		elapse(time.Second)
		f.publishRecord()
		f.wantUndisturbed(25 * time.Second)
		elapse(15 * time.Second)
		f.wantReady(false, stale)
		f.wantAddresses(2, f.Nodes...)
		f.serves("1", "page", stale)

		f.Disconnect(stale.Name)
		elapse(16 * time.Second)
		f.wantReady(true, stale)
		f.Reconnect(stale.Name)
		repair()
		elapse(5 * time.Second)
		f.wantUndisturbed(time.Second)
	})
}

func TestHeldNodeIsNeitherAwaitedNorFenced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startAdvertised(t)
		f.gdn(exitGood, "change", "wait", f.sendMove("mistake").ID)
		elapse(time.Second)
		f.Must(f.Nodes[0].Hold(t.Context(), node.HoldRequest{}))
		f.wantUndisturbed(45 * time.Second)
		f.edit("mistake", f.Origin("page"))
		_, notes := f.gdn(exitGood, "apply", "--safe")
		wantText(t, notes, "on 2 nodes", "absent: edge-1 is on hold and serves v3 without the edits of v2")
		f.gdn(exitGood, "record", "add", rig.Zone, "other", "TXT", "text")
		f.gdn(exitGood, "apply", "--direct", "--wait")
		f.serves("1", "page", f.Nodes[0])
	})
}

func TestRemovedAndStoppedNodesLeaveDNS(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startAdvertised(t)
		f.gdn(exitGood, "node", "rm", "edge-1")
		elapse(6 * time.Second)
		f.wantReady(false, f.Nodes[0])
		f.wantAddresses(2, f.Nodes...)
		f.Nodes[0].Stop()
		f.Disconnect("edge-1")
		f.Nodes[0].Start()
		elapse(5 * time.Second)
		f.wantReady(false, f.Nodes[0])

		f.Nodes[1].Stop()
		elapse(3 * time.Second)
		f.wantAddresses(1, f.Nodes[2])
	})
}

func TestFaultsOfThePlatformFenceNoNode(t *testing.T) {
	for name, fault := range map[string]func(*advertised){
		"the control plane stops, and one node is slow to return": func(f *advertised) {
			f.Must(nil, f.Control.Close(f.t.Context()))
			f.Nodes[1].Stop()
			f.Nodes[1].Start()
			f.wantUndisturbed(40 * time.Second)
			f.Disconnect("edge-1")
			f.startPlane(f.plane)
			f.wantUndisturbed(time.Minute)
			f.Reconnect("edge-1")
		},
		"the control plane is cut off": func(f *advertised) {
			elapse(70 * time.Second)
			for _, n := range f.Nodes {
				f.Disconnect(n.Name)
			}
			f.wantUndisturbed(40 * time.Second)
			for _, n := range f.Nodes {
				f.Reconnect(n.Name)
				f.wantUndisturbed(15 * time.Second)
			}
		},
		"most nodes cannot install a version": func(f *advertised) {
			f.damageVersions(f.Nodes[0])
			f.damageVersions(f.Nodes[1])
			elapse(time.Second)
			f.publishRecord()
			f.wantUndisturbed(time.Minute)
			wantText(f.t, f.lastChange().State, client.ChangePublished)
		},
		"a backup has one node as stopped and behind, and lacks another": func(f *advertised) {
			f.Nodes[0].Stop()
			f.publishRecord()
			backup := filepath.Join(f.t.TempDir(), "backup")
			elapse(5 * time.Second)
			f.Must(nil, store.Backup(f.t.Context(), f.plane.DatabaseURL, backup))
			f.Nodes[0].Start()
			f.edit("2", f.Origin("page"))
			f.Publish()
			elapse(5 * time.Second)
			late := f.AddNode(client.NewNode{Name: "late"})
			elapse(5 * time.Second)
			f.Must(nil, f.Control.Close(f.t.Context()))
			f.plane.DatabaseURL = "sqlite:" + backup
			f.startPlane(f.plane)
			f.wantUndisturbed(90 * time.Second)
			f.wantReady(true, late)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startAdvertised(t)
				fault(f)
				f.wantUndisturbed(15 * time.Second)
			})
		})
	}
}

// No node talks to the second control plane.
func TestControlPlanesAgreeOnPresence(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startAdvertised(t)
		f.plane.Listen = ":0"
		second := f.startPlane(f.plane)
		var err error
		f.API, err = client.New("http://"+second.Addr(), f.Token, f.HTTP)
		f.Must(nil, err)
		f.Nodes[0].Crash()
		elapse(15 * time.Second)
		for range 20 {
			wantText(t, f.presenceOf("edge-1"), "silent")
			wantText(t, f.presenceOf("edge-2"), "present")
			elapse(time.Second)
		}
	})
}

func TestNoNodeIsFencedForItsDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startAdvertised(t)
		f.breakDisk(f.Nodes[0])
		f.Edit("v TXT 2")
		f.gdn(exitGood, "apply", "--direct", "--accept-disruption")
		elapse(45 * time.Second)
		f.wantReady(true, f.Nodes...)
		if got, want := f.Nodes[0].Status().Version, f.Nodes[1].Status().Version; got != want {
			t.Errorf("the node serves v%d, want v%d", got, want)
		}
	})
}

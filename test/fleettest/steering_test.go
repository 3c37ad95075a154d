package fleettest_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestDNSFailover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFleet(t, 2)
		var down atomic.Bool
		primary := f.Serve(":0", func(w http.ResponseWriter, _ *http.Request) {
			if down.Load() {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})
		expect := func(address string) {
			t.Helper()
			f.eventually(address, f.Nodes, func(n *rig.Node) error {
				m, err := n.Lookup("db."+rig.Zone, dns.TypeA)
				if err != nil || len(m.Answer) != 1 || m.Answer[0].(*dns.A).A.String() != address {
					return fmt.Errorf("got %v, %v", m, err)
				}
				return nil
			})
		}
		f.Edit("www A 192.0.2.1")
		f.Publish()
		f.putPool(rig.Zone, "primary", zone.Pool{Origins: []zone.Origin{{Name: "a", Address: primary}}, Health: new(zone.HealthCheck)})
		f.putPool(rig.Zone, "standby", zone.Pool{Origins: []zone.Origin{{Name: "b", Address: "10.0.0.9"}}})
		_, _, err := f.API.PutLoadBalancer(t.Context(), rig.Zone, "db", zone.LoadBalancer{DNSOnly: true, Pools: []string{"primary", "standby"}}, client.WriteOptions{})
		f.Must(nil, err)
		// The trial must neither request the name over HTTP nor dial the standby.
		f.AwaitEnd(f.StartRollout(&client.RolloutOptions{Mode: "coordinated", ConfirmWindow: new(client.Duration(20 * time.Second))}), barrier.Confirmed)
		expect("127.0.0.1")
		down.Store(true)
		expect("10.0.0.9")
		down.Store(false)
		expect("127.0.0.1")
	})
}

func TestFleetAddressesDropADeadNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var last byte
		f := startFleet(t, 2, rig.WithNodes(func(c *edgehost.EdgeConfig) {
			last++
			c.ServiceAddresses = []netip.Addr{netip.AddrFrom4([4]byte{198, 51, 100, last})}
		}))
		f.Edit("www A 192.0.2.1 ; proxied")
		_, _, err := f.API.PutSettings(t.Context(), rig.Zone, zone.Settings{FleetAddresses: true}, client.WriteOptions{})
		f.Must(nil, err)
		f.Publish()
		expect := func(addresses int) {
			t.Helper()
			f.eventually("the addresses", f.Nodes[:1], func(n *rig.Node) error {
				if m, err := n.Lookup("www."+rig.Zone, dns.TypeA); err != nil || len(m.Answer) != addresses || m.Answer[0].Header().Ttl != 30 {
					return fmt.Errorf("got %v, %v", m, err)
				}
				return nil
			})
		}
		expect(2)
		f.Disconnect(f.Nodes[1].Name)
		time.Sleep(30 * time.Second)
		expect(1)
	})
}

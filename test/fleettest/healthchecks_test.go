package fleettest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestNodesLearnOwnersAndReportOverdueChecks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, ctx := startFleet(t, 3), t.Context()
		silent, err := f.Local.Listen(":0") // connects, but never responds
		f.Must(silent, err)
		defer silent.Close()
		pool := zone.Pool{Health: &zone.HealthCheck{Interval: zone.Duration(time.Hour), Timeout: zone.Duration(time.Hour)}}
		for i := range 130 {
			name := fmt.Sprint("o", i)
			pool.Origins = append(pool.Origins, zone.Origin{Name: name, Address: silent.Addr().String(), HostHeader: name + ".example"})
		}
		f.Must(f.API.CreateWorkspace(ctx, client.NewWorkspace{Name: "beta", Plan: "standard"})) // one workspace needs no records
		zones := []string{"example.com", "example.org"}
		for _, name := range zones {
			f.Must(f.API.CreateZone(ctx, client.NewZone{Name: name}))
			f.putPool(name, "hung", pool)
		}
		f.Publish()
		await := func(line string, overdue bool) {
			f.eventually(line, f.Nodes, func(n *rig.Node) error {
				if err := hasLines(n.Admin("/metrics"), line); err != nil {
					return err
				}
				nodes := 0
				for _, name := range zones {
					status, err := f.API.PoolStatus(ctx, name, "hung")
					f.Must(nil, err)
					nodes += status.Overdue
				}
				if overdue && nodes < len(f.Nodes) || !overdue && nodes > 0 {
					return fmt.Errorf("the pools are overdue on %d nodes", nodes)
				}
				return nil
			})
		}
		time.Sleep(time.Minute)
		await("guardyn_edge_health_checks_overdue 4", true)
		await("guardyn_edge_managed_records_total 5", true) // two owners, the grants, and the rules for ranges and directories

		pool.Health = nil
		f.putPool(zones[0], "hung", pool)
		f.Publish()
		await("guardyn_edge_health_checks_overdue 0", false)
	})
}

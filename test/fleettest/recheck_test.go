package fleettest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestUndrainAndDuplicateToken(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f, ctx := startFleet(t, 3, database), t.Context()
		await := func(what string, done func(client.Node) bool) {
			t.Helper()
			testwait.Eventually(t, what, func() error {
				nodes, err := f.API.Nodes(ctx, client.PageOptions{})
				if err == nil && !done(nodes.Items[0]) {
					err = fmt.Errorf("%+v", nodes.Items[0])
				}
				return err
			})
		}
		first, address := f.AddNode(client.NewNode{Name: "added"}), f.Origin("page")
		f.edit("one", address)
		f.Publish()
		f.serves("one", "page")
		await("the first version", func(n client.Node) bool { return n.Version == 1 })

		f.edit("two", address)
		f.Must(f.API.UndrainNode(ctx, "added"))
		if ro := f.rollOut(withoutTrial(), barrier.Committed); ro.EpochSize != 4 {
			t.Fatalf("rollout right after the undrain: %+v", ro)
		}
		await("the second version", func(n client.Node) bool { return n.Version == 2 && !n.Duplicated })

		// The recheck goes to the first long poll that uses the token, which must not be the clone's.
		testwait.Until(t, "every node's long poll", func() bool { return f.Control.Plane().Stats().LongPolls >= 4 })
		clone := f.StartNode(first.Token)
		await("the duplicate", func(n client.Node) bool { return n.Duplicated })
		first.Stop()
		clone.Stop()
		f.edit("aborted", address)
		f.rollOut(&client.RolloutOptions{Mode: "coordinated", Deadline: new(client.Duration(100 * time.Millisecond))}, barrier.Aborted)
		f.StartNode(first.Token)
		await("a restart, behind the aborted version", func(n client.Node) bool { return !n.Duplicated && n.Version == 2 && *n.VersionsBehind == 1 })
	})
}

func TestNewNodeWithoutDatabase(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 3)
		f.edit("one", f.Origin("page"))
		f.Publish()
		made, err := f.API.CreateNode(t.Context(), client.NewNode{Name: "added"})
		f.Must(made, err)
		f.Must(nil, f.Control.Store().Close())
		f.serves("one", "page", f.StartNode(made.Secret))
	})
}

package fleettest_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/status"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func (f fleet) status(c *client.Client) *client.ConfigStatus {
	f.t.Helper()
	status, err := c.Config(f.t.Context())
	f.Must(status, err)
	return status
}

// wantDelivery checks the node counts, and that only a full count is called served.
func (f fleet) wantDelivery(c *client.Client, serving, nodes int) {
	f.t.Helper()
	s := f.status(c)
	if s.Delivery.Nodes != nodes || s.Delivery.Serving != serving || (s.Message == status.MessagePublished) != (nodes > 0 && serving == nodes && s.NotServed == nil) {
		f.t.Errorf("workspace %s: %+v and %q, want %d of %d nodes", s.Workspace, s.Delivery, s.Message, serving, nodes)
	}
}

func TestStatusCountsNodesThatServeTheCallersZones(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f, ctx := startFleet(t, 2, database), t.Context()
		all := f.pipelines(3)
		busy, quiet, leaving := all[0], all[1], all[2]
		f.Must(leaving.admin.CreateZone(ctx, client.NewZone{Name: "old.example"}))
		f.Publish()
		delivered := func(c *client.Client, n int) {
			testwait.Eventually(t, "the nodes' reports", func() error {
				if d := f.status(c).Delivery; d.Serving != n {
					return fmt.Errorf("got %+v", d)
				}
				return nil
			})
		}
		delivered(leaving.admin, 2)
		first := f.status(quiet.Client).Live.Version

		f.damageVersions(f.Nodes[1]) // it stays in contact, but installs nothing
		busy.send(changeSet(op("add", "k", "TXT", "text")))
		f.Must(nil, leaving.admin.DeleteZone(ctx, "old.example"))
		f.Must(f.API.Apply(ctx, client.ApplyRequest{AcceptDisruption: true}))
		f.wantDelivery(quiet.Client, 2, 2)
		f.wantDelivery(leaving.Client, 2, 2) // its scope excludes the deleted zone
		delivered(leaving.admin, 1)
		f.wantDelivery(leaving.admin, 1, 2)
		f.wantDelivery(busy.Client, 1, 2)

		// After a rollback, the remaining node's version is newer than the live one.
		f.damageVersions(f.Nodes[0])
		f.Must(f.API.Rollback(ctx, client.RollbackRequest{Version: first, AcceptDisruption: true, Discard: true}))
		quiet.send(changeSet(op("add", "k", "TXT", "text")))
		f.wantDelivery(busy.Client, 1, 2)
		f.wantDelivery(quiet.Client, 0, 2)
	})
}

func TestStatusWithoutReachableNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		p := f.pipelines(1)[0]
		p.publish(changeSet(op("add", "k", "TXT", "text")))
		f.wantDelivery(p.Client, 1, 1)
		f.Nodes[0].Crash()
		elapse(2 * time.Minute)
		f.wantDelivery(p.Client, 0, 1)
		if out, _ := f.gdn(exitGood, "status"); !strings.Contains(out, "Nodes that serve it: 0 of 1.") {
			t.Error(out)
		}
	})
}

func TestStatusFollowsTrialsAndTheQueue(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, ctx := startFleet(t, 2), t.Context()
		all := f.pipelines(3)
		tried, waiting, quiet := all[0], all[1], all[2]
		f.useTrials()
		waited := false
		reaches := func(p *pipeline, want client.ZoneProgress) {
			t.Helper()
			var got *client.ZoneProgress
			for range 1000 {
				s := f.status(p.Client)
				got = s.Zones.Items[0].Progress
				if got != nil && got.Reason != nil && got.Reason.Code == "rollout_open" {
					got.Reason, waited = nil, true
				}
				if got != nil && *got == want {
					if s.Message == status.MessagePublished || s.Message == status.MessageUnpublished {
						t.Errorf("message at %+v: %s", got, s.Message)
					}
					return
				}
				if f.wantDelivery(quiet.Client, 2, 2); f.status(quiet.Client).Zones.Items[0].Progress != nil {
					t.Fatal("another workspace's change shows in the status")
				}
				elapse(time.Second)
			}
			t.Fatalf("%s: progress is %+v, want %+v", p.zone, got, want)
		}
		f.Must(tried.AddRecord(ctx, tried.zone, client.RecordEdit{Name: "k", Type: "TXT", Content: "text"}))
		f.Must(f.API.Apply(ctx, client.ApplyRequest{}))
		c := waiting.send(changeSet(op("add", "k", "TXT", "text")))
		reaches(tried, client.ZoneProgress{State: "on_trial", Saved: true, Stage: 1, Stages: 2})
		reaches(waiting, client.ZoneProgress{State: "queued", Change: c.ID})
		if !waited {
			t.Error("the status does not say that the change waits for a rollout")
		}
		if out, _ := f.gdn(exitGood, "status", "--zone", tried.zone); !strings.Contains(out, "pending      t0.example  health: unknown  delegation: not checked\n  A change is on trial, in stage 1 of 2.") {
			t.Error(out)
		}
		reaches(tried, client.ZoneProgress{State: "on_trial", Saved: true, Stage: 2, Stages: 2})
		reaches(waiting, client.ZoneProgress{State: "on_trial", Change: c.ID, Stage: 1, Stages: 2})
		waiting.await(c, client.ChangeServed)
		for _, p := range all {
			f.wantDelivery(p.Client, 2, 2)
		}
	})
}

func TestStatusExplainsAutomaticPublishing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, ctx := startFleet(t, 1), t.Context()
		all := f.pipelines(2)
		safe, risky := all[0], all[1]
		f.gdn(exitGood, "cluster", "set", "auto_publish=safe")
		f.Must(safe.AddRecord(ctx, safe.zone, client.RecordEdit{Name: "k", Type: "TXT", Content: "text"}))
		if s := f.status(safe.Client); !strings.Contains(s.Message, "will be published automatically") || s.Zones.Items[0].Progress.State != "automatic" {
			t.Errorf("a safe edit: %+v", s)
		}
		f.Must(risky.admin.ImportZone(ctx, risky.zone, strings.NewReader("www 300 A 192.0.2.2"), client.ImportOptions{Replace: true, YesDelete: true}))
		elapse(time.Minute)
		f.wantDelivery(safe.Client, 1, 1)
		s := f.status(risky.Client)
		z := s.Zones.Items[0]
		if !strings.Contains(s.Message, "review") || z.State != "pending" || z.Progress.State != "review" || !strings.Contains(z.Progress.Reason.Message, "www") {
			t.Errorf("a disruptive edit: %q, %+v", s.Message, z.Progress)
		}
	})
}

func TestStatusNamesWhoRolledBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		p := f.pipelines(1)[0]
		wantStatus := func(pattern string) {
			t.Helper()
			if out, _ := f.gdn(exitGood, "status"); !regexp.MustCompile(pattern).MatchString(out) {
				t.Errorf("the status does not match %q:\n%s", pattern, out)
			}
		}
		kept := p.publish(changeSet(op("add", "a", "TXT", "text")))
		p.publish(changeSet(op("add", "b", "TXT", "text")))
		wantStatus(`activated .* by ci@t0.example.*\n[^ ]`)

		f.gdn(exitGood, "rollback", fmt.Sprint(kept.Version), "--accept-disruption", "--discard", "--wait")
		wantStatus(`activated .* by operator@example.com\n +created .* by ci@t0.example`)
		if status, err := p.admin.Config(t.Context()); err != nil || status.Live.ReactivatedBy != "" {
			t.Errorf("a tenant sees %+v, %v", status, err)
		}

		f.useTrials()
		p.send(changeSet(op("add", "c", "TXT", "text")))
		f.AwaitGeneration(f.Rollout(client.CurrentRollout).Generation, f.Nodes...)
		f.gdn(exitGood, "rollout", "revert")
		wantStatus(`activated again [^b]*\n +created .* by ci@t0.example`)
	})
}

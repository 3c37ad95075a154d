package controlplane_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestUndoneZoneShowsItsOwnReason(t *testing.T) {
	t.Parallel()
	fleets(t, 1, func(f *fleet) {
		t := f.t
		f.twoControlPlanes()
		f.changePolicy(rollout.PolicyEdit{TrialEdit: rollout.TrialEdit{Bake: new("1h")}})
		// report fails the given hosts, by zone.
		report := func(id barrier.RolloutID, hosts map[string]string) {
			e := rollout.NodeEvidence{Switched: true, ElapsedMS: 5000}
			for name, host := range hosts {
				e.Subjects = append(e.Subjects, evidence.TrafficSubject{
					Zone: name, Host: host, HTTPChanged: true,
					Before: evidence.TrafficCounts{Requests: 500}, After: evidence.TrafficCounts{Requests: 50, ServerErrors: 50},
				})
			}
			got(f.svc.Rollout().Evidence.Report(t.Context(), f.members[0], string(id), e))(t)
		}
		both := map[string]string{"example.com": "www.example.com", "example.net": "www.example.net"}
		const own = "www.example.com: 50 of 50 requests returned 5xx"
		f.zone(t, f.stranger, "example.net")
		revert := func(hosts map[string]string) {
			ro := f.propose(time.Minute)
			f.commit(ro.Ref)
			report(ro.ID, hosts)
			f.ok(f.cohort.Revert(t.Context(), ro.Ref, barrier.ByClaim(f.token), f.reviewed(barrier.Wait, 30*time.Second).Fail))
		}
		revert(map[string]string{"example.net": "www.example.net"})
		if plan := f.apply(t, publish.ApplyRequest{DryRun: true, AcceptDisruption: true, Scope: only("example.com")}).Plan; plan.Zones[0].Undone != "" {
			t.Errorf("a zone that the trial did not blame is marked: %+v", plan.Zones[0])
		}
		revert(both)
		f.wantReason(t, model.ZoneRolledBack, own)

		ro := f.propose(time.Minute)
		f.commit(ro.Ref)
		got(f.svc.Rollout().Rollouts.RevertRollout(t.Context(), f.operator, string(ro.ID), "example.net is down"))(t)
		f.wantReason(t, model.ZoneRolledBack, "by an operator")

		ro = f.propose(time.Minute)
		f.commit(ro.Ref)
		f.confirm(ro.Ref)
		report(ro.ID, both)
		testwait.Until(f.t, "the bake rolls back", func() bool { return f.evidenceOf(ro.ID).Bake.State == evidence.BakeRolledBack })
		f.wantReason(t, model.ZoneRolledBack, own)
	})
}

func TestPlanNamesTheVersionOfARolledBackChange(t *testing.T) {
	t.Parallel()
	const traced = 100
	w := newWorld(t)
	publishNext := func(names ...string) {
		for _, name := range names {
			w.zone(t, w.editor, name)
		}
		w.apply(t, publish.ApplyRequest{})
	}
	var names []string
	for i := range traced + 1 {
		names = append(names, fmt.Sprintf("z%d.example", i))
	}
	publishNext("first.example")
	publishNext(names...)
	publishNext("unrelated.example")
	w.rollback(t, publish.RollbackRequest{Version: 1, AcceptDisruption: true})
	text := w.apply(t, publish.ApplyRequest{DryRun: true, Scope: only(names...)}).Plan.Text(false)
	if strings.Count(text, "rolled back from version 2") != traced || strings.Count(text, "rolled back from version 3") != 1 {
		t.Errorf("want version 2 for %d zones, and the live version 3 beyond the limit:\n%s", traced, text)
	}
}

package fleettest_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// site returns the change that proxies www to an origin.
func site(origin string) client.ChangeSet {
	www := op("set", "www", "A", "192.0.2.1")
	www.Proxied = new(true)
	return disruptive(www, client.Operation{
		Op: "set", Kind: "pool", Name: "default", Value: fmt.Appendf(nil, `{"origins":[{"name":"a","address":%q}]}`, origin),
	})
}

// withSites gives each pipeline a working site that has had visitors. The broken origin passes
// the comparison of backends, so that only a trial stops it.
func (f fleet) withSites(pipelines ...*pipeline) (good, broken string) {
	good = f.Origin("page")
	for _, p := range pipelines {
		p.publish(site(good))
		for _, n := range f.Nodes {
			for range 5 {
				if resp, _, err := n.Request("http://www." + p.zone + "/"); err != nil || resp.StatusCode != 200 {
					f.t.Fatal(resp, err)
				}
			}
		}
	}
	return good, f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Guardyn-Repeat") == "" {
			w.WriteHeader(500)
		}
		fmt.Fprint(w, "page")
	})
}

// together queues the changes that send makes, so that they share a version.
func (f fleet) together(send func()) {
	f.t.Helper()
	f.Must(f.API.SetFreeze(f.t.Context(), client.Freeze{Frozen: true}))
	send()
	f.Must(f.API.SetFreeze(f.t.Context(), client.Freeze{}))
}

func TestOnlyHarmfulChangesAreBlamed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		pipelines := f.pipelines(10)
		bad := pipelines[3]
		_, broken := f.withSites(bad)
		f.useTrials()
		var wg sync.WaitGroup
		f.together(func() {
			for i, p := range pipelines {
				switch {
				case p == bad:
					// Two changes of the blamed zone must be told apart.
					harmless, harmful := p.send(changeSet(op("add", "k", "TXT", "text"))), p.send(site(broken))
					wg.Go(func() { p.await(harmless, client.ChangeServed) })
					wg.Go(func() {
						if c := p.await(harmful, client.ChangeReverted); c.Reason.Code != "harmful" || strings.Contains(c.Reason.Message, "edge-") {
							t.Errorf("reason: %+v", c.Reason)
						}
					})
				case i%2 == 0:
					c := p.send(changeSet(op("add", "k", "TXT", "text")))
					wg.Go(func() { p.await(c, client.ChangeServed) })
				default:
					f.Must(p.AddRecord(t.Context(), p.zone, client.RecordEdit{Name: "k", Type: "TXT", Content: "text"}))
					res, err := p.Apply(t.Context(), client.ApplyRequest{Queue: true})
					f.Must(res, err)
					wg.Go(func() { p.await(res.Change, client.ChangeServed) })
				}
			}
		})
		wg.Wait()
		for _, p := range pipelines {
			f.answers("k."+p.zone, dns.TypeTXT, "text")
			p.wantPending(false) // the reverted change left no draft
		}
	})
}

func TestFailingWorkspaceIsTriedAloneAndLater(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		pipelines := f.pipelines(2)
		bad, good := pipelines[0], pipelines[1]
		_, broken := f.withSites(bad)
		f.useTrials()
		for range 2 {
			bad.await(bad.send(site(broken)), client.ChangeReverted)
		}
		var third, innocent *client.Change
		f.together(func() { third, innocent = bad.send(site(broken)), good.send(changeSet(op("add", "k", "TXT", "text"))) })
		innocent, third = good.await(innocent, client.ChangeServed), bad.await(third, client.ChangeReverted)
		if third.Version != innocent.Version+1 || third.UpdatedAt.Sub(third.CreatedAt) < 25*time.Second {
			t.Errorf("the failing workspace's change %+v did not wait for %+v", third, innocent)
		}
	})
}

func TestEmergencyRollbackGoesFirst(t *testing.T) {
	for _, scope := range []*client.Scope{{Zones: []string{rig.Zone}}, nil} {
		t.Run(fmt.Sprint(scope), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 2)
				pipelines := f.pipelines(2)
				f.Edit("www A 192.0.2.66")
				f.Publish()
				f.useTrials()
				onTrial := pipelines[0].send(changeSet(op("add", "k", "TXT", "text")))
				elapse(2 * time.Second)
				waiting := pipelines[1].send(changeSet(op("add", "k", "TXT", "text")))
				if onTrial.State != client.ChangeOnTrial || waiting.State != client.ChangeQueued {
					t.Fatalf("the changes are %s and %s", onTrial.State, waiting.State)
				}
				_, err := f.API.Apply(t.Context(), client.ApplyRequest{Scope: scope, AcceptDisruption: true})
				wantCode(t, err, "rollout_open")
				pipelines[0].refuses(changeSet(op("set", "bad", "A", "x")), "problems")

				began := time.Now()
				f.Must(f.API.Rollback(t.Context(), client.RollbackRequest{Emergency: true, Scope: scope, Version: 1}))
				if f.answers("www.example.com", dns.TypeA, "192.0.2.1"); time.Since(began) > 2*time.Second {
					t.Errorf("the rollback took %s of virtual time", time.Since(began))
				}
				pipelines[0].await(onTrial, client.ChangeServed)
				pipelines[1].await(waiting, client.ChangeServed)
				f.answers("www.example.com", dns.TypeA, "192.0.2.1")
			})
		})
	}
}

func TestQueuedApplyPublishesWhatWasReviewed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		p, ctx := f.pipelines(1)[0], t.Context()
		f.useTrials()
		f.Edit("www A 192.0.2.1", "reviewed TXT text")
		plan, err := f.API.Plan(ctx, client.PlanOptions{})
		f.Must(plan, err)
		p.publish(changeSet(op("add", "a", "TXT", "text")))
		p.send(changeSet(op("add", "b", "TXT", "text")))
		res, err := f.API.Apply(ctx, client.ApplyRequest{Queue: true, ExpectedContentHash: plan.PlanHash})
		if f.Must(res, err); res.Reason != "queued" {
			t.Fatalf("got %+v", res)
		}
		f.Edit("www A 192.0.2.1", "reviewed TXT text", "draft TXT text")
		(&pipeline{Client: f.API, f: f}).await(res.Change, client.ChangeServed)
		f.answers("reviewed.example.com", dns.TypeTXT, "text")
		f.answers("draft.example.com", dns.TypeTXT)
		f.answers("b.t0.example", dns.TypeTXT, "text")
	})
}

func TestWaitingChangeIsRefusedAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		pipelines := f.pipelines(2)
		f.useTrials()
		pipelines[0].send(changeSet(op("add", "k", "TXT", "text")))
		pipelines[1].refuses(changeSet(op("set", "www", "CNAME", "example.com.")), "problems")
		if ro := f.Rollout(client.CurrentRollout); !ro.Open {
			t.Errorf("the refusal waited for %+v", ro)
		}
	})
}

func TestChangeSurvivesTheFailureOfANode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 3)
		p := f.pipelines(1)[0]
		f.useTrials()
		c := p.send(changeSet(op("add", "k", "TXT", "text")))
		first := f.Rollout(client.CurrentRollout)
		f.AwaitGeneration(first.Generation, f.Nodes[0])
		f.Nodes[2].Stop()
		f.AwaitEnd(first.ID, barrier.Reverted)
		elapse(time.Minute)
		f.Nodes[2].Start()
		p.await(c, client.ChangeServed)
	})
}

func TestFreeze(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 1, database)
		p, ctx := f.pipelines(1)[0], t.Context()
		f.Edit("www A 192.0.2.66")
		f.Publish()
		f.Must(f.API.SetFreeze(ctx, client.Freeze{Frozen: true, Reason: "incident at another tenant"}))
		if got, err := p.Freeze(ctx); err != nil || !got.Frozen || got.Reason != "" || got.By != "" {
			t.Errorf("a tenant sees %+v, %v", got, err)
		}
		kept, dropped := p.send(changeSet(op("add", "k", "TXT", "kept"))), p.send(changeSet(op("add", "k", "TXT", "dropped")))
		if kept.State != client.ChangeQueued || kept.Reason.Code != "publishing_frozen" {
			t.Errorf("got %+v", kept)
		}
		for range 2 {
			f.Must(p.CancelChange(ctx, dropped.ID))
		}
		for _, c := range []*client.Client{p.Client, f.API} {
			_, err := c.Apply(ctx, client.ApplyRequest{})
			wantCode(t, err, "publishing_frozen")
		}
		f.Must(f.API.Rollback(ctx, client.RollbackRequest{AcceptDisruption: true, Scope: &client.Scope{Zones: []string{rig.Zone}}}))
		f.Edit("www A 192.0.2.2")
		f.Must(f.API.Apply(ctx, client.ApplyRequest{AcceptDisruption: true, Scope: &client.Scope{Zones: []string{rig.Zone}}, Rollout: &client.RolloutOptions{Override: "fix"}}))
		f.answers("www.example.com", dns.TypeA, "192.0.2.2")
		f.answers("k.t0.example", dns.TypeTXT)

		f.Must(f.API.SetFreeze(ctx, client.Freeze{}))
		p.await(kept, client.ChangeServed)
		p.await(dropped, client.ChangeCancelled)
		f.answers("k.t0.example", dns.TypeTXT, "kept")
		_, err := p.CancelChange(ctx, kept.ID)
		wantCode(t, err, "change_state")
	})
}

func TestPipelineSeesOnlyTheProgressOfASharedRollout(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		pipelines := f.pipelines(3)
		p, neighbour, outsider := pipelines[0], pipelines[1], pipelines[2]
		f.useTrials()
		var own, other *client.Change
		f.together(func() {
			own, other = p.send(changeSet(op("add", "k", "TXT", "text"))), neighbour.send(changeSet(op("add", "k", "TXT", "text")))
		})
		own, other = p.await(own, client.ChangeServed), neighbour.await(other, client.ChangeServed)
		ro, err := p.Rollout(t.Context(), own.Rollout)
		if f.Must(ro, err); own.Rollout != other.Rollout || ro.State != "confirmed" || ro.Message != "" || len(ro.Members) > 0 {
			t.Errorf("got %+v for the changes %+v and %+v", ro, own, other)
		}
		_, err = outsider.Rollout(t.Context(), own.Rollout)
		wantCode(t, err, "not_found")
	})
}

func TestZoneRollbackWaitsForItsTurn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		p := f.pipelines(1)[0]
		f.Edit("www A 192.0.2.66")
		f.Publish()
		f.useTrials()
		first := p.send(changeSet(op("add", "k", "TXT", "text")))
		f.gdn(exitGood, "rollback", "--zone", rig.Zone, "--accept-disruption", "--discard", "--wait")
		f.answers("www.example.com", dns.TypeA, "192.0.2.1")
		(&pipeline{Client: f.API, f: f, zone: rig.Zone}).wantPending(false)
		if c := p.await(first, client.ChangeServed); c.Version != first.Version {
			t.Errorf("the rollback interrupted %+v", c)
		}
	})
}

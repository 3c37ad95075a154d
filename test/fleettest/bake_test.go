package fleettest_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// baking is a tenant's site whose move to a new origin is in its bake.
type baking struct {
	*pipeline
	neighbour *pipeline
	others    []*pipeline // the neighbour and any further tenants
	rollout   string
	failing   *atomic.Bool // makes the new origin return 500
}

// startBake confirms the move of a site, together with any other operations.
func startBake(t *testing.T, bake string, tenants int, also ...client.Operation) baking {
	f := startFleet(t, 2)
	pipelines := f.pipelines(tenants)
	b := baking{pipeline: pipelines[0], neighbour: pipelines[1], others: pipelines[1:], failing: new(atomic.Bool)}
	b.publish(addText("old"))
	f.withSites(b.pipeline)
	f.reports(map[string]any{"cohort": true, "stale": false})
	f.gdn(exitGood, "cluster", "set", "rollout=coordinated", "confirm_window=10m", "soak=1s", "bake="+bake)
	move := site(f.Serve(":0", func(w http.ResponseWriter, _ *http.Request) {
		if b.failing.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "new")
	}))
	move.Operations = append(move.Operations, also...)
	b.publish(move)
	b.rollout = f.Rollout(client.CurrentRollout).ID
	return b
}

// visit requests a page from each node five times in one second, and returns the last body.
func (b baking) visit(path string) (body string) {
	for range 5 {
		for _, n := range b.f.Nodes {
			_, body, _ = n.Request("http://www." + b.zone + path)
		}
		elapse(200 * time.Millisecond)
	}
	return body
}

// rollbackSeconds allows for the time that failures must last before a bake rolls back.
const rollbackSeconds = 27

// wantRollback breaks the new origin, and checks that the old one is back in time.
func (b baking) wantRollback(seconds int) {
	b.f.t.Helper()
	b.failing.Store(true)
	for i := range seconds {
		if b.visit("/page") == "page" {
			b.f.t.Logf("rolled back within %d s", i+1)
			return
		}
	}
	b.f.t.Fatalf("not rolled back after %d s: %+v", seconds, b.bake())
}

// wantNoRollback sends requests for a path, and checks that the bake finds no harm in them.
func (b baking) wantNoRollback(path string) {
	b.f.t.Helper()
	for range 10 {
		b.visit(path)
	}
	if bake := b.bake(); len(bake.Rollbacks) > 0 {
		b.f.t.Fatalf("rolled back: %+v", bake.Rollbacks)
	}
}

func (b baking) bake() *client.BakeStatus { return b.f.Rollout(b.rollout).Evidence.Bake }

// unbaked publishes the zone's next change without a trial or bake.
func (b baking) unbaked(set client.ChangeSet) {
	b.f.gdn(exitGood, "cluster", "set", "rollout=direct", "confirm_window=0", "bake=0")
	b.publish(set)
}

// wantWarning checks the codes of the warnings about bakes that a tenant sees.
func (p *pipeline) wantWarning(want ...string) {
	p.f.t.Helper()
	status, err := p.ZoneStatus(p.f.t.Context(), p.zone)
	p.f.Must(status, err)
	var got []string
	for _, w := range status.Zones.Items[0].Warnings {
		if strings.HasPrefix(w.Code, "bake_") {
			got = append(got, w.Code)
		}
	}
	if !slices.Equal(got, want) {
		p.f.t.Errorf("%s has the warnings %+v, want %q", p.zone, status.Zones.Items[0].Warnings, want)
	}
}

func addText(name string) client.ChangeSet { return changeSet(op("add", name, "TXT", "text")) }

func blockPath(path string) client.ChangeSet {
	return disruptive(client.Operation{
		Op: "set", Kind: "ruleset", Name: "custom",
		Value: fmt.Appendf(nil, `[{"expression":"http.path == \"%s\"","action":"block"}]`, path),
	})
}

func TestBakeRollsBackPromptly(t *testing.T) {
	for name, step := range map[string]func(baking) (after func()){
		"no other change": func(baking) func() { return func() {} },
		"TXT record in the zone": func(b baking) func() {
			b.publish(addText("k"))
			return func() {
				for range 10 {
					b.visit("/page")
				}
				b.f.answers("k."+b.zone, dns.TypeTXT, "text")
				b.wantWarning()
			}
		},
		"many other rollouts": func(b baking) func() {
			for _, p := range b.others {
				p.publish(addText("k"))
			}
			elapse(time.Minute)
			return func() { b.f.answers("k."+b.neighbour.zone, dns.TypeTXT, "text") }
		},
		"open trial of another zone": func(b baking) func() {
			b.f.gdn(exitGood, "cluster", "set", "soak=35s")
			c := b.neighbour.send(addText("k"))
			return func() { b.neighbour.await(c, client.ChangeServed) }
		},
		"reverted move to a third origin": func(b baking) func() {
			move := site(rig.Refused)
			move.Operations = append(move.Operations, client.Operation{Op: "set", Kind: "settings", Value: []byte(`{"no_compare":true}`)})
			b.await(b.send(move), client.ChangeReverted)
			b.wantNoRollback("/page")
			return func() {}
		},
		"harmless rule without a baseline": func(b baking) func() {
			b.publish(blockPath("/admin"))
			b.wantNoRollback("/page")
			return func() {}
		},
		"intended block without a bake": func(b baking) func() {
			b.unbaked(blockPath("/admin"))
			b.wantNoRollback("/admin")
			return func() {}
		},
		"intended removal without a bake": func(b baking) func() {
			b.unbaked(disruptive(op("delete", "old", "TXT")))
			for range 50 {
				b.f.answers("old."+b.zone, dns.TypeTXT)
			}
			b.wantNoRollback("/page")
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				b := startBake(t, "30m", 11)
				after := step(b)
				b.wantRollback(rollbackSeconds)
				after()
			})
		})
	}
}

func TestBakeRollsBackWithoutReviewAndTellsTheWorkspace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b, ctx := startBake(t, "30m", 2), t.Context()
		me, err := b.admin.Whoami(ctx)
		b.f.Must(me, err)
		b.f.Must(b.admin.RequireReview(ctx, me.Workspace, true))
		b.wantRollback(rollbackSeconds)
		elapse(10 * time.Second)
		log, err := b.admin.Audit(ctx, client.AuditOptions{})
		b.f.Must(log, err)
		var actions []string
		for _, e := range log.Items[:3] {
			actions = append(actions, e.Action+" "+e.Target)
		}
		if actions[0] != "zone.rollback "+b.zone || actions[2] != "zone.publish "+b.zone {
			t.Errorf("the workspace's log ends with %q", actions)
		}
	})
}

// Neither later change handles the failing requests differently. The second replaces the first, whose
// rollout is still watched for another zone.
func TestBakeUndoesOnlyTheResponsibleChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "30m", 2)
		var first *client.Change
		b.f.together(func() {
			first = b.send(blockPath("/one"))
			b.neighbour.send(addText("k"))
		})
		b.await(first, client.ChangeServed)
		b.publish(blockPath("/two"))
		b.wantRollback(rollbackSeconds)
		if body := b.visit("/two"); body == "page" {
			t.Error("the later block was undone too")
		}
	})
}

func TestHistoryNamesTheVersionThatABakeUndid(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "30m", 2)
		moved := fmt.Sprint("v", b.f.Rollout(b.rollout).Version)
		b.publish(addText("later"))
		b.wantRollback(rollbackSeconds)
		b.f.matches("history --zone "+b.zone, "undo of "+moved+" ", "!rollback to")

		// An operator's rollback drops the later edits too, so it does return to a version.
		b.f.gdn(exitGood, "rollback", moved, "--zone", b.zone, "--emergency")
		b.f.matches("history --zone "+b.zone, "rollback to "+moved+" ")
	})
}

func TestBakeIsNotBlamedForALaterChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "30m", 2)
		b.wantNoRollback("/page")
		b.publish(blockPath("/admin"))
		for range rollbackSeconds {
			b.visit("/admin")
		}
		b.f.strangerGets("http://www."+b.zone+"/admin", http.StatusForbidden)
		b.wantNoRollback("/page")
		b.wantRollback(rollbackSeconds)
	})
}

func TestBakeKeepsEditsThatCannotHaveCausedHarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "30m", 2, op("add", "k", "TXT", "text"))
		b.unbaked(site(rig.Refused))
		b.wantNoRollback("/page")
		b.f.answers("k."+b.zone, dns.TypeTXT, "text")
	})
}

func TestStatusReportsABakeThatStopsEarly(t *testing.T) {
	t.Run("replaced", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			b := startBake(t, "3m", 2)
			b.wantWarning()
			b.unbaked(site(b.f.Origin("third")))
			elapse(2 * time.Second)
			b.wantWarning("bake_stopped")
			b.neighbour.wantWarning()
			if state := b.bake().State; state != "stopped" {
				t.Errorf("the bake is %s", state)
			}
			elapse(3 * time.Minute)
			b.wantWarning()
		})
	})
	t.Run("replaced by a change with a bake", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			b := startBake(t, "3m", 2)
			b.publish(site(b.f.Origin("third")))
			elapse(2 * time.Second)
			b.wantWarning()
			if state := b.bake().State; state != "stopped" {
				t.Errorf("the bake is %s", state)
			}
		})
	})
	t.Run("undone", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			b := startBake(t, "3m", 2)
			b.f.gdn(exitGood, "rollback", "--zone", b.zone, "--emergency", "--discard")
			elapse(2 * time.Second)
			b.wantWarning()
			b.unbaked(addText("later"))
			elapse(2 * time.Second)
			b.wantWarning()
		})
	})
	t.Run("node stops", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			b := startBake(t, "3m", 2)
			b.f.Nodes[0].Stop()
			elapse(100 * time.Second)
			b.wantWarning("bake_incomplete")
			elapse(90 * time.Second)
			if state := b.bake().State; state != "incomplete" {
				t.Errorf("the bake is %s", state)
			}
		})
	})
}

func TestQuietBakePasses(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "200s", 2)
		b.publish(addText("k"))
		elapse(140 * time.Second)
		b.wantWarning()
		elapse(time.Minute)
		if bake := b.bake(); bake.State != "passed" {
			t.Errorf("got %+v, %+v", bake, bake.Health)
		}
	})
}

func TestRevertOfThePlatformMarksOnlyBlamedZones(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		p := f.pipelines(1)[0]
		f.edit("1", f.Origin("page"))
		f.Publish()
		f.useTrials()
		f.breakOrigin("2")
		f.Must(p.AddRecord(t.Context(), p.zone, client.RecordEdit{Name: "k", Type: "TXT", Content: "text"}))
		f.AwaitEnd(f.StartRollout(inStages()), barrier.Reverted)
		elapse(5 * time.Second)
		plan, err := f.API.Plan(t.Context(), client.PlanOptions{})
		f.Must(plan, err)
		for _, z := range plan.Zones {
			if blamed := fmt.Sprint(z.Name) == rig.Zone; (z.Undone != "") != blamed || z.Disruptive != blamed {
				t.Errorf("got %+v", z)
			}
		}
		f.gdn(exitGood, "cluster", "set", "auto_publish=safe")
		elapse(time.Minute)
		f.answers("k."+p.zone, dns.TypeTXT, "text")
		f.wantConsent(true)
	})
}

func TestBakesRollbackMarksNoInterruptedZone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "30m", 2)
		f := b.f
		f.Edit("www A 192.0.2.1", "k TXT text")
		id := f.StartRollout(window(10*time.Minute, time.Minute))
		b.wantRollback(rollbackSeconds)
		f.WantState(id, barrier.Reverted)
		f.gdn(exitGood, "cluster", "set", "auto_publish=safe")
		elapse(time.Minute)
		f.answers("k."+rig.Zone, dns.TypeTXT, "text")
	})
}

func TestUndoOfAWarnedBlockThatMatchedNoSample(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		for range 12 {
			f.crowd(12, "GET", homePage)
		}
		f.block(`"session" in http.cookies`)
		out, _ := f.gdn(exitGood, "apply", "--safe")
		for i := range 60 {
			f.visitFrom(i*7%12, f.Nodes[i%2], "GET", homePage+"account", "Cookie", "session=1")
			for j := range 7 {
				f.visitFrom((i+j)%12, f.Nodes[j%2], "GET", homePage)
			}
			elapse(1600 * time.Millisecond)
		}
		f.wantFailure("custom rule 1")
		f.succeeds("undo LAST")
		if body := f.crowd(1, "GET", homePage, "Cookie", "session=1"); body != "page" {
			status, _ := f.gdn(exitGood, "status")
			t.Errorf("a signed-in visitor still gets %q after:\n%s\n%s", body, out, status)
		}
	})
}

func TestSplitSessionsAreNeverCalledHealthy(t *testing.T) {
	for name, safe := range map[string]bool{"replay before the rollout": true, "replay in the vote": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) { splitSessions(t, safe) })
		})
	}
}

func splitSessions(t *testing.T, safe bool) {
	f := startFleet(t, 1)
	pipelines := f.pipelines(2)
	p, neighbour := pipelines[0], pipelines[1]
	first, _ := f.withSites(p)
	for range 5 {
		_, _, err := f.Nodes[0].Request("http://www."+p.zone+"/", "Cookie", "session=0123456789abcdef")
		f.Must(nil, err)
	}
	f.reports(map[string]any{"cohort": true, "stale": false})
	f.gdn(exitGood, "cluster", "set", "rollout=coordinated", "confirm_window=10m", "soak=1s", "bake=3m")
	origins := fmt.Appendf(nil, `{"origins":[{"name":"a","address":%q},{"name":"b","address":%q}]}`, first, f.Origin("page"))
	set := changeSet(client.Operation{Op: "set", Kind: "pool", Name: "default", Value: origins})
	set.AcceptDisruption = !safe
	p.publish(set)
	b := baking{pipeline: p, rollout: f.Rollout(client.CurrentRollout).ID}
	b.wantNoRollback("/")

	if health := b.bake().Health; health.Verdict != "inconclusive" || !strings.Contains(health.Summary, "stay signed in") {
		t.Errorf("the bake is %s: %s", health.Verdict, health.Summary)
	}
	p.wantWarning("bake_blind")
	neighbour.wantWarning()
	elapse(3 * time.Minute)
	p.wantWarning()
}

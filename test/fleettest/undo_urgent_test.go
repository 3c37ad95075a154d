package fleettest_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// An incident is a tenant's site that has just been moved to the wrong origin.
type incident struct {
	*pipeline
	tenant    fleet // runs commands as a member of the workspace
	neighbour *pipeline
	mistake   string       // the ID of the change
	failing   *atomic.Bool // makes the right origin return 500
	control   controlhost.ControlConfig
}

var operatorCommand = regexp.MustCompile(`(?m)as an operator[a-z ]*, run: gdn (.*)$`)

func startIncident(t *testing.T, nodes int) *incident {
	in := new(incident)
	f := startFleet(t, nodes, rig.WithControl(func(c *controlhost.ControlConfig) { in.control = *c }))
	pipelines := f.pipelines(2)
	in.pipeline, in.neighbour = pipelines[0], pipelines[1]
	in.tenant, _ = in.as("deploy", "editor", &client.TokenScope{Actions: []string{"edit", "publish"}})
	var right string
	right, in.failing = f.flakyOrigin()
	in.publish(site(right))
	f.withSites(in.neighbour)
	f.setText("v", "1")
	f.reports(map[string]any{"cohort": true, "stale": false})
	in.mistake = in.publish(site(f.Origin("page"))).ID
	return in
}

// wantOrigin checks whether the nodes, by default all, use the right origin.
func (in *incident) wantOrigin(right bool, nodes ...*rig.Node) {
	in.f.t.Helper()
	if nodes == nil {
		nodes = in.f.Nodes
	}
	was := in.failing.Swap(true) // only the status tells the origins apart
	defer in.failing.Store(was)
	for _, n := range nodes {
		resp, _, err := n.Request("http://www." + in.zone + "/")
		in.f.Must(resp, err)
		if got := resp.StatusCode == http.StatusInternalServerError; got != right {
			in.f.t.Fatalf("%s uses the right origin: %t, want %t", n.Name, got, right)
		}
	}
}

// repairs checks that a command ends the incident on the first node within two seconds.
func (in *incident) repairs(by fleet, command ...string) {
	in.f.t.Helper()
	deadline := time.Now().Add(2 * time.Second)
	by.gdn(exitGood, append(command, "--wait=false")...)
	if late := time.Since(deadline); late > 0 {
		in.f.t.Fatalf("gdn %v is %s late", command, late)
	}
	elapse(time.Until(deadline))
	in.wantOrigin(true, in.f.Nodes[0])
}

// restartControl replaces the control plane, and calls between while there is none.
func (in *incident) restartControl(between func()) {
	f := in.f
	in.control.Listen = f.Control.Addr()
	f.Must(nil, f.Control.Close(f.t.Context()))
	between()
	plane, err := controlhost.StartControl(f.t.Context(), in.control)
	f.Must(plane, err)
	f.t.Cleanup(func() { f.Must(nil, plane.Close(context.Background())) })
	f.Control = plane
}

// skipDay lets a day pass. Nothing runs during it, which keeps that cheap.
func (in *incident) skipDay() {
	for _, n := range in.f.Nodes {
		n.Stop()
	}
	in.restartControl(func() { elapse(24 * time.Hour) })
	for _, n := range in.f.Nodes {
		n.Start()
	}
	elapse(15 * time.Second)
}

// startTrial starts the trial of a move of the neighbour's site.
func (in *incident) startTrial() *client.Change {
	in.f.useTrials()
	c := in.neighbour.send(safely(site(in.f.Origin("page"))))
	in.awaitTrial()
	return c
}

func (in *incident) awaitTrial() {
	in.f.t.Helper()
	in.f.eventually("a trial", in.f.Nodes[:1], func(*rig.Node) error {
		if ro := in.f.Rollout("current"); !ro.Open || ro.State != string(barrier.Committed) {
			return fmt.Errorf("the rollout is %s", ro.State)
		}
		return nil
	})
}

func TestUndoTakesTwoSecondsWhateverElseIsWrong(t *testing.T) {
	for name, fault := range map[string]func(*incident){
		"a node has just died":    func(in *incident) { in.f.Disconnect("edge-2") },
		"a node has just stopped": func(in *incident) { in.f.Nodes[1].Stop() },
		"most nodes are dead, and trials are required": func(in *incident) {
			in.f.useTrials()
			in.f.gdn(exitGood, "cluster", "set", "require_method=on", "require_replay=on")
			in.f.Disconnect("edge-2")
			in.f.Disconnect("edge-3")
			elapse(80 * time.Second)
		},
		"a node has died in another tenant's trial": func(in *incident) {
			in.startTrial()
			in.f.Disconnect("edge-2")
		},
		"the control plane has restarted": func(in *incident) { in.restartControl(func() { elapse(time.Second) }) },
		"the workspace's queue is full":   (*incident).fillQueue,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				in := startIncident(t, 3)
				fault(in)
				in.repairs(in.tenant, "undo", in.mistake[:10])
			})
		})
	}
}

// fillQueue queues changes of the site's zone behind a trial. It copies them in the store, because each
// request would read the whole queue.
func (in *incident) fillQueue() {
	in.startTrial()
	ctx, queue := in.f.t.Context(), in.f.Control.Store().Tables().Queue
	c, err := queue.Get(ctx, in.send(addText("k")).ID)
	in.f.Must(c, err)
	in.f.Must(nil, queue.LoadContent(ctx, []*change.Change{c}))
	for range change.MaxOpenWorkspace - 1 {
		c.ID, c.Key = shortid.New(), ""
		in.f.Must(nil, queue.Add(ctx, c))
	}
}

func TestUndoOnAHealthyFleetWaitsForNoTimer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		in := startIncident(t, 2)
		began := time.Now()
		in.tenant.gdn(exitGood, "undo", in.mistake, "--wait=false")
		if took := time.Since(began); took > 0 {
			t.Errorf("the undo took %s", took)
		}
		elapse(10 * time.Millisecond)
		in.wantOrigin(true)
		in.wantPending(false)
		in.tenant.prints([]string{"undo", ownLast, "-v"}, "brings back a change", "published with a trial")
	})
}

func TestUrgentUndoNeedsConsentToHarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		f.gdn(exitGood, "record", "add", rig.Zone, "new", "A", "192.0.2.9", "--publish", "--wait")
		f.answers("new.example.com", dns.TypeA, "192.0.2.9")
		f.Disconnect("edge-2")
		_, err := f.API.Undo(t.Context(), client.UndoRequest{Change: f.ownLastChange()})
		wantCode(t, err, "consent_required")
		_, refusal := f.gdn(exitError, "undo", ownLast, "--wait=false")
		f.prints(append(commandIn(t, hintedCommand, refusal), "-v"), "published directly")
	})
}

func TestUndoThatMustWaitNamesTheCommand(t *testing.T) {
	for name, obstacle := range map[string]func(*incident){
		"freeze": func(in *incident) { in.f.gdn(exitGood, "change", "freeze") },
		"rollout of all zones": func(in *incident) {
			in.f.Edit("v TXT 2")
			in.f.StartRollout(window(time.Hour, 20*time.Minute))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				in := startIncident(t, 1)
				obstacle(in)
				const exitStillOpen = 5
				_, progress := in.tenant.gdn(exitStillOpen, "undo", in.mistake, "--timeout", "2s")
				waiting := in.f.lastChange()
				in.wantOrigin(false)
				firstLine, _, _ := strings.Cut(progress, "\n")
				wantText(t, firstLine, remedy.UndoNow.Run())
				in.repairs(in.f, commandIn(t, operatorCommand, firstLine)...)
				in.tenant.gdn(exitGood, "change", "wait", waiting.ID, "--timeout", "1s")
				in.tenant.prints([]string{"change", "show", waiting.ID}, "another request has completed")
			})
		})
	}
}

func TestUndosCannotStarveATrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		in := startIncident(t, 2)
		var texts []string
		for _, name := range []string{"a", "b", "c"} {
			texts = append(texts, in.publish(addText(name)).ID)
		}
		move := in.startTrial()
		for _, id := range texts {
			in.tenant.prints([]string{"undo", id, "--timeout", "2s", "-v"}, "published directly")
			in.awaitTrial()
		}
		in.tenant.prints([]string{"undo", in.mistake, "-v"}, "only an operator may interrupt", "published directly")
		in.f.gdn(exitGood, "change", "wait", move.ID, "--timeout", "1s")
	})
}

func TestRefusedUndosUseUpAWorkspacesUrgency(t *testing.T) {
	simulate(t, func(t *testing.T) {
		in := startIncident(t, 1)
		later := in.publish(site(in.f.Origin("page")))
		for range 30 {
			_, err := in.Undo(t.Context(), client.UndoRequest{Change: in.mistake})
			wantCode(t, err, "conflict")
		}
		in.tenant.prints([]string{"undo", later.ID, "--dry-run"}, "30 undos in a minute")
		in.f.prints([]string{"undo", later.ID, "-v"}, "published directly")
	})
}

func TestUndoToAValueThatWasNeverServedHasATrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		in := startIncident(t, 1)
		var second *client.Change
		in.f.together(func() {
			in.send(site(in.f.Origin("page")))
			second = in.send(site(in.f.Origin("page")))
		})
		in.await(second, client.ChangeServed)
		in.tenant.prints([]string{"undo", second.ID, "-v"}, "before it was served", "published with a trial")
	})
}

func TestEmergencyRollbackAfterAnUndo(t *testing.T) {
	emergency := []string{"rollback", "--emergency", "--wait"}
	for name, test := range map[string]func(*incident){
		"all zones": func(in *incident) {
			in.tenant.gdn(exitGood, "undo", in.mistake)
			in.f.prints(emergency, "was undone by deploy@", "nothing was rolled back")
			in.f.answers("v.example.com", dns.TypeTXT, "1")
			in.f.gdn(exitGood, emergency...)
			in.f.answers("v.example.com", dns.TypeTXT)
		},
		"one zone with a later change": func(in *incident) {
			in.publish(addText("later"))
			in.tenant.gdn(exitGood, "undo", in.mistake)
			in.neighbour.publish(addText("other"))
			ofZone := []string{"rollback", "--emergency", "--zone", in.zone}
			in.f.prints(ofZone, "was undone by deploy@", "nothing was rolled back")
			in.f.takes(remedy.UndoVersion, in.f.refusal("", ofZone...))
			in.f.answers("later."+in.zone, dns.TypeTXT)
		},
		"an interrupted trial runs again": func(in *incident) {
			move := in.startTrial()
			in.f.gdn(exitGood, "undo", in.mistake)
			in.awaitTrial()
			in.f.prints(emergency, "was undone by")
			in.neighbour.await(move, client.ChangeServed)
		},
		"the undo ended a trial": func(in *incident) {
			in.f.gdn(exitGood, "undo", in.mistake)
			in.f.gdn(exitGood, "undo", in.startTrial().ID)
			in.f.prints(emergency, "An undo ended the trial", "nothing was rolled back")
		},
		"the undo is on trial": func(in *incident) {
			in.skipDay()
			in.tenant.prints([]string{"undo", in.mistake, "--wait=false"}, "not been served for a day")
			undo := in.f.lastChange()
			in.awaitTrial()
			in.f.gdn(exitGood, emergency...)
			in.tenant.gdn(exitGood, "change", "wait", undo.ID, "--timeout", "1s")
			in.wantPending(false)
		},
		"the undo waits for a dead node": func(in *incident) {
			in.skipDay()
			in.f.Disconnect("edge-2")
			_, note := in.tenant.gdn(exitGood, "undo", in.mistake, "--wait=false")
			wantText(in.f.t, note, remedy.RollBackNow.Run())
			in.repairs(in.f, commandIn(in.f.t, operatorCommand, note)...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				in := startIncident(t, 2)
				test(in)
				in.wantOrigin(true, in.f.Nodes[0])
			})
		})
	}
}

func TestRestoredContentThatFailsIsOnlyReported(t *testing.T) {
	for report, wait := range map[string]func(*incident){
		"the restored content fails too": func(*incident) {},
		"an undo restored fails too":     (*incident).skipDay,
	} {
		t.Run(report, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				in := startIncident(t, 1)
				in.f.rollsBackOnHarm()
				wait(in)
				visit := func(seconds int) {
					for range seconds {
						baking{pipeline: in.pipeline}.visit("/page")
					}
				}
				visit(10)
				in.tenant.gdn(exitGood, "undo", in.mistake)
				in.failing.Store(true)
				visit(2 * rollbackSeconds)
				in.wantOrigin(true)
				in.tenant.prints([]string{"status"}, report)
			})
		})
	}
}

func TestUndoLeavesNoWarningAboutBakes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "1h", 2)
		mistake := b.publish(site(b.f.Origin("new")))
		b.publish(addText("later"))
		b.f.gdn(exitGood, "undo", mistake.ID)
		elapse(2 * time.Second)
		b.wantWarning()
	})
}

func TestTenantRetriesWhatABakeRolledBack(t *testing.T) {
	for name, retry := range map[string]func(baking) []string{
		"apply": func(baking) []string { return []string{"apply", "--safe"} },
		"undo":  func(b baking) []string { return []string{"undo", b.f.lastChange().ID} },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				b := startBake(t, "1h", 2)
				tenant, _ := b.as("deploy", "editor", &client.TokenScope{Actions: []string{"edit", "publish"}})
				b.wantRollback(rollbackSeconds)
				b.failing.Store(false)
				b.f.gdn(exitGood, "cluster", "set", "rollout=direct", "confirm_window=0", "bake=0")
				_, refusal := tenant.gdn(exitError, retry(b)...)
				tenant.gdn(exitGood, commandIn(t, hintedCommand, refusal)...)
				if body, method := b.visit("/page"), b.f.lastChange().Method; body != "new" || method != client.MethodTrial {
					t.Errorf("got %q with the method %s", body, method)
				}
			})
		})
	}
}

func TestAutomaticPublishingLeavesAnUndoneTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		in := startIncident(t, 1)
		in.f.useTrials()
		in.tenant.gdn(exitGood, "record", "add", in.zone, "mistake", "TXT", "text")
		in.tenant.gdn(exitGood, "apply", "--safe", "--wait=false")
		in.awaitTrial()
		in.tenant.prints([]string{"undo"}, "ended the rollout")
		in.f.gdn(exitGood, "cluster", "set", "auto_publish=safe")
		elapse(time.Minute)
		in.wantPending(true)
	})
}

func TestOperatorPublishesARecordDuringAFreeze(t *testing.T) {
	simulate(t, func(t *testing.T) {
		in := startIncident(t, 1)
		in.f.gdn(exitGood, "change", "freeze")
		in.tenant.prints([]string{"status"}, "frozen     since")
		in.tenant.rejects([]string{"record", "set", in.zone, "v", "TXT", "2", "--publish", "--override", "fix"}, "only an operator")
		fix := []string{"record", "set", rig.Zone, "v", "TXT", "2", "--publish"}
		in.f.prints(fix, "--override REASON")
		in.f.gdn(exitGood, append(fix, "--override", "fix")...)
		in.f.answers("v.example.com", dns.TypeTXT, "2")
	})
}

func TestUndoChoosesNothingWhileNodesAreAhead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _ := startBehindNodes(t)
		f.rejects([]string{"undo"}, "gdn recover")
	})
}

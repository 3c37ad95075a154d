package fleettest_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func (f fleet) wantOnHold(n *rig.Node, want bool) {
	f.t.Helper()
	if s := n.Status(); s.Held != want {
		f.t.Fatalf("%s is on hold: %t, with %+v", n.Name, s.Held, s.LastError)
	}
}

func TestNoRaceHoldAndUndoBehind200Changes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		n, tenants := f.Nodes[0], f.pipelines(2)
		f.withSites(tenants[0])
		mistake := tenants[0].publish(blockPath("/cart"))
		for i := range 200 {
			tenants[i%2].send(disruptive(op("set", "count", "TXT", fmt.Sprint(i))))
			elapse(17 * time.Second)
		}
		wantRepaired := func(onHold bool) {
			t.Helper()
			f.wantOnHold(n, onHold)
			f.visit("http://www.t0.example/cart", http.StatusOK, n)
			f.answers("count.t0.example", dns.TypeTXT, "198")
			f.answers("count.t1.example", dns.TypeTXT, "199")
		}
		f.Must(nil, f.Control.Close(t.Context()))
		f.restartNodes()
		f.visit("http://www.t0.example/cart", http.StatusForbidden, n)

		listed, err := n.Hold(t.Context(), node.HoldRequest{List: true})
		f.Must(listed, err)
		c := listed.Changes[200]
		if c.Version != mistake.Version || c.Author != "ci@t0.example" || time.Since(c.Time).Round(10*time.Minute) != time.Hour {
			t.Errorf("v%d is listed as %+v", mistake.Version, c)
		}
		wantText(t, strings.Join(c.Edits, "\n"), "t0.example: ", "/cart")
		f.Must(n.Hold(t.Context(), node.HoldRequest{Undo: c.Version}))
		wantRepaired(true)
		f.restartNodes()
		wantRepaired(true)

		f.RestartControl()
		elapse(time.Minute)
		version := fmt.Sprint("v", c.Version)
		f.matches("node list", "on_hold.* t0.example;.*run gdn undo "+version+`\n`)
		f.gdn(exitGood, "undo", version)
		wantRepaired(false)
		if _, err := n.Hold(t.Context(), node.HoldRequest{Undo: c.Version}); err == nil {
			t.Error("the node holds back a change that has been undone")
		}
	})
}

func TestRepairReachesANodeThatHoldsBackAnotherChange(t *testing.T) {
	for _, where := range []string{"same zone", "other zone"} {
		t.Run(where, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				b := startBake(t, "30m", 2)
				f, n, author := b.f, b.f.Nodes[0], b.neighbour
				if where == "same zone" {
					author = b.pipeline
				}
				b.unbaked(addText("earlier"))
				author.publish(addText("later"))
				f.Must(n.Hold(t.Context(), node.HoldRequest{}))
				b.wantRollback(rollbackSeconds)
				elapse(time.Second)
				f.visit("http://www."+b.zone+"/page", http.StatusOK, n)
				f.wantOnHold(n, true)
				if m, err := n.Lookup("later."+author.zone, dns.TypeTXT); err != nil || len(m.Answer) > 0 || !n.Ready() {
					t.Errorf("ready is %t, and the held-back record has the answer %v, %v", n.Ready(), m, err)
				}
			})
		})
	}
}

func TestHoldOfSeveralChangesNamesNoGoodOneToUndo(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		n, tenants := f.Nodes[0], f.pipelines(2)
		f.withSites(tenants[0])
		mistake := tenants[0].publish(blockPath("/cart"))
		good := tenants[1].publish(addText("good"))
		f.Must(n.Hold(t.Context(), node.HoldRequest{Version: mistake.Version - 1}))
		elapse(5 * time.Second)
		if out, _ := f.gdn(exitGood, "node", "list"); strings.Contains(out, "gdn undo v") || !strings.Contains(out, "undo only the mistake") {
			t.Errorf("gdn node list advises:\n%s", out)
		}
		f.gdn(exitGood, "undo", good.ID)
		f.wantOnHold(n, true)
		f.visit("http://www.t0.example/cart", http.StatusOK, n)
	})
}

func TestHoldEndsWithTheUndoBesideASimilarRule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		const mistake = `http.path == "/cart"`
		f.block(mistake)
		f.Publish()
		f.Must(f.Nodes[0].Hold(t.Context(), node.HoldRequest{}))
		f.block(mistake, mistake+` && http.method == "TRACE"`)
		f.gdn(exitGood, "apply", "--accept-disruption")
		elapse(5 * time.Second)
		f.wantOnHold(f.Nodes[0], true)
		f.gdn(exitGood, "undo", "v2")
		elapse(5 * time.Second)
		f.wantOnHold(f.Nodes[0], false)
	})
}

func TestHeldNodeThatLacksARepairYieldsWhileOthersServe(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		held, other := f.Nodes[0], f.Nodes[1]
		wantReady := func(want bool, when string) {
			t.Helper()
			elapse(time.Minute)
			if held.Ready() != want {
				t.Fatalf("%s, ready is %t, with %+v", when, !want, held.Status().LastError)
			}
			f.visit(homePage+"cart", http.StatusOK, held)
		}
		f.block(`http.method == "POST"`)
		f.Publish()
		f.block(`http.method == "POST"`, `http.path == "/cart"`)
		f.Publish()
		f.Must(held.Hold(t.Context(), node.HoldRequest{}))
		wantReady(true, "on hold")

		f.block(`http.path == "/cart" || http.path == "/pay"`)
		f.gdn(exitGood, "apply", "--accept-disruption")
		wantReady(false, "without the repair")
		f.matches("node list", "on_hold: .*custom rules.*not ready")
		f.Must(other.Hold(t.Context(), node.HoldRequest{Version: 2}))
		wantReady(true, "with all nodes on hold")
		f.Must(other.Hold(t.Context(), node.HoldRequest{Release: true}))
		wantReady(false, "after the other's release")
		other.Stop()
		wantReady(true, "as the last node")
	})
}

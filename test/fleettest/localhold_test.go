package fleettest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestLocalHoldLastsUntilTheMistakeIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const right, wrong = "www A 192.0.2.1", "www A 192.0.2.66"
		f := rig.NewFleet(t, 1)
		n := f.Nodes[0]
		check := func(when string, held bool) {
			t.Helper()
			time.Sleep(2 * time.Second)
			m, err := n.Lookup("www.example.com.", dns.TypeA)
			f.Must(m, err)
			if got := m.Answer[0].(*dns.A).A.String(); got != "192.0.2.1" {
				t.Fatalf("%s, the node answers %s", when, got)
			}
			status, err := f.API.Config(t.Context())
			f.Must(status, err)
			reported := status.NotServed != nil && status.NotServed.Problems[0].Code == "node_held"
			if reported != held || n.Status().Held != held {
				t.Fatalf("%s, held is %t, and the status has %+v", when, n.Status().Held, status.NotServed)
			}
		}
		for _, record := range []string{right, wrong} {
			f.Edit(record)
			f.Publish()
		}
		f.Must(n.Hold(t.Context(), node.HoldRequest{}))
		check("after the hold", true)

		for i := range 6 {
			f.Edit(wrong, fmt.Sprintf("other A 192.0.2.%d", i+1))
			f.Must(f.API.Apply(t.Context(), client.ApplyRequest{AcceptDisruption: true}))
			check("after an unrelated change", true)
		}
		f.AwaitEnd(f.Propose(wrong, "other A 192.0.2.9"), barrier.Aborted)
		check("after a rollout", true)
		n.Stop()
		n.Start()
		check("after a restart", true)

		f.Edit(right, "other A 192.0.2.9")
		f.Publish()
		check("after the undo", false)
		n.Stop()
		n.Start()
		check("after another restart", false)
		f.AwaitEnd(f.Propose(right), barrier.Committed)
	})
}

func (f fleet) holdAll() {
	f.t.Helper()
	for _, n := range f.Nodes {
		f.Must(n.Hold(f.t.Context(), node.HoldRequest{}))
	}
	elapse(5 * time.Second)
}

func TestHeldNodesReplay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		f.crowd(20, "GET", homePage)
		f.block(`http.path == "/"`)
		f.Publish()
		mistake := fmt.Sprintf("v%d", f.Nodes[0].Status().Version)
		f.holdAll()

		out, _ := f.gdn(exitGood, "undo", "--dry-run")
		wantText(t, out, "(2 of 2 nodes")

		// The held-back rule is not an effect of an unrelated change.
		f.gdn(exitGood, "record", "add", rig.Zone, "unrelated", "TXT", "text")
		out, _ = f.gdn(exitGood, "plan", "--impact")
		wantText(t, out, "(2 of 2 nodes", "no effect found")
		f.gdn(exitGood, "apply", "--direct")
		elapse(5 * time.Second)
		f.rejects([]string{"doctor"}, "run gdn undo "+mistake, "undo the mistake")

		// The effects of a repair are those that it has without the hold.
		f.block(`http.path == "/other"`)
		out, _ = f.gdn(exitGood, "plan", "--impact")
		wantText(t, out, "blocked by custom rule 1 → forwarded")
		f.gdn(exitGood, "discard", rig.Zone)

		out, _ = f.gdn(exitGood, "undo", mistake)
		wantText(t, out, "is live on 2 nodes")
	})
}

func TestAdoptionNamesHeldBackEdits(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _ := startBehindNodes(t)
		n := f.Nodes[0]
		f.Must(n.Hold(t.Context(), node.HoldRequest{}))
		elapse(time.Minute)
		f.matches("node list", `edge-1 +- +AHEAD .* on_hold +on_hold: serves v2 without the edits of v2.*release --dry-run`)
		_, warning := f.gdn(exitGood, "recover", "--adopt")
		wantText(t, warning, "v3 includes the edits that these nodes hold back: edge-1")

		token, err := f.API.CreateToken(t.Context(), client.NewToken{Name: "repair", User: "ci@t0.example", Workspace: "t0.example"})
		f.Must(token, err)
		tenant := f
		tenant.token = token.Secret
		tenant.gdn(exitGood, "record", "rm", "t0.example", "k", "TXT")
		f.gdn(exitGood, "apply", "--direct", "--accept-disruption", "--override", "the backup was frozen")
		elapse(time.Minute)
		if s := n.Status(); s.Held || s.Version != 4 {
			t.Errorf("after the advice was followed, the node has the status %+v", s)
		}
	})
}

func TestExposureNeedsConsentWhileAllNodesAreHeld(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		f.block(`http.path == "/admin"`)
		f.Publish()
		protection := fmt.Sprintf("v%d", f.Nodes[0].Status().Version)
		f.crowd(4, "GET", homePage+"admin")
		f.setText("v", "mistake")
		f.holdAll()
		f.rejects([]string{"undo", protection}, "served to anyone", "nothing was published")
		out, _ := f.gdn(exitGood, "undo", ownLast)
		wantText(t, out, "is live on 2 nodes")
	})
}

func TestUndoOfAHeldChangeNeedsNoTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		p := f.pipelines(1)[0]
		_, broken := f.withSites(p)
		mistake := p.publish(site(broken))
		f.holdAll()
		f.matches("undo --timeout=1m "+mistake.ID, "is live on 2 nodes", "!ordinary safe change")
		f.wantOnHold(f.Nodes[0], false)
	})
}

package fleettest_test

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func (f *restorable) readiness(n *rig.Node) string {
	resp, err := f.HTTP.Get("http://" + n.AdminAddr() + "/readyz")
	f.Must(resp, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	f.Must(body, err)
	return string(body)
}

// wantWaiting gives a new node time for many polls, and checks that it has got nothing.
func (f *restorable) wantWaiting(n *rig.Node, reason string) {
	f.t.Helper()
	elapse(20 * time.Second)
	if got := f.readiness(n); n.Ready() || !strings.Contains(got, reason) {
		f.t.Errorf("/readyz of the new node returns %q, want %q", got, reason)
	}
	if reply, err := n.Lookup("first.t0.example", dns.TypeTXT); err == nil && len(reply.Answer) > 0 {
		f.t.Errorf("the new node serves the backup: %s", reply.Answer)
	}
}

func (f *restorable) wantServing(n *rig.Node, name string) {
	f.t.Helper()
	elapse(10 * time.Second)
	if reply, err := n.Lookup(name, dns.TypeTXT); err != nil || len(reply.Answer) != 1 || !n.Ready() {
		f.t.Errorf("the new node responds with %v, %v; /readyz returns %q", reply, err, f.readiness(n))
	}
}

func TestNewNodeWaitsForTheRecovery(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.publishText()
		f.restore()
		earlier := f.Nodes
		fresh := f.AddNode(client.NewNode{Name: "edge-new", Cohort: true})
		elapse(2 * time.Minute) // its own reports must not end the wait for the others
		f.wantWaiting(fresh, "have reported")
		for _, n := range earlier {
			n.Start()
		}
		f.wantWaiting(fresh, "gdn recover")
		f.restart()
		f.wantObstacle("history_lost")
		f.wantWaiting(fresh, "gdn recover")
		f.gdn(exitGood, "recover", "--bump-epoch")
		f.wantObstacle("")
		f.wantWaiting(fresh, "gdn apply")
		f.gdn(exitGood, "recover", "--adopt")
		f.wantServing(fresh, "www.own.example")
	})
}

func TestNewNodeGetsTheBackupIfAllNodesAreLost(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.publishText()
		f.restore()
		fresh := f.AddNode(client.NewNode{Name: "edge-new"})
		elapse(3 * time.Minute) // a failing poll would by now be repeated only each minute
		f.wantWaiting(fresh, "--bump-epoch")
		f.gdn(exitGood, "recover", "--bump-epoch")
		f.wantServing(fresh, "first.t0.example")
	})
}

func TestNodeWithANewDiskDoesNotSpeakForTheFleet(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.publishText()
		f.restore()
		for _, n := range f.Nodes {
			f.Must(nil, os.RemoveAll(n.StateDir()))
		}
		f.Nodes[0].Start()
		elapse(2 * time.Minute)
		f.wantWaiting(f.Nodes[0], "have reported")
		f.Nodes[1].Start() // now no node can have anything newer
		f.wantServing(f.Nodes[0], "first.t0.example")
	})
}

func TestAdoptionNamesTheDraftsThatItReplaces(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.publishText()
		f.restore()
		for _, n := range f.Nodes {
			n.Start()
		}
		elapse(10 * time.Second)
		f.gdn(exitGood, "record", "add", "own.example", "draft", "TXT", "text")
		f.gdn(exitGood, "record", "add", "own.example", "www", "TXT", "text") // the lost version has it too
		const want = "replaces the drafts of own.example: record draft.own.example TXT\n"
		if _, notes := f.gdn(exitGood, "recover", "--adopt", "--dry-run"); !strings.Contains(notes, want) {
			t.Errorf("the dry run prints %q", notes)
		}
		f.rejects([]string{"recover", "--bump-epoch", "--dry-run"}, "only to adopt")
		f.wantObstacle("history_lost")
		f.matches("record list own.example", "draft")
		if _, notes := f.gdn(exitGood, "recover", "--adopt"); !strings.Contains(notes, want) {
			t.Errorf("the adoption prints %q", notes)
		}
		f.matches("record list own.example", "!draft")
		f.matches("zone list", "other.example")
	})
}

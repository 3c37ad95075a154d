package fleettest_test

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// startBehindNodes publishes version 1, takes a backup with a waiting change, publishes version 2 and
// restores the backup. edge-2 does not reach the restored control plane. It returns what gdn restore
// printed.
func startBehindNodes(t *testing.T) (f fleet, restored string) {
	t.Helper()
	var cfg controlhost.ControlConfig
	f = startFleet(t, 2, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
	p := f.pipelines(1)[0]
	workspaces, err := f.API.Workspaces(t.Context(), client.PageOptions{})
	f.Must(workspaces, err)
	f.Must(f.API.GrantOrigins(t.Context(), client.NewOriginGrant{Range: "/srv/www", Workspaces: []string{workspaces.Items[0].ID}}))
	backup := filepath.Join(t.TempDir(), "backup")
	var waiting *client.Change
	f.together(func() {
		waiting = p.send(changeSet(op("add", "k", "TXT", "text")))
		f.Must(nil, store.Backup(t.Context(), cfg.DatabaseURL, backup))
	})
	p.await(waiting, client.ChangeServed)
	f.Nodes[1].Stop()
	restored = f.restoreInto(t, cfg, backup)
	elapse(time.Minute)
	return f, restored
}

// restoreInto replaces the control plane with one on a backup, and returns what gdn restore printed.
func (f fleet) restoreInto(t *testing.T, cfg controlhost.ControlConfig, backup string) string {
	t.Helper()
	cfg.Listen, cfg.DatabaseURL = f.Control.Addr(), "sqlite:"+filepath.Join(t.TempDir(), "restored.db")
	f.Must(nil, f.Control.Close(t.Context()))

	var out strings.Builder
	env := cli.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out, Environ: []string{"GUARDYN_DATABASE_URL=" + cfg.DatabaseURL}}
	if exit := cli.Run(t.Context(), []string{"restore", backup}, env); exit != exitGood {
		t.Fatalf("gdn restore: exit code %d:\n%s", exit, &out)
	}
	plane, err := controlhost.StartControl(t.Context(), cfg)
	f.Must(plane, err)
	t.Cleanup(func() { f.Must(nil, plane.Close(context.Background())) })
	f.Control = plane
	return out.String()
}

func TestRestoreAndPlanCountUnfinishedChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, restored := startBehindNodes(t)
		for _, want := range []string{"the backup has 1 unfinished change", "gdn recover ends", "stays frozen", "origin grants are as in the backup"} {
			if !strings.Contains(restored, want) {
				t.Errorf("gdn restore does not print %q:\n%s", want, restored)
			}
		}
		if _, warnings := f.gdn(exitGood, "plan"); !strings.Contains(warnings, "the database has 1 unfinished change") {
			t.Errorf("gdn plan warns:\n%s", warnings)
		}
		f.gdn(exitGood, "recover", "--bump-epoch")
		if _, warnings := f.gdn(exitGood, "plan"); strings.Contains(warnings, "unfinished") {
			t.Errorf("after the recovery, gdn plan warns:\n%s", warnings)
		}
		f.wantMetrics(`guardyn_queue_finished_total{outcome="failed"} 1`, "guardyn_queue_oldest_seconds 0")
	})
}

func TestNodeListShowsWhatNodesAheadServe(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _ := startBehindNodes(t)
		list, _ := f.gdn(exitGood, "node", "list")
		if !regexp.MustCompile(`edge-1 +v2 +AHEAD +AHEAD `).MatchString(list) || strings.Contains(list, " v1 ") {
			t.Errorf("want edge-1 ahead on v2, and no version for edge-2:\n%s", list)
		}
		nodes, err := f.API.Nodes(t.Context(), client.PageOptions{})
		if f.Must(nodes, err); nodes.Items[0].Version != 2 || nodes.Items[1].GenerationsBehind != nil {
			t.Errorf("got %+v", nodes.Items)
		}
	})
}

func TestWaitDoesNotTakeALostVersionForTheNewOne(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var cfg controlhost.ControlConfig
		f := startFleet(t, 1, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
		apply := []string{"apply", "--direct", "--accept-disruption", "--wait", "--timeout", "3m"}
		f.gdn(exitGood, "zone", "create", "example.org")
		f.gdn(exitGood, apply...)
		backup := filepath.Join(t.TempDir(), "backup")
		f.Must(nil, store.Backup(t.Context(), cfg.DatabaseURL, backup))
		f.gdn(exitGood, "record", "add", "example.org", "lost", "TXT", "text")
		f.gdn(exitGood, apply...)
		f.Disconnect("edge-1")
		f.restoreInto(t, cfg, backup)

		if _, warnings := f.gdn(exitGood, "recover", "--bump-epoch"); !strings.Contains(warnings, "may serve a lost version: edge-1") {
			t.Errorf("the recovery warns:\n%s", warnings)
		}
		time.AfterFunc(2*time.Second, func() { f.Reconnect("edge-1") })
		f.rejects(apply, "edge-1", "repeat the recovery")
		f.gdn(exitGood, "recover", "--bump-epoch")
		f.gdn(exitGood, apply...)
		reply, err := f.Nodes[0].Lookup("lost.example.org", dns.TypeTXT)
		if f.Must(reply, err); len(reply.Answer) > 0 {
			t.Errorf("the wait has ended, but the node serves %v", reply.Answer)
		}
	})
}

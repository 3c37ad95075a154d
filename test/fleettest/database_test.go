package fleettest_test

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// restorable is a fleet of two nodes that serves t0.example, and a backup of it.
type restorable struct {
	fleet
	cfg    controlhost.ControlConfig
	backup string
}

func startRestorable(t *testing.T) *restorable {
	f := &restorable{backup: filepath.Join(t.TempDir(), "backup")}
	f.fleet = startFleet(t, 2, rig.WithControl(func(c *controlhost.ControlConfig) { f.cfg = *c }))
	f.cfg.Listen = f.Control.Addr()
	p := f.pipelines(1)[0]
	p.await(p.send(changeSet(op("add", "first", "TXT", "text"))), client.ChangeServed)
	f.gdn(exitGood, "zone", "create", "own.example")
	f.Publish()
	f.Must(nil, store.Backup(t.Context(), f.cfg.DatabaseURL, f.backup))
	return f
}

func (f *restorable) restart() {
	f.Must(nil, f.Control.Close(f.t.Context()))
	plane, err := controlhost.StartControl(f.t.Context(), f.cfg)
	f.Must(plane, err)
	f.t.Cleanup(func() { _ = plane.Close(context.Background()) })
	f.Control = plane
}

// restore stops the nodes, restores the backup and saves an edit.
func (f *restorable) restore() {
	f.stopNodes()
	f.cfg.DatabaseURL = "sqlite:" + filepath.Join(f.t.TempDir(), "restored.db")
	f.Must(nil, store.Restore(f.t.Context(), f.cfg.DatabaseURL, f.backup))
	f.restart()
	f.gdn(exitGood, "zone", "create", "other.example")
}

func (f *restorable) stopNodes() {
	for _, n := range f.Nodes {
		n.Stop()
	}
}

func (f *restorable) publishText() {
	f.gdn(exitGood, "record", "add", "own.example", "www", "TXT", "text")
	f.gdn(exitGood, "apply", "--direct", "--wait")
}

// wantObstacle checks that the control plane is ready, and names the given obstacle or none.
func (f *restorable) wantObstacle(code string) {
	f.t.Helper()
	f.Must(nil, f.API.Ready(f.t.Context()))
	body := f.Get(f.URL + "/readyz")
	if strings.Contains(body, "cannot publish: "+code) != (code != "") {
		f.t.Errorf("/readyz returns %q, want the obstacle %q", body, code)
	}
}

func TestRestoredDatabaseKeepsNewerChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.publishText()
		f.restore()
		f.matches("node list", "edge-1 .* unknown", "! fresh ", `! v\d+ +0 `)
		f.matches("plan", "the database was restored")
		f.matches("status", "the database was restored")
		f.wantOpenProblem(problem.NodesUnreported)
		f.rejects([]string{"doctor"}, "the database was restored", "edge-1 has not reconnected")
		elapse(2 * time.Minute)
		f.restart()
		f.wantObstacle("nodes_unreported")
		for _, command := range []string{"apply", "undo", "rollback --emergency"} {
			f.rejects(strings.Fields(command), "until the nodes have reported")
		}
		for _, n := range f.Nodes {
			n.Start()
		}
		elapse(10 * time.Second)
		f.matches("status", "(?m)^! the database has lost published changes", "(?m)^    gdn recover --adopt$")
		f.wantOpenProblem(problem.HistoryLost)
		f.gdn(exitGood, "recover", "--bump-epoch")
		f.wantOpenProblem(problem.RecoveryIncomplete)
		out, errs := f.gdn(exitError, "apply", "--safe")
		if strings.Contains(out, "Updated plan") || !strings.Contains(errs, "run: gdn apply --safe --accept-disruption") {
			t.Errorf("a safe apply that undoes the lost version prints:\n%s%s", out, errs)
		}
		f.gdn(exitGood, "recover", "--adopt")
		f.gdn(exitGood, "apply", "--direct", "--wait")
		f.answers("www.own.example", dns.TypeTXT, "text")
		f.wantMetrics(`guardyn_open_problems{code="recovery_incomplete",severity="failing"} 0`)
	})
}

func TestUndoAfterARestoreSoonNamesTheHold(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.restore()
		began := time.Now()
		f.rejects([]string{"undo", "v2"}, "until the nodes have reported", "gdn node hold")
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the advice came after %s", took)
		}
	})
}

func TestRestoredDatabaseResumes(t *testing.T) {
	for name, event := range map[string]func(*restorable){
		"all nodes report during the request": func(f *restorable) {
			f.Nodes[0].Start()
			time.AfterFunc(5*time.Second, f.Nodes[1].Start)
		},
		"one node stays dead": func(f *restorable) {
			f.Nodes[0].Start()
			elapse(time.Minute)
			f.wantObstacle("nodes_unreported")
		},
		"an operator overrides": func(f *restorable) { f.gdn(exitGood, "recover", "--bump-epoch") },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startRestorable(t)
				f.restore()
				event(f)
				f.gdn(exitGood, "apply", "--direct", "--accept-disruption")
				f.restart()
				f.wantObstacle("")
			})
		})
	}
}

func TestRestartedDatabaseNeedsNoNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.stopNodes()
		f.restart()
		f.gdn(exitGood, "zone", "create", "other.example")
		f.within(time.Second, "the apply", func() { f.Must(f.API.Apply(t.Context(), client.ApplyRequest{AcceptDisruption: true})) })
	})
}

func TestFullDatabaseIsNamedUntilRepaired(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.publishText()
		// SQLite reports its page limit as a full disk. The triggers make these writes need new pages.
		// The deleted row leaves free pages, so that other writes do not fail by where a page happens to end.
		f.execSQL(`CREATE TABLE ballast (data BLOB);
			INSERT INTO ballast VALUES (zeroblob(100000));
			DELETE FROM ballast;
			CREATE TRIGGER grow_activation AFTER INSERT ON activation BEGIN INSERT INTO ballast VALUES (zeroblob(1000000)); END;
			CREATE TRIGGER grow_node AFTER UPDATE ON node BEGIN INSERT INTO ballast VALUES (zeroblob(1000000)); END;
			PRAGMA max_page_count = 1`)
		for _, command := range []string{"undo LAST", "undo LAST", "rollback --emergency"} {
			f.within(5*time.Second, command, func() { f.rejects(strings.Fields(command), "disk is full", "gdn node hold") })
		}
		elapse(10 * time.Second)
		f.wantObstacle("database_disk_failed")
		f.rejects([]string{"doctor"}, "disk is full")
		f.matches("node list", "edge-1")

		f.execSQL(`PRAGMA max_page_count = 1000000; DROP TRIGGER grow_activation; DROP TRIGGER grow_node`)
		elapse(3 * time.Second)
		f.wantObstacle("")
		f.gdn(exitGood, "undo", ownLast)
		f.answers("www.own.example", dns.TypeTXT)
	})
}

func TestRepairNamesHoldWithoutControlPlane(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 0)
		f.Must(nil, f.Control.Close(t.Context()))
		f.rejects([]string{"undo"}, "gdn node hold")
		f.rejects([]string{"rollback"}, "gdn node hold")

		f.URL = "http://" + f.Serve(":0", func(w http.ResponseWriter, _ *http.Request) {
			<-time.After(4500 * time.Millisecond)
			w.WriteHeader(http.StatusGatewayTimeout)
		})
		f.rejects([]string{"undo"}, "warning: still waiting", "gdn node hold")
		elapse(5 * time.Second)
	})
}

func TestLostSigningKeyIsNamed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		old, err := seal.Trust(f.cfg.SigningKey.Public())
		f.Must(old, err)
		f.cfg.SigningKey, err = seal.GenerateSigningKey()
		f.Must(nil, err)
		f.cfg.TrustedKeys = old
		f.restart()
		f.wantObstacle("key_mismatch")
		f.rejects([]string{"doctor"}, "matches none of the keys")

		f.cfg.TrustedKeys = seal.TrustedKeys{}
		f.restart()
		f.rejects([]string{"doctor"}, "both the old and the new public key")
	})
}

func TestHistoryNamesTheToken(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		p := f.pipelines(1)[0]
		p.await(p.send(changeSet(op("add", "www", "TXT", "text"))), client.ChangeServed)
		f.rejects([]string{"rollback"}, "ci@t0.example (token ci)")
	})
}

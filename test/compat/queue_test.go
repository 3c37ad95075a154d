package compat

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	_ "modernc.org/sqlite"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// waitingNames has the name that each waiting change of generateQueue adds.
var waitingNames = []string{"set.example.com", "waiting.dyn.example.com", "applied.example.com"}

// checkQueue opens a frozen queue with waiting changes, and a zone with DNSSEC and TSIG keys.
func checkQueue(g gdn, r release, database string, from provenance) {
	t := g.t
	g = g.upgrade(database)
	record, err := dns.NewRR(readFile(t, g.dir, "dnskey"))
	check(t, err)
	dnskey := record.(*dns.DNSKEY)
	tsig := decode[tsigKey](t, readFile(t, g.dir, "tsig.json"))
	// Since the fourth release, nodes also serve files, and the updates that wait behind a freeze.
	expectFilesAndUpdate := func(node) {}
	if r.atLeast(fourthRelease) {
		g = g.with(allowFiles)
		expectFilesAndUpdate = func(n node) {
			n.expectSigned(t, "waiting.dyn.example.com", dnskey)
			n.expectFileSites(t)
		}
	}

	// With the control plane down, the key can only come from the node's state.
	a := g.startNode("a")
	a.expectSigned(t, "published.dyn.example.com", dnskey)
	expectFilesAndUpdate(a)
	a.stop()
	g.expectIntactState("a")

	g.serve(database)
	for command, want := range decode[object](t, readFile(t, g.dir, "outputs.json")) {
		got := decode[any](t, g.run(command+" --json"))
		if command == "record list example.com" && (r == fourthRelease || r == fifthRelease) {
			got = withoutLoggedRecord(t, got.([]any))
		}
		check(t, contains(command, got, want))
	}

	// Nodes send their keys back to a control plane that lacks them. So the first node to connect
	// has no state, and can only get the keys from the database.
	check(t, os.RemoveAll(filepath.Join(g.dir, "b")))
	b := g.startNode("b")
	if from == fromBackup {
		// After a restore, b waits until the other node has reported. That one must not have the keys either.
		state := filepath.Join(g.dir, "a")
		check(t, os.Rename(state, state+".kept"))
		emptied := g.startNode("a")
		b.expectSigned(t, "staged.example.com", dnskey)
		emptied.stop()
		check(t, os.RemoveAll(state))
		check(t, os.Rename(state+".kept", state))
	}
	b.expectSigned(t, "staged.example.com", dnskey)
	b.expectUpdate(t, tsig, "new.dyn.example.com", dns.RcodeSuccess)
	b.expectUpdate(t, tsig, "outside-the-grant.example.com", dns.RcodeRefused)
	expectFilesAndUpdate(b)

	a = g.startNode("a")
	waiting := decode[[]object](t, g.run("change list --open --json"))
	// A fold can take the updates at any time.
	waiting = slices.DeleteFunc(waiting, func(c object) bool { return c["message"] == "dynamic update" })
	if len(waiting) != len(waitingNames)-1 {
		t.Fatalf("want the released changes of people behind the freeze, got %v", waiting)
	}
	g.run("change resume")
	for _, n := range []node{a, b} {
		for _, name := range waitingNames {
			n.expectSigned(t, name, dnskey)
		}
		n.expectSigned(t, "new.dyn.example.com", dnskey)
		expectFilesAndUpdate(n)
	}

	// Nodes also serve an update from its log, so only a version shows that it was folded.
	g.foldUpdates()
	newest := decode[[]object](t, g.run("history --json"))[0]
	g.run(fmt.Sprint("export example.com -o folded --version ", newest["version"]))
	if folded := readFile(t, g.dir, "folded/example.com.yaml"); !strings.Contains(folded, "waiting.dyn") {
		t.Errorf("the newest version lacks the released update:\n%s", folded)
	}
}

// foldUpdates waits until the queue is empty. A plan folds dynamic updates without the usual delay.
func (g gdn) foldUpdates() {
	g.run("plan")
	testwait.Until(g.t, "the updates are published", func() bool {
		return len(decode[[]any](g.t, g.run("change list --open --json"))) == 0
	})
}

// withoutLoggedRecord removes the record that a release served during the freeze, but did not list yet.
func withoutLoggedRecord(t testing.TB, records []any) []any {
	at := slices.IndexFunc(records, func(r any) bool { return r.(object)["name"] == "waiting.dyn.example.com" })
	if at < 0 {
		t.Fatalf("the logged update is not listed in %v", records)
	}
	return slices.Delete(records, at, at+1)
}

// renewSQLiteChanges dates the waiting changes to the present, because they expire after a day.
func renewSQLiteChanges(g gdn, file string) {
	db, err := sql.Open("sqlite", filepath.Join(g.dir, file))
	check(g.t, err)
	defer db.Close()
	_, err = db.Exec("UPDATE change SET created_at = ? WHERE state = 'queued'", time.Now().UnixMicro())
	check(g.t, err)
}

func TestReleasedQueueSQLite(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "queue-sqlite")
		renewSQLiteChanges(g, "control.db")
		checkQueue(g, r, sqliteURL, inPlace)
	})
}

func TestReleasedQueueSQLiteBackup(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "queue-sqlite")
		g.with("GUARDYN_DATABASE_URL=sqlite:restored.db").run("restore backup")
		renewSQLiteChanges(g, "restored.db")
		checkQueue(g, r, "sqlite:restored.db", fromBackup)
	})
}

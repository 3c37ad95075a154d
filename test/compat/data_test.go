package compat

import (
	"archive/zip"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/slotfile"
	"github.com/guardyn-edge/guardyn/bridge/document"
)

// volatile lists the JSON fields whose values depend on the clock or the running nodes, or are prose.
var volatile = []string{
	"last_used", "last_used_at", "freshness_stale", "now", "text",
	"observed_at", "answered_at", "observation_age_ms", "presence", "absent",
}

// contains returns an error for each JSON value of want that got lacks. Extra fields are allowed.
func contains(path string, got, want any) (err error) {
	switch want := want.(type) {
	case object:
		got, _ := got.(object)
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if !slices.Contains(volatile, key) {
				err = errors.Join(err, contains(path+"."+key, got[key], want[key]))
			}
		}
	case []any:
		got, _ := got.([]any)
		if len(got) != len(want) {
			return fmt.Errorf("%s has %d items, want %d", path, len(got), len(want))
		}
		for i := range want {
			err = errors.Join(err, contains(fmt.Sprintf("%s[%d]", path, i), got[i], want[i]))
		}
	default:
		if got != want {
			return fmt.Errorf("%s = %v, want %v", path, got, want)
		}
	}
	return err
}

// unpack returns the current binary, working in a copy of the named fixture.
func (r release) unpack(t *testing.T, name string) gdn {
	g := newGDN(t, current(t))
	r.extract(t, name, g.dir)
	return g
}

func (r release) extract(t testing.TB, name, dir string) {
	archive, err := zip.OpenReader(filepath.Join(r.fixtures(), name+".zip"))
	check(t, err)
	defer archive.Close()
	check(t, os.CopyFS(dir, archive))
}

// noNodeListener keeps a restored control plane from opening port 7443 on all addresses.
const noNodeListener = "GUARDYN_NODE_LISTEN=off"

// upgrade migrates a fixture's database, and returns g with the fixture's keys and token.
func (g gdn) upgrade(database string) gdn {
	g = g.with(strings.Fields(readFile(g.t, g.dir, "env"))...).at(freeAddr(g.t))
	g.with("GUARDYN_DATABASE_URL=" + database).run("migrate")
	return g.with(noNodeListener)
}

// expectIntactState fails if the named node, which must have stopped, has rebuilt its state.
func (g gdn) expectIntactState(name string) {
	if strings.Contains(readFile(g.t, g.dir, name+"/state.json"), `"rebuilt":true`) {
		g.t.Errorf("node %s treated its released state as damaged", name)
	}
}

// provenance is where a released database comes from.
type provenance int

const (
	inPlace provenance = iota
	fromBackup
)

// forgetFreshness corrects a released node list for a backup, which cannot show that a node is current.
func forgetFreshness(nodes []any) {
	for _, n := range nodes {
		for _, field := range []string{"freshness", "versions_behind", "generations_behind"} {
			n.(object)[field] = nil
		}
	}
}

// auditBeforeRestore returns the n audit entries that precede the one for the restore.
func (g gdn) auditBeforeRestore(n int) []any {
	entries := decode[[]any](g.t, g.run(fmt.Sprint("audit --all --json --limit ", n+1)))
	check(g.t, contains("the newest audit entry", entries[0], object{"action": "database.replaced"}))
	return entries[1:]
}

// checkFleet upgrades a released database and its nodes, compares their data and publishes again.
func checkFleet(g gdn, r release, database string, from provenance) {
	t := g.t
	g = g.upgrade(database)
	stop := g.serve(database)
	for command, want := range decode[object](t, readFile(t, g.dir, "outputs.json")) {
		if plan, ok := want.(object); ok && plan["plan_hash"] != nil {
			// The nodes are not running, so a rollout would be refused once they count as unreachable.
			if r.atLeast(sixthRelease) { // earlier hashes covered whole zones
				g.run(fmt.Sprint("apply --direct --dry-run --expect ", plan["plan_hash"]))
			}
			delete(plan, "plan_hash")
		}
		if command == "cluster show" {
			delete(want.(object), "on_bake_harm") // bakes_test.go checks what became of it
		}
		if command == "node list" && from == fromBackup {
			forgetFreshness(want.([]any))
		}
		got := decode[any](t, g.run(command+" --json"))
		if command == "audit --all" && from == fromBackup {
			got = g.auditBeforeRestore(len(want.([]any)))
		}
		check(t, contains(command, got, want))
	}
	if r.atLeast(fourthRelease) {
		checkPasskey(g)
	}
	before := decode[object](t, g.run("plan --json"))
	check(t, contains("plan", before, object{"changes": 0.0}))
	g.run("export -o exported")
	const file = "example.com.yaml"
	got, want := readFile(t, g.dir, "exported/"+file), readFile(t, g.dir, "zones/"+file)
	if got != want {
		t.Errorf("export:\n%s\nwant:\n%s", got, want)
	}
	g.run("sync -f zones --prune")
	check(t, contains("plan after sync", decode[any](t, g.run("plan --json")), before))
	stop()

	// With the control plane down, the nodes can only serve their stored state.
	nodes := []node{g.startNode("format1"), g.startNode("format2")}
	for _, n := range nodes {
		n.expectDNS(t, "trial.example.com", dns.TypeTXT, `"confirmed"`)
		n.stop()
	}
	g.expectIntactState("format1")
	g.expectIntactState("format2")
	g.serve(database)
	nodes = []node{g.startNode("format1"), g.startNode("format2")}
	g.run("record add example.com upgrade TXT done")
	g.run(applyDirect)
	for _, n := range nodes {
		n.expectDNS(t, "upgrade.example.com", dns.TypeTXT, `"done"`)
	}
	if r != firstRelease {
		checkTenants(g, r, nodes[0])
	}
	g.run("rollback 1 --coordinated --accept-disruption --wait")
}

// checkTenants uses the scoped token, the zone history and the child zone of generateTenants.
func checkTenants(g gdn, r release, n node) {
	t := g.t
	n.expectDNS(t, "child.example.com", dns.TypeTXT, `"second"`)
	pipeline := g.with("GUARDYN_TOKEN=" + readFile(t, g.dir, "scoped.token"))
	// The second release could not record the parent's consent. Later ones required it.
	status := g.run("status")
	lacksConsent := strings.Contains(status, "child.example.com, a zone of workspace other, is served without the consent")
	if lacksConsent != (r == secondRelease) {
		t.Errorf("status lists the child zone as lacking consent: %t\n%s", lacksConsent, status)
	}
	// The migration gave the stored key to its workspace.
	call := func(as gdn, method, path, body string) (string, error) {
		return request(method, g.getenv("GUARDYN_API_URL")+path, body, http.Header{"Authorization": {"Bearer " + as.getenv("GUARDYN_TOKEN")}})
	}
	host, err := call(g, "GET", "/v1/zones/example.com/tls-hosts/www", "")
	check(t, err)
	if _, err := call(pipeline, "PUT", "/v1/zones/child.example.com/tls-hosts/www", host); !strings.Contains(fmt.Sprint(err), "sealed_key_foreign") {
		t.Errorf("saving another workspace's key: %v", err)
	}
	pipeline.run("record add child.example.com @ TXT third")
	pipeline.run("apply --zone child.example.com --wait")
	if _, err := pipeline.try("zone create example.org"); err == nil {
		t.Error("the scoped token created a zone outside its scope")
	}
	g.run("rollback 3 --zone child.example.com --accept-disruption --wait")
	n.expectDNS(t, "child.example.com", dns.TypeTXT, `"first"`)

	g.run("export example.com --version 1 -o version1")
	if got, want := readFile(t, g.dir, "version1/example.com.yaml"), readFile(t, g.dir, "zones1/example.com.yaml"); got != want {
		t.Errorf("export of version 1:\n%s\nwant:\n%s", got, want)
	}
}

func TestReleasedSQLite(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		checkFleet(r.unpack(t, "fleet-sqlite"), r, sqliteURL, inPlace)
	})
}

func checkSQLiteBackup(t *testing.T, r release) {
	g := r.unpack(t, "fleet-sqlite")
	g.with("GUARDYN_DATABASE_URL=sqlite:restored.db").run("restore backup")
	checkFleet(g, r, "sqlite:restored.db", fromBackup)
}

// TestIntegrationEarlySQLiteBackups covers the releases before these.
func TestReleasedSQLiteBackup(t *testing.T) {
	each(t, since(thirdRelease), checkSQLiteBackup)
}

// checkBridge resumes a released cohort and completes another rollout.
func checkBridge(g gdn, source, store string) {
	g, _ = g.startBridge(source, store, "")
	g.expectBridge(decode[object](g.t, readFile(g.t, g.dir, "status.json")))
	g.rollBridge(3)
}

func TestReleasedBridgeSQLite(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		checkBridge(r.unpack(t, "bridge-sqlite"), "file:bridge.yaml", "sqlite:rollouts.db")
	})
}

// A member can recover from its store, so a running bridge does not prove that slot files load.
func TestReleasedSlotFiles(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		g := r.unpack(t, "bridge-sqlite")
		want := decode[struct {
			Rollout struct{ Confirmed barrier.Pointer }
		}](t, readFile(t, g.dir, "status.json")).Rollout.Confirmed
		slots, err := slotfile.Open(filepath.Join(g.dir, "state", "bridge"))
		check(t, err)
		defer slots.Close()
		memory, err := slots.Load(t.Context())
		check(t, err)
		if memory.Confirmed != want || want.Version != 2 {
			t.Errorf("confirmed = %+v, want %+v at version 2", memory.Confirmed, want)
		}
	})
}

// The session legacy omits clean_start. A stored normal form states it, with the default of its release.
func TestReleasedBridgeDocument(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		text, want := readFile(t, r.fixtures(), "bridge.yaml"), readFile(t, r.fixtures(), "bridge-digest.txt")
		written, err := document.Parse([]byte(text))
		check(t, err)
		stated, err := document.Parse([]byte(strings.Replace(text, "{id: legacy,", "{id: legacy, clean_start: true,", 1)))
		check(t, err)
		for _, got := range []document.Digest{stated.Digest(), written.FormerDigest()} {
			if string(got)+"\n" != want {
				t.Errorf("digest = %q, want %q", got, want)
			}
		}
	})
}

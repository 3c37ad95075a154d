//go:build integration

package failpoint_test

import (
	"archive/zip"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/seal"
)

// releasedWorld loads a backup made by the first release, without migrating it.
func releasedWorld(t *testing.T, database string) *world {
	w, fixture := &world{t: t, dir: t.TempDir(), database: database, addr: freeAddr(t)}, "fleet-postgres.zip"
	if database == "" {
		w.database, fixture = "sqlite:"+filepath.Join(w.dir, "released.db"), "fleet-sqlite.zip"
	}
	archive, err := zip.OpenReader("../compat/testdata/released/40c8102/" + fixture)
	must(t, "open the fixture", err)
	defer archive.Close()
	must(t, "unpack", os.CopyFS(w.dir, archive))
	must(t, "restore", store.Restore(t.Context(), w.database, filepath.Join(w.dir, "backup")))
	env, err := os.ReadFile(filepath.Join(w.dir, "env"))
	must(t, "read the environment", err)
	for variable := range strings.FieldsSeq(string(env)) {
		switch name, value, _ := strings.Cut(variable, "="); name {
		case "GUARDYN_CONFIG_SIGNING_KEY":
			w.key, err = seal.ParseSigningKey(value)
		case "GUARDYN_TOKEN":
			w.client, err = client.New("http://"+w.addr, value, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}})
		}
		must(t, "parse the environment", err)
	}
	return w
}

// retained verifies every version that is not pruned, and returns them oldest first.
func (w *world) retained() (versions []uint64) {
	db, err := store.Open(w.t.Context(), w.database)
	must(w.t, "open", err)
	defer db.Close()
	keys, err := seal.Trust(w.key.Public())
	must(w.t, "trust", err)
	for _, row := range slices.Backward(history(w.t, w.database)) {
		if row.PrunedAt.IsZero() {
			sealed, err := db.Sealed(w.t.Context(), row.Version)
			must(w.t, "read", err)
			must(w.t, "verify", second(seal.OpenCandidate(sealed, keys, nil)))
			versions = append(versions, row.Version)
		}
	}
	return versions
}

// migrateAndPrune kills the migration of a released database, and then its pruning, at every step.
func migrateAndPrune(t *testing.T, newURL func(testing.TB) string, reached map[failpoint.Point]bool) {
	ctx, w := t.Context(), releasedWorld(t, newURL(t))
	w.reached = reached
	for _, p := range []failpoint.Point{failpoint.PayloadMoved, failpoint.PayloadCommitted, failpoint.PayloadMoved} {
		w.armed(t, p, kill, w.database, "migrate")
		if got := w.retained(); !slices.Equal(got, []uint64{1, 2}) {
			t.Fatalf("after %s, versions %v are left", p, got)
		}
	}
	must(t, "migrate", second(w.run(w.database, "", "migrate")))
	rollback := func(version uint64, scope *client.Scope) {
		t.Helper()
		must(t, "rollback", second(w.client.Rollback(ctx, client.RollbackRequest{
			Version: version, Scope: scope, AcceptDisruption: true, Rollout: &client.RolloutOptions{Mode: "direct"},
		})))
	}
	w.start("")
	// The restored database would wait for the backup's nodes, which do not run here.
	nodes, err := w.client.Nodes(ctx, client.PageOptions{})
	must(t, "list the nodes", err)
	for _, n := range nodes.Items {
		must(t, "remove a node", w.client.DeleteNode(ctx, n.ID))
	}
	// Released versions lack descriptions and disabled objects, but a discard must not delete them.
	if res, err := w.client.Discard(ctx, "example.com", client.DiscardRequest{}); err != nil || len(res.Zones) != 0 || len(res.Notes) != 1 {
		t.Errorf("discard: %+v, %v", res, err)
	}
	for _, version := range []uint64{0, 2} {
		rollback(version, &client.Scope{Zones: []string{"example.com"}})
	}
	w.stop()
	for _, p := range []failpoint.Point{failpoint.PruneMarked, failpoint.PruneSwept, failpoint.PruneCommitted} {
		w.start(p.String() + "=" + kill)
		if _, err := w.client.Prune(ctx, client.PruneRequest{Keep: 1}); err == nil {
			t.Fatalf("%s was not reached", p)
		}
		w.died()
		reached[p] = true
		want := []uint64{1, 2, 3, 4}
		if p != failpoint.PruneMarked { // the versions go before their chunks
			want = want[2:]
		}
		if got := w.retained(); !slices.Equal(got, want) {
			t.Fatalf("after %s, versions %v are left, want %v", p, got, want)
		}
		w.start("")
		for _, version := range want {
			rollback(version, nil)
		}
		w.stop()
	}
	backup := filepath.Join(w.dir, "pruned.backup")
	must(t, "backup", store.Backup(ctx, w.database, backup))
	if w.database = newURL(t); w.database == "" {
		w.database = "sqlite:" + filepath.Join(w.dir, "restored.db")
	}
	must(t, "restore", store.Restore(ctx, w.database, backup))
	if got := w.retained(); len(got) != 2 {
		t.Errorf("the backup holds versions %v", got)
	}
}

//go:build integration

package compat

import (
	"encoding/base64"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// fileSites is a platform of two workspaces whose sites serve directories, most without a grant.
type fileSites struct {
	gdn
	root  string
	pages map[string]string // by host; each index page holds the path of its directory below root
}

func (s fileSites) add(host, dir, page string) {
	check(s.t, os.MkdirAll(s.root+page, 0o700))
	writeFile(s.t, s.root+page, "index.html", page)
	if dir != page {
		check(s.t, os.Symlink(s.root+page, s.root+dir))
	}
	s.run("site add " + host + " --no-tls --files " + s.root + dir)
	s.pages[host] = page
}

func (s fileSites) fill() {
	s.add("www.example", "/www", "/www")
	s.add("nested.example", "/www/nested", "/www/nested")
	s.add("linked.example", "/app/current", "/app/v1")
	s.add("moved.example", "/earlier", "/earlier")
	s.add("granted.example", "/granted/current", "/granted/v1")
	s.add("revoked.example", "/revoked", "/revoked")
	s.run(applyDirect)
	s.run("site set moved.example --files " + s.root + "/www")
	s.pages["moved.example"] = "/www"
	s.run(applyDirect)
	s.run("workspace create shop")
	for _, name := range []string{"nested", "linked", "granted"} {
		s.run("zone transfer " + name + ".example shop")
	}
	s.run("origin-grant add " + s.root + "/granted shop")
}

// expect requests every site once, so that even a short outage fails the test.
func (s fileSites) expect(when string, nodes ...node) {
	s.t.Helper()
	for i, n := range nodes {
		for host, want := range s.pages {
			got, err := request("GET", "http://"+n.http, "", http.Header{"Host": {host}})
			if err != nil || got != want {
				s.t.Fatalf("%s: node %d serves %q for %s, want %q: %v", when, i, got, host, want, err)
			}
		}
	}
}

// revoke waits until the nodes refuse a host. They have then received all earlier managed state too.
func (s fileSites) revoke(host, dir, workspace string, nodes ...node) {
	s.run("origin-grant rm " + s.root + dir + " " + workspace)
	delete(s.pages, host)
	for _, n := range nodes {
		testwait.Eventually(s.t, "the revocation", func() error {
			s.expect("during the revocation", n)
			if _, err := request("GET", "http://"+n.http, "", http.Header{"Host": {host}}); err == nil {
				return errors.New(host + " is still served")
			}
			return nil
		})
	}
}

// The nodes are upgraded while the control plane is stopped, one before the migration and one after it.
func TestIntegrationUngrantedDirectoriesUpgrade(t *testing.T) {
	t.Parallel()
	for name, database := range map[string]string{"sqlite": sqliteURL, "postgres": testpg.URL(t), "restored": sqliteURL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			old := newGDN(t, fourthRelease.binary(t)).with("GUARDYN_ALLOWED_FILES=" + root).at(freeAddr(t))
			old = old.with(old.bootstrap(database)...)
			stop := old.serve(database)
			early, late := old.addNode("early", ""), old.addNode("late", "")
			s := fileSites{gdn: old, root: root, pages: map[string]string{}}
			s.fill()
			for _, dir := range []string{"early", "late"} {
				testwait.Eventually(t, "the stored grant", func() error { return storesGrants(filepath.Join(s.dir, dir)) })
			}
			s.expect("before the upgrade", early, late)
			stop()

			s.gdn = old.using(current(t))
			early.stop()
			early = s.startNode("early")
			s.expect("without a control plane", early)

			if name == "restored" {
				old.with("GUARDYN_DATABASE_URL=" + database).run("backup backup.db")
				database = "sqlite:restored.db"
				s.with("GUARDYN_DATABASE_URL=" + database).run("restore backup.db")
			} else {
				s.with("GUARDYN_DATABASE_URL=" + database).run("migrate")
			}
			late.stop()
			late = s.startNode("late")
			s.expect("from the records that the released node stored", late)
			stop = s.serve(database)
			s.expect("after the migration", early, late)
			s.revoke("granted.example", "/granted", "shop", early, late)
			s.expect("with inherited grants", early, late)
			stop()

			late.stop()
			late = s.startNode("late")
			s.expect("from the stored grants", late)
			s.serve(database)
			s.revoke("revoked.example", "/revoked", "main", early, late)
			s.run("rollback 1 --accept-disruption --wait")
			s.pages["moved.example"] = "/earlier"
			s.expect("after a rollback", early, late)
		})
	}
}

// storesGrants returns an error unless a node's journal of managed state has the record of grants.
func storesGrants(stateDir string) error {
	journal, err := os.ReadFile(filepath.Join(stateDir, "managed.log"))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(journal)) {
		statement, _, _ := strings.Cut(line, ".")
		record, _ := base64.RawURLEncoding.DecodeString(statement) // other lines begin with a mark
		if strings.Contains(string(record), `"kind":"origin_grants"`) {
			return nil
		}
	}
	return errors.New("the journal has no grants")
}

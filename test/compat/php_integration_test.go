//go:build integration

package compat

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/testing/testwait"
)

// phpRoot returns the root of an application with a public and a private file, and the command that adds it.
func phpRoot(t *testing.T) (root, add string) {
	root = t.TempDir()
	writeFile(t, root, "a.css", "public")
	writeFile(t, root, "backup.txt", "private")
	return root, "site add www.example.com --no-tls --php 127.0.0.1:1 --php-static /a.css --php-root " + root
}

func (g gdn) refusesPHP(args, want string) {
	g.t.Helper()
	if out, err := g.try(args); err == nil || !strings.Contains(fmt.Sprint(out, err), want) {
		g.t.Errorf("gdn %s: want a refusal with %q, got %s%v", args, want, out, err)
	}
}

func TestIntegrationReleaseWithoutPHPKeepsTheRootPrivate(t *testing.T) {
	t.Parallel()
	root, add := phpRoot(t)
	g := newGDN(t, current(t)).at(freeAddr(t)).with("GUARDYN_ALLOWED_FILES="+root, "GUARDYN_ALLOWED_ORIGINS=127.0.0.1")
	g = g.with(g.bootstrap(sqliteURL)...)
	released := g.using(seventhRelease.binary(t))
	g.serve(sqliteURL)
	g.run("site add www.example.com --no-tls --path /a.css --respond earlier")
	g.run(applyDirect)
	n := released.addNode("node", "")
	expect := func(style string) {
		t.Helper()
		get := func(path string) (string, error) {
			return request("GET", "http://"+n.http+path, "", http.Header{"Host": {"www.example.com"}})
		}
		testwait.Until(t, "the style "+style, func() bool {
			if body, err := get("/backup.txt"); err == nil {
				t.Fatalf("the private file is served: %s", body)
			}
			body, _ := get("/a.css")
			return body == style
		})
	}
	expect("earlier")
	g.run(add + " --unset path=/a.css")
	testwait.Until(t, "the refusal of the feature", func() bool {
		out, err := g.try("plan")
		return err != nil && strings.Contains(fmt.Sprint(out, err), "php")
	})
	n.stop()
	n = g.startNode("node")
	testwait.Eventually(t, "the upgraded node's report", func() error {
		_, err := g.try(applyDirect)
		return err
	})
	expect("public")

	released.run("site set www.example.com --body-limit 1MiB")
	released.refusesPHP("site set www.example.com --files "+root, "upgrade the client")
	released.refusesPHP("site set www.example.com --origin 127.0.0.1:2", "upgrade the client")
	if shown := g.run("site show www.example.com"); !strings.Contains(shown, root) || !strings.Contains(shown, "/a.css") {
		t.Errorf("the released client has dropped the application:\n%s", shown)
	}

	n.stop()
	n = released.startNode("node")
	expect("earlier")
}

func TestIntegrationMigrationIsNotUndoneWithPHP(t *testing.T) {
	t.Parallel()
	root, add := phpRoot(t)
	s := newStandalone(newGDN(t, seventhRelease.binary(t)).with("GUARDYN_ALLOWED_FILES=" + root))
	stop := s.start(nil)
	s.run("site add earlier.example --no-tls --path /a --respond earlier")
	s.run(applyDirect)
	stop()
	s.gdn = s.using(current(t))
	stop = s.start(nil)
	s.run(strings.Replace(add, "www.example.com", "php.example", 1))
	testwait.Eventually(t, "the upgraded node's report", func() error {
		_, err := s.try(applyDirect)
		return err
	})
	stop()
	s.refusesPHP("migrate --data data --undo --yes", "feature php in zone php.example")
}

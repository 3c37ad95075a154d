//go:build integration

package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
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

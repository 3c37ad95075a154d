//go:build integration

package compat

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// wayBack returns the commands of the manual's procedure.
func wayBack(t *testing.T) (undo, reinstall, adopt string) {
	_, section, _ := strings.Cut(readFile(t, moduleRoot, "docs/operations/upgrade.md"), "\n## The upgrade went wrong")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := regexp.MustCompile("(?s)```text\\s*(.*?)\\s*```").FindAllStringSubmatch(section, -1)
	if len(blocks) != 3 {
		t.Fatalf("the procedure has %d steps", len(blocks))
	}
	return blocks[0][1], blocks[1][1], blocks[2][1]
}

func TestIntegrationUpgradeAndBackAsInTheManual(t *testing.T) {
	undo, reinstall, adopt := wayBack(t)
	s := install(t)
	defer s.keepVisiting("www.example.com")()
	s.says(true, current(t)+" backup by-hand", "schema 45, unchanged")
	s.says(true, "gdn restore by-hand --data elsewhere")
	s.says(false, current(t)+" migrate", "gdn restart")
	s.says(false, current(t)+" backup -", "name a file")

	s.shell("dpkg -i NEWER.deb")
	s.says(true, "gdn migrate; test ! -e guardyn.db; gdn doctor", "ago, in "+s.dir+"/data/backups, on the same disk")
	s.publish("new.example.com")
	defer s.keepVisiting("new.example.com")()
	s.run("record add example.com draft TXT unpublished")
	s.says(false, undo, "with schema 45", "zone.publish example.com", "draft", "nothing was changed")

	// The operator changes their mind once.
	s.says(true, undo+" --yes", "restored schema 45")
	s.says(false, "gdn status", "install the earlier release")
	s.run("migrate")
	s.awaitAPI()
	s.says(true, "gdn record list example.com", "unpublished")

	s.shell(undo + " --yes")
	s.shell(reinstall)
	testwait.Eventually(t, "the adoption", func() error {
		_, err := s.tryShell(adopt)
		return err
	})
	s.says(true, "cmp usr/bin/gdn "+fifthRelease.binary(t)+"; gdn site list", "new.example.com")
	s.publish("later.example.com")

	s.shell("dpkg -i NEWER.deb")
	s.publish("last.example.com")
	s.awaitSite("later.example.com")
}

func TestIntegrationDowngradeRefusesWhatTheEarlierReleaseLacks(t *testing.T) {
	undo, reinstall, adopt := wayBack(t)
	undo += " --yes"
	const apply = "; gdn apply --direct --accept-disruption --wait"
	s := install(t)
	s.shell("dpkg -i NEWER.deb")
	s.shell("gdn keys rotate; echo GUARDYN_WEBHOOK_FORMAT= >>data/settings.env; gdn restart --json >started; mv started serving")
	s.shell("gdn settings set example.com check_interval=5m" + apply)
	s.publish("new.example.com")
	const reset = "gdn settings set example.com check_interval="
	s.says(false, undo, "nothing was changed", "setting GUARDYN_WEBHOOK_FORMAT: delete it", reset)
	s.shell("sed -i /WEBHOOK_FORMAT/d data/settings.env; " + reset + apply)
	if out := s.shell(undo + " 2>&1"); strings.Contains(out, "SIGNING_KEY") {
		t.Errorf("the undo objects to the only copy of the key:\n%s", out)
	}

	// This handover fails after the earlier release has taken the copy.
	s.says(false, "export GUARDYN_METRICS_LISTEN="+s.http+"; "+reinstall, "the new process failed")
	s.says(false, "gdn status", "install the earlier release")
	s.signal(os.Interrupt)
	s.launch()
	s.awaitSite("new.example.com")
	testwait.Eventually(t, "the adoption", func() error {
		_, err := s.tryShell(adopt)
		return err
	})
	s.publish("later.example.com")
	s.awaitSite("new.example.com")
}

func TestIntegrationMigrationWaitsForDiskSpace(t *testing.T) {
	s := install(t)
	s.signal(os.Interrupt)
	s.shell("dpkg -i NEWER.deb")
	// The mount is in the server's own namespace, and ends with it.
	const small = `cd "$0"; mount -t tmpfs -o size=96m tmpfs "$0"; cp -a . "$0"; cat /dev/zero >"$0/filler" || exec "$@"`
	data := filepath.Join(s.dir, "data")
	s.launch("unshare", "--map-root-user", "--mount", "sh", "-ec", small, data)
	s.awaitSite("www.example.com")
	defer s.keepVisiting("www.example.com")()
	// The commands cannot see that mount.
	token := decode[object](t, readFile(t, data, "secrets.json"))["operator_token"]
	s.gdn = s.with("GUARDYN_API_URL=http://"+s.api, fmt.Sprint("GUARDYN_TOKEN=", token))
	s.says(false, "gdn status", "sites are being served", "space")

	filler := fmt.Sprintf("/proc/%d/root%s/filler", s.server.Cmd.Process.Pid, data)
	check(t, os.Truncate(filler, 64<<20))
	testwait.Until(t, "the refusal to copy", func() bool { return strings.Contains(s.server.Output.String(), "an archive needs") })
	check(t, os.Remove(filler))
	s.awaitAPI()
	s.publish("new.example.com")
}

func TestIntegrationServerWithANewerSchemaServesAndReturns(t *testing.T) {
	s := install(t)
	s.shell("dpkg -i NEWER.deb")
	s.signal(os.Interrupt)
	// Do what a later release would.
	data := filepath.Join(s.dir, "data")
	s.shell(fmt.Sprintf(`name=$(echo data/backups/*); rm $name; gdn backup ${name%%-*}-schema%d.tar.gz`, schemaOf(data)))
	db, err := sql.Open("sqlite", filepath.Join(data, "guardyn.db"))
	check(t, err)
	_, err = db.Exec(`INSERT INTO schema_version (version_id, is_applied) VALUES (999, 1)`)
	check(t, errors.Join(err, db.Close()))

	s.launch()
	s.awaitSite("www.example.com")
	defer s.keepVisiting("www.example.com")()
	testwait.Until(t, "the end of the start", func() bool { return strings.Contains(s.server.Output.String(), "warning: the server's sites") })
	s.says(false, "gdn status", "a newer release has migrated", "gdn migrate --undo")
	s.run("migrate --undo --yes")
	s.awaitAPI()
	s.publish("new.example.com")
}

// The oldest standalone server has the most steps between which a migration can stop.
func TestIntegrationKilledMigrationLosesNothing(t *testing.T) {
	g := secondRelease.unpack(t, "standalone")
	data := filepath.Join(g.dir, "data")
	began := schemaOf(data)
	has := func(pattern string) bool {
		found, _ := filepath.Glob(filepath.Join(data, pattern))
		return len(found) > 0
	}
	for _, reached := range []func() bool{
		func() bool { return has("backups/.*partial/*") },
		func() bool { return has("backups/*.tar.gz") },
		func() bool { return schemaOf(data) > began },
		func() bool { return schemaOf(data) > began+15 },
	} {
		p := testproc.Start(t, "migrate", g.command(t.Context(), "migrate --data data"))
		for !p.Exited() && !reached() {
			runtime.Gosched()
		}
		p.Kill()
		t.Log("killed at schema", schemaOf(data))
	}
	g.run("migrate --data data")
	if out := g.run("migrate --data data --undo --yes"); !strings.Contains(out, fmt.Sprintf("restored schema %d;", began)) || has("backups/.*") {
		t.Errorf("a partial archive remains, or the way back does not lead to schema %d:\n%s", began, out)
	}
	g.run("migrate --data data")
	checkStandalone(g, secondRelease)
}

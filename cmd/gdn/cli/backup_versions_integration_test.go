//go:build integration

package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// wrapTool puts a script first in PATH that reports the given version and otherwise runs command,
// in which $real is the installed program. Debian ships only one version of the tools.
func wrapTool(t *testing.T, tool, version, command string) {
	program, err := exec.LookPath(tool)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\nreal=%q\n[ \"$1\" != --version ] || exec echo '%s (PostgreSQL) %s'\n%s\n", program, tool, version, command)
	err = os.WriteFile(filepath.Join(dir, tool), []byte(script), 0o700)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestIntegrationBackupToolVersions(t *testing.T) {
	expect := func(t *testing.T, database string, code int, message string, args ...string) {
		t.Helper()
		if _, stderr, got := runAlone(t, database, args...); got != code || !strings.Contains(stderr, message) {
			t.Errorf("gdn %s: exit %d, %q; want %d, %q", args[0], got, stderr, code, message)
		}
	}
	source, target, backup := testpg.URL(t), testpg.URL(t), filepath.Join(t.TempDir(), "backup")
	expect(t, source, 0, "", "migrate")
	t.Run("driver options in the URL", func(t *testing.T) {
		expect(t, source+"&default_query_exec_mode=exec&lock_timeout=9000", 0, "", "backup", backup+"2")
	})
	t.Run("older pg_dump", func(t *testing.T) {
		wrapTool(t, "pg_dump", "11.2", "exit 1")
		expect(t, source, 1, "hint: install the Debian package postgresql-client-", "backup", backup)
	})
	t.Run("newer pg_dump", func(t *testing.T) {
		wrapTool(t, "pg_dump", "99beta1", `"$real" "$@"`)
		expect(t, source, 0, "pg_restore 99 or newer", "backup", backup)
	})
	t.Run("older pg_restore", func(t *testing.T) {
		wrapTool(t, "pg_restore", "11.2", "exit 1")
		expect(t, target, 1, "pg_restore is version 11", "restore", backup)
	})
	t.Run("late failure restores nothing", func(t *testing.T) {
		wrapTool(t, "pg_restore", "99.0", `"$real" "$@"; case "$*" in *--no-owner*) exit 3; esac`)
		expect(t, target, 1, "exit status 3", "restore", backup)
	})
	t.Run("newer pg_restore", func(t *testing.T) {
		wrapTool(t, "pg_restore", "99.0", `"$real" "$@" | sed 's/^SET lock_timeout/SET future_timeout/'`)
		expect(t, target, 0, "", "restore", backup)
	})
}

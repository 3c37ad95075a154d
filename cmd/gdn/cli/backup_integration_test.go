//go:build integration

package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

func TestIntegrationBackupWithoutPostgresTools(t *testing.T) {
	url := testpg.URL(t)
	if _, errs, code := runAlone(t, url, "migrate"); code != 0 {
		t.Fatal(errs)
	}
	t.Setenv("PATH", t.TempDir())
	_, errs, code := runAlone(t, url, "backup", filepath.Join(t.TempDir(), "backup"))
	if code != 1 || !strings.Contains(errs, "error: pg_dump is not installed") || !strings.Contains(errs, "hint: apt-get install postgresql-client") {
		t.Errorf("%d\n%s", code, errs)
	}
}

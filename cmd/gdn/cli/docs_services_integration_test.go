//go:build integration

package cli_test

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testport"
)

// pageServices starts the servers that a page assumes, and returns the variables that locate them.
func pageServices(t *testing.T, page, dir string) []string {
	if filepath.Base(page) != "high-availability.md" {
		return startDev(t, filepath.Join(dir, "guardyn-dev"))
	}
	addr, release, err := testport.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	_, port, _ := net.SplitHostPort(addr)
	cluster, err := testpg.Start(t.Context(), testpg.Options{TLSPort: port})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cluster.Stop(); err != nil {
			t.Error(err)
		}
	})
	return []string{
		"DB_ADDRESS=" + addr, "DB_CA=" + cluster.Certificate(), "DB_ADMIN_URL=" + cluster.URL("postgres"),
		"PATH=" + os.Getenv("PATH") + ":/usr/sbin", "XDG_CONFIG_HOME=" + dir,
	}
}

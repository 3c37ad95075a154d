//go:build integration

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
)

// findTofu looks in PATH, and then where tools/scripts/need.sh installs OpenTofu.
func findTofu(t testing.TB) string {
	cache, err := os.UserCacheDir()
	check(t, err)
	for _, name := range []string{"tofu", filepath.Join(cache, "guardyn/tofu/bin/tofu")} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("tofu is missing; install it with tools/scripts/need.sh tofu")
	return ""
}

// openTofu returns OpenTofu, initialized in g's directory with the provider of the source tree at
// root. The provider uses g's control plane and token.
func (g gdn) openTofu(root string) gdn {
	t, home := g.t, g.t.TempDir()
	mirror := filepath.Join(home, "mirror")
	platform := runtime.GOOS + "_" + runtime.GOARCH
	provider := filepath.Join(mirror, "guardyn.local/guardyn/guardyn/0.0.1", platform, "terraform-provider-guardyn")
	source := filepath.Join(root, "terraform-provider-guardyn")
	_, err := tool(source, "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", provider, ".")
	check(t, err)
	// With a mirror as the only source of providers, OpenTofu contacts no registry.
	config := fmt.Sprintf("provider_installation {\n  filesystem_mirror {\n    path = %q\n  }\n}\n", mirror)
	writeFile(t, home, "tofurc", config)

	tofu := g.using(findTofu(t)).with(
		"HOME="+home, "TF_CLI_CONFIG_FILE="+filepath.Join(home, "tofurc"), "TF_DATA_DIR="+filepath.Join(home, "data"),
		"TF_INPUT=0", "TF_CLI_ARGS=-no-color", "CHECKPOINT_DISABLE=1",
	)
	tofu.run("init")
	return tofu
}

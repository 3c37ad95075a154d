// Package testtofu prepares OpenTofu to run with Guardyn's provider.
package testtofu

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
)

// Install builds the provider of the source tree at root. It returns the path of OpenTofu, and the
// environment in which "tofu init" finds that provider.
func Install(t testing.TB, root string) (program string, env []string) {
	t.Helper()
	program = find(t)
	home := t.TempDir()
	mirror := filepath.Join(home, "mirror")
	platform := runtime.GOOS + "_" + runtime.GOARCH
	provider := filepath.Join(mirror, "guardyn.local/guardyn/guardyn/0.0.1", platform, "terraform-provider-guardyn")

	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s", "-o", provider, ".")
	build.Dir = filepath.Join(root, "terraform-provider-guardyn")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the provider: %v\n%s", err, out)
	}

	// With a mirror as the only source of providers, OpenTofu contacts no registry.
	config := filepath.Join(home, "tofurc")
	text := fmt.Appendf(nil, "provider_installation {\n  filesystem_mirror {\n    path = %q\n  }\n}\n", mirror)
	if err := os.WriteFile(config, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return program, []string{"HOME=" + home, "TF_CLI_CONFIG_FILE=" + config, "TF_INPUT=0", "TF_CLI_ARGS=-no-color", "CHECKPOINT_DISABLE=1"}
}

// find looks in PATH, and then where tools/scripts/need.sh installs OpenTofu.
func find(t testing.TB) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"tofu", filepath.Join(cache, "guardyn/tofu/bin/tofu")} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("tofu is missing; install it with tools/scripts/need.sh tofu")
	return ""
}

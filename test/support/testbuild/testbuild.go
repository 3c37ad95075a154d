// Package testbuild builds gdn for tests that run it as a process.
package testbuild

import (
	"fmt"
	"os/exec"
	"slices"
)

// Gdn writes a gdn binary without a symbol table to path, using the given build flags.
//
// It copies the executable out of "go run". Unlike "go build", that command keeps executables in
// the build cache, so test packages share one link step for each set of flags.
func Gdn(path string, flags ...string) error {
	args := slices.Concat([]string{"run", "-exec", "cp"}, flags,
		[]string{"github.com/guardyn-edge/guardyn/cmd/gdn", path})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("build gdn with flags %q: %w\n%s", flags, err, out)
	}
	return nil
}

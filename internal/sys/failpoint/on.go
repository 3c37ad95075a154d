//go:build failpoint

package failpoint

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
)

// env names the variable that enables one failpoint. POINT=kill sends the process SIGKILL,
// POINT=error fails the step, and POINT=stop suspends the process until it receives SIGCONT.
const env = "GUARDYN_TEST_FAILPOINT"

// errHit is returned by a failpoint whose action is "error".
var errHit = errors.New("failpoint")

// Hit performs the configured action if p is enabled. It first logs to standard error so that tests
// can see that p was reached.
func Hit(p Point) error {
	name, action, _ := strings.Cut(os.Getenv(env), "=")
	if name == "" || name != p.String() {
		if name != "" && !slices.Contains(names[:], name) {
			panic(fmt.Sprintf("%s: unknown failpoint %q", env, name))
		}
		return nil
	}
	fmt.Fprintf(os.Stderr, "failpoint %s: %s\n", p, action)
	switch action {
	case "kill":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	case "stop":
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		return nil
	case "error":
		return fmt.Errorf("%w %s", errHit, p)
	}
	panic(fmt.Sprintf("%s: unknown action %q; use kill, stop or error", env, action))
}

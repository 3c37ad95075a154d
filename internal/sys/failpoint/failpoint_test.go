package failpoint_test

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

// Every point has a name of its own.
func TestNames(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range failpoint.All() {
		if name := p.String(); name == "" || seen[name] || strings.ContainsAny(name, "= ") {
			t.Errorf("point %d is called %q", p, name)
		}
		seen[p.String()] = true
	}
}

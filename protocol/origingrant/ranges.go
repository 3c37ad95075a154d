package origingrant

import (
	"maps"
	"net/netip"

	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
)

// Unreserved is the subject of a grant for every private address that no granted range contains. It
// reserves nothing.
const Unreserved = "private"

// RangeRule decides which workspaces may connect to an address.
type RangeRule struct {
	Reserved Table
	// Confined holds the workspaces that lack the grant of Unreserved. Each new workspace except the first is
	// added to it. Stored workspaces without a record keep their access.
	Confined map[string]bool
}

// IsEmpty reports whether the rule denies nothing.
func (r RangeRule) IsEmpty() bool { return len(r.Reserved)+len(r.Confined) == 0 }

// Restricts reports whether the rule can deny workspace any address. The empty workspace stands for any.
func (r RangeRule) Restricts(workspace string) bool {
	return len(r.Reserved) > 0 || r.confines(workspace)
}

func (r RangeRule) confines(workspace string) bool {
	return r.Confined[workspace] || (workspace == "" && len(r.Confined) > 0)
}

// Denies reports whether workspace may not connect to a. The empty workspace stands for any.
func (r RangeRule) Denies(a netip.Addr, workspace string) bool {
	if r.Reserved.Holders(a) != nil {
		return r.Reserved.Denies(a, workspace)
	}
	return r.confines(workspace) && a.IsValid() && originguard.Check(a.Unmap(), nil) != nil
}

// SetConfined adds a workspace to the RangeRule.Confined of g, or removes it. It closes the connections
// that this denies.
func SetConfined(g *Gate, workspace string, isConfined bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	confined := map[string]bool{}
	maps.Copy(confined, *g.confined.Load())
	delete(confined, workspace)
	if isConfined {
		confined[workspace] = true
	}
	g.confined.Store(&confined)
	for id := range g.conns {
		g.closeDenied(id)
	}
}

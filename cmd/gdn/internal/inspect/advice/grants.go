package advice

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/protocol/origingrant"
)

// Reopened says who gains access to a range through the revocation of a workspace's grant. left holds
// the remaining grants. The result is empty if nobody does, as for every directory.
func Reopened(r client.OriginRevocation, left []client.OriginGrant) string {
	revoked, err := origingrant.ParseRange(r.Range)
	if err != nil {
		return ""
	}
	var deciding []client.OriginGrant // those of the narrowest range that contains it
	bits := -1
	for _, g := range left {
		p, _ := origingrant.ParseRange(g.Range) // a directory overlaps nothing
		contains := p.Bits() <= revoked.Bits() && p.Overlaps(revoked)
		if !contains || p.Bits() < bits {
			continue
		}
		if p.Bits() > bits {
			deciding, bits = nil, p.Bits()
		}
		deciding = append(deciding, g)
	}
	if deciding == nil {
		return fmt.Sprintf("%s has no grant left, so every workspace can use it again; to close it, grant it to another workspace", revoked)
	}
	var gainers []string
	for _, g := range deciding {
		isOther := g.Workspace != r.Workspace && g.WorkspaceID != r.Workspace
		if isOther && g.Workspace != "" { // a deleted workspace has no name
			gainers = append(gainers, g.Workspace)
		}
	}
	if bits == revoked.Bits() || gainers == nil {
		return ""
	}
	slices.Sort(gainers)
	return fmt.Sprintf("%s has no grant left, so the grant of %s opens it to %s; to close it, grant it to another workspace",
		revoked, deciding[0].Range, strings.Join(gainers, ", "))
}

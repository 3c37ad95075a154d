package describe

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
)

// Reopened says who gains access to a range through the revocation of a workspace's grant. left holds
// the remaining grants. The result is empty for a directory, or if no workspace gains access.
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
		return fmt.Sprintf("%s has no grant left, so every workspace with the grant private can use it; to close it, grant it to another workspace", revoked)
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

// GrantNotes names the other directories that a valid request reopens, and the inherited grants
// that it replaces.
func GrantNotes(r client.NewOriginGrant, existing *client.OriginGrants) (notes []string) {
	if !origingrant.IsDirectory(r.Range) {
		return nil
	}
	dir := path.Clean(r.Range)
	var grants []origingrant.Grant
	for _, g := range existing.Grants {
		if origingrant.IsDirectory(g.Range) { // the request can have the workspace's name or its ID
			grants = append(grants, origingrant.Grant{Directory: g.Range, Workspace: g.Workspace})
			grants = append(grants, origingrant.Grant{Directory: g.Range, Workspace: g.WorkspaceID})
		}
	}
	for _, closed := range existing.Closed {
		grants = append(grants, origingrant.Grant{Directory: closed, Terms: origingrant.Terms{Revoked: true}})
	}
	for _, workspace := range r.Workspaces {
		grants = origingrant.Add(grants, origingrant.Grant{Directory: dir, Workspace: workspace})
	}
	reserved := origingrant.NewDirectories(grants)
	for _, closed := range existing.Closed {
		if reserved[closed] == nil {
			notes = append(notes, fmt.Sprintf("The grant reopens %s to every holder of %s. Move any files that they must not serve.", closed, dir))
		}
	}
	for _, g := range existing.Inherited {
		if filename.Within(g.Range, dir) {
			notes = append(notes, fmt.Sprintf("The grant replaces the inherited one of %s. If %s is a link, its target needs a grant too.", g.Zone, g.Range))
		}
	}
	return notes
}

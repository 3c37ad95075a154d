package build

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// checkDirectories refuses an edit that adds a directory or socket which nodes would refuse. One that
// the zone already has gets a warning instead, so that a revocation does not block its other edits.
func (r *Saved) checkDirectories(z *zone.Zone) (problems []snapshot.Problem) {
	if r.ForRollback { // one refused site must not keep the rest from being repaired
		return nil
	}
	for _, p := range origingrant.Paths(z) {
		workspace := r.Find(z.ID).Workspace
		if r.Grants.Directories.Allows(z.ID, workspace, p.Name) || r.isPublished(z.ID, p) {
			continue
		}
		why := ""
		switch reserved := r.Grants.Directories.Reserved.Denies(p.Name, workspace); {
		case reserved && p.Socket:
			why = ", because it is closed or reserved for another"
		case reserved:
			why = ", because it or a directory in it is closed or reserved for another"
		case r.Grants.Directories.NeedsGrant:
			why = ", and a platform with several workspaces needs a grant for each " + p.Noun()
		}
		cause := fmt.Sprintf("%s is not granted to the workspace%s", p, why)
		grant := remedy.GrantPath.By(remedy.Line("origin-grant", "add", p.Name, workspace))
		grant.Text = "use another, or ask an operator; " + grant.Text
		refusal := pathProblem(z, p, cause+"; "+grant.String())
		refusal.Cause = cause
		refusal.Advice = grant.Text
		refusal.Command = grant.Commands[0]
		problems = append(problems, refusal)
	}
	return problems
}

func (r *Saved) isPublished(id zone.ID, p origingrant.Path) bool {
	live := origingrant.Paths(model.ZoneIn(r.Old, id))
	return slices.ContainsFunc(live, func(l origingrant.Path) bool { return l.Name == p.Name && l.Socket == p.Socket })
}

// deniedDirectories warns of the published directories and sockets of z that nodes refuse.
func (r *Saved) deniedDirectories(z *zone.Zone, workspace string) (warnings []snapshot.Problem) {
	for _, p := range origingrant.Paths(z) {
		if !r.Grants.Directories.Allows(z.ID, workspace, p.Name) && r.isPublished(z.ID, p) {
			cause := fmt.Sprintf("nodes refuse %s, because it is not granted to the workspace", p)
			warning := pathProblem(z, p, cause+"; "+problem.NotGrantedPath(p).Fix()+" with gdn origin-grant add")
			warning.Cause = cause
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

func pathProblem(z *zone.Zone, p origingrant.Path, message string) snapshot.Problem {
	return snapshot.Problem{Zone: z.Name, ID: z.ID, Object: p.Object, Code: string(problem.NotGrantedPath(p)), Message: message}
}

package build

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/balancer"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// checkDirectories refuses an edit that adds a directory which nodes would refuse. One that the zone
// already has gets a warning instead, so that a revocation does not block its other edits.
func (r *Saved) checkDirectories(z *zone.Zone) (problems []snapshot.Problem) {
	if r.ForRollback { // one refused site must not keep the rest from being repaired
		return nil
	}
	for _, d := range balancer.Directories(z) {
		workspace := r.Find(z.ID).Workspace
		if r.Grants.Directories.Allows(z.ID, workspace, d.Directory) || r.isPublished(z.ID, d.Directory) {
			continue
		}
		why := ""
		if r.Grants.Directories.Reserved.Denies(d.Directory, workspace) {
			why = ", because it or a directory in it is closed or reserved for another"
		} else if r.Grants.Directories.NeedsGrant {
			why = ", and a platform with several workspaces needs a grant for each directory"
		}
		problems = append(problems, directoryProblem(z, d, fmt.Sprintf("directory %s is not granted to the workspace%s; "+
			"use another, or have an operator run gdn origin-grant add DIRECTORY WORKSPACE", d.Directory, why)))
	}
	return problems
}

func (r *Saved) isPublished(id zone.ID, dir string) bool {
	live := balancer.Directories(model.ZoneIn(r.Old, id))
	return slices.ContainsFunc(live, func(d balancer.Directory) bool { return d.Directory == dir })
}

// deniedDirectories warns of the published directories of z that nodes refuse.
func (r *Saved) deniedDirectories(z *zone.Zone, workspace string) (warnings []snapshot.Problem) {
	for _, d := range balancer.Directories(z) {
		if !r.Grants.Directories.Allows(z.ID, workspace, d.Directory) && r.isPublished(z.ID, d.Directory) {
			warnings = append(warnings, directoryProblem(z, d, fmt.Sprintf(
				"nodes refuse directory %s, because it is not granted to the workspace; %s", d.Directory, problem.DirectoryNotGranted.Fix())))
		}
	}
	return warnings
}

func directoryProblem(z *zone.Zone, d balancer.Directory, message string) snapshot.Problem {
	return snapshot.Problem{Zone: z.Name, ID: z.ID, Object: "site " + d.Host.String() + d.Prefix, Code: string(problem.DirectoryNotGranted), Message: message}
}

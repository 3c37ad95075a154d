package fleetcmd

import (
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// maxStatusFindings limits the problems and warnings in the status of a workspace.
const maxStatusFindings = 20

// printNeedsAttention prints the problems and warnings of a status, and an empty line after any.
func (a *Commands) printNeedsAttention(s *client.ConfigStatus, ofControlPlane []client.Problem, oneZone bool) {
	printed := false
	printf := func(format string, args ...any) {
		printed = true
		a.Printf(format, args...)
	}
	ofPlatform := nodeFindings(s)
	for _, p := range ofControlPlane {
		ofPlatform = append(ofPlatform, describe.FindingOf(p))
	}
	a.PrintWithFixes(printf, ofPlatform, new(client.RuntimeProblems), len(ofPlatform))
	all, limit := statusFindings(s), maxStatusFindings
	if oneZone {
		limit = len(all)
	}
	a.PrintWithFixes(printf, all, s.Problems, limit)
	for _, p := range s.Zones.Unconsented {
		printf("! %s, a zone of workspace %s, %s\n", p.Zone, p.Workspace, p.Message)
	}
	if printed {
		a.Printf("\n")
	}
}

// nodeFindings returns the reasons why nodes do not serve the live version, or may not.
func nodeFindings(s *client.ConfigStatus) (all []describe.Finding) {
	if s.NotServed != nil {
		for _, p := range s.NotServed.Problems {
			if p.Code == string(problem.HostFailed) && len(s.Problems.Items) > 0 {
				continue // listed with the runtime problems
			}
			f := describe.FindingOf(p)
			f.Zone = ""
			if p.Remedy == nil { // it has no declaration
				f.Severity = problem.Failing
			}
			all = append(all, f)
		}
	}
	for _, p := range s.Problems.Limits {
		f := describe.RuntimeFinding(p)
		f.Runtime = nil // its summary names the nodes
		all = append(all, f)
	}
	reader := remedy.Rights{Operator: s.Database != nil} // only operators get that part of a status
	return append(all, publishcmd.SilentNodes(s.Problems, reader)...)
}

// statusFindings returns the findings of all zones, most urgent first.
func statusFindings(s *client.ConfigStatus) (all []describe.Finding) {
	byZone := map[string][]client.RuntimeProblem{}
	for _, p := range s.Problems.Items {
		byZone[p.Zone] = append(byZone[p.Zone], p)
	}
	for _, z := range s.Zones.Items {
		all = append(all, describe.Findings(z, byZone[z.Name])...)
		delete(byZone, z.Name) // a deleted zone and its replacement share a name
	}
	for _, p := range s.Problems.Items {
		if isUnlisted := byZone[p.Zone] != nil; isUnlisted {
			all = append(all, describe.RuntimeFinding(p))
		}
	}
	describe.SortFindings(all)
	return all
}

package cli

import (
	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
)

// maxStatusFindings limits the problems and warnings in the status of a workspace.
const maxStatusFindings = 20

// printNeedsAttention prints the problems and warnings of a status, and an empty line after any.
func (a *app) printNeedsAttention(s *api.ConfigStatus, oneZone bool) {
	printed := false
	printf := func(format string, args ...any) {
		printed = true
		a.printf(format, args...)
	}
	if s.NotServed != nil {
		for _, p := range s.NotServed.Problems {
			if p.Code == string(problem.HostFailed) && len(s.Problems.Items) > 0 {
				continue // listed with the runtime problems
			}
			p.Zone = ""
			printf("! %s\n", p.String())
		}
	}
	all, limit := statusFindings(s), maxStatusFindings
	if oneZone {
		limit = len(all)
	}
	printFindings(printf, all, s.Problems, limit)
	for _, p := range s.Zones.Unconsented {
		printf("! %s, a zone of workspace %s, %s\n", p.Zone, p.Workspace, p.Message)
	}
	if p := s.Problems; p.Silent > 0 {
		printf("warning: no contact with %d of %s; an operator can check that with gdn doctor\n", p.Silent, count(p.Silent+p.Nodes, "node"))
	}
	if printed {
		a.printf("\n")
	}
}

// statusFindings returns the findings of all zones, most urgent first.
func statusFindings(s *api.ConfigStatus) (all []describe.Finding) {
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

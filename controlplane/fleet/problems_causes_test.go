package fleet

import (
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

func TestCauseHidesItsConsequences(t *testing.T) {
	found := func(code problem.Code, pool, server, host, node string) *Problem {
		p := &Problem{server: server, Hosts: []string{host}, NodeIDs: []string{node}, Nodes: 1}
		p.Code, p.Object = code, problem.Object{Kind: code.Declaration().Subject, Pool: pool, Name: server + host}
		return p
	}
	causes := keepCauses([]*Problem{
		found(problem.Ejected, "www", "app:80", "www", "3"),
		found(problem.Unhealthy, "www", "app:80", "www", "2"),
		found(problem.ConnectionRefused, "www", "app:80", "www", "1"),
		found(problem.ConnectionRefused, "api", "app:80", "api", "1"),
		found(problem.CheckFailed, "", "", "www", "1"),
		found(problem.CheckFailed, "", "", "docs", "1"),
		found(problem.Unhealthy, "blog", "blog:80", "blog", "1"),
	})
	var codes []problem.Code
	for _, p := range causes {
		codes = append(codes, p.Code)
	}
	if !slices.Equal(codes, []problem.Code{problem.CheckFailed, problem.Unhealthy, problem.ConnectionRefused}) {
		t.Fatalf("got the causes %v", codes)
	}
	if dead := causes[2]; dead.Nodes != 3 || !slices.Equal(dead.Hosts, []string{"api", "www"}) || !dead.InSeveralPools {
		t.Errorf("the dead origin is %+v", dead)
	}
}

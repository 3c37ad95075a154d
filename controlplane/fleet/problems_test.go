package fleet

import (
	"strconv"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestProblemListIsBounded(t *testing.T) {
	name, err := zone.ParseName("example.com")
	if err != nil {
		t.Fatal(err)
	}
	var m merger
	for i := range maxProblems + 5 {
		object := problem.Object{Kind: problem.Certificate, Name: strconv.Itoa(i)}
		m.addShared(Problem{Zone: name, ZoneID: "id", Problem: problem.Problem{Object: object, Since: time.Unix(int64(i), 0)}})
	}
	list := m.list(nil, nil, func(zone.ID, zone.Name) bool { return true })
	list.limit()
	if len(list.Items) != maxProblems || list.Omitted != 5 || list.ByZone["id"] != maxProblems+5 || list.Items[0].Object.Name != strconv.Itoa(maxProblems+4) {
		t.Errorf("%d items starting with %s, %d omitted, by zone %v", len(list.Items), list.Items[0].Object, list.Omitted, list.ByZone)
	}
}

func TestProblemsOfAnOlderNode(t *testing.T) {
	n := model.Node{AckedAt: time.Unix(100, 0), Acked: &nodeproto.Ack{
		Pools: &nodeproto.Pools{
			Down: []nodeproto.OriginDown{
				{Zone: "id", Pool: "app", Origin: "a", State: nodeproto.OriginUnhealthy, Error: "status 503", Since: time.Unix(50, 0)},
				{Zone: "id", Pool: "app", Origin: "b", State: nodeproto.OriginEjected, Since: time.Unix(50, 0)},
			},
			Overdue: []nodeproto.PoolOverdue{{Zone: "id", Pool: "slow", Origins: 2}},
		},
		FailedHosts: &nodeproto.FailedHosts{Hosts: []nodeproto.FailedHost{{Zone: "id", Host: "www.example.com", Message: "bad key"}}},
	}}
	var m merger
	m.addNode(&NodeReport{Node: n, Report: acknowledgedProblems(faultsOf(&n))})
	want := map[string]problem.Code{
		"origin app/a": problem.Unhealthy, "origin app/b": problem.Ejected, "pool slow": problem.ChecksOverdue, "certificate www.example.com": problem.HostFailed,
	}
	for _, p := range m.zones["id"].found {
		if want[p.Object.String()] != p.Code || p.Since.IsZero() {
			t.Errorf("unexpected problem %+v", p)
		}
		delete(want, p.Object.String())
	}
	if len(want) > 0 || m.unreported != 1 {
		t.Errorf("missing %v; %d nodes count as unreported, want 1", want, m.unreported)
	}
}

// A name can have one alias for each address type, and both can fail.
func TestNodeCountsOnceForEachProblem(t *testing.T) {
	var r problem.Report
	for _, cause := range []string{"A fails", "AAAA fails"} {
		r.Add("id", problem.Problem{Object: problem.Object{Kind: problem.Alias, Name: "example.com"}, Code: problem.AliasUnresolved, Cause: cause})
	}
	r.Limit(nil)
	m := merger{operator: true}
	m.addNode(&NodeReport{Node: model.Node{Name: "edge-1"}, Report: r})
	if found := m.zones["id"].found; len(found) != 1 {
		t.Fatalf("got %d problems, want 1", len(found))
	}
	for _, p := range m.zones["id"].found {
		if p.Nodes != 1 || len(p.NodeNames) != 1 {
			t.Errorf("one node counts as %d: %v", p.Nodes, p.NodeNames)
		}
	}
}

package console_test

import (
	"bufio"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestUploadsAreLimited(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.1")
	must(p.client.SetMember(t.Context(), "fifth@example.com", "viewer"))
	p.tokens["fifth"] = must(p.client.CreateMemberToken(t.Context(), "fifth@example.com", client.NewMemberToken{Name: "fifth"})).Secret
	const size = 16<<20 + 1
	expect := func(conn net.Conn, status int) {
		t.Helper()
		if got := must(http.ReadResponse(bufio.NewReader(conn), nil)).StatusCode; got != status {
			t.Errorf("got status %d, want %d", got, status)
		}
	}
	// begin announces a large form. The server sends 100 Continue once it has admitted it.
	begin := func(role string, status int) net.Conn {
		t.Helper()
		v, conn := p.signIn(role), must(net.Dial("tcp", p.Addr()))
		t.Cleanup(func() { conn.Close() })
		must(fmt.Fprintf(conn, "POST /console%s/rules/test HTTP/1.1\r\nHost: %s\r\nCookie: %s\r\nExpect: 100-continue\r\n"+
			"Content-Type: application/x-www-form-urlencoded\r\nContent-Length: %d\r\n\r\n", example, p.Addr(), v.jar.Cookies(must(url.Parse(v.base)))[0], size))
		expect(conn, status)
		return conn
	}
	first := begin("viewer", 100)
	begin("viewer", 503)
	for _, role := range []string{"editor", "admin", "operator"} {
		begin(role, 100)
	}
	begin("fifth", 503)
	must(first.Write(make([]byte, size)))
	expect(first, 413)
}

func TestLargeDiffsAndRolloutsAreCut(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.org", "www 300 A 192.0.2.1")
	p.apply()
	p.addZone("example.com", "$TTL 60\n$GENERATE 100-799 h$ A 192.0.2.1")
	for i := range 201 {
		must(p.client.CreateNode(t.Context(), client.NewNode{Name: fmt.Sprint("node-", i), Cohort: true}))
	}
	v := p.signIn("operator")
	v.get("/review?line-example.com=600").want(200, "<ins>h799.")
	started := v.get("/review").want(200, "<ins>h698.", "!<ins>h699.").submit("publish", "method", "coordinated", "deadline", "1h").want(303)
	rollout := strings.TrimPrefix(started.Header.Get("Location"), "/console")
	v.get(rollout).want(200, "and 1 more", ">Abort<").submit("stop", "reason", "not today").want(303)
	v.get(rollout).want(200, "Why it was aborted", "not today")
}

func TestTrafficZonesAreLimited(t *testing.T) {
	p := newPlane(t)
	id := func(i int) string { return fmt.Sprintf("018f0000-0000-7000-8000-%012d", i) }
	other := p.another()
	// The reports can fall into two minutes, so send more than two minutes' worth.
	const reports, size = 41, evidence.MaxSummaryZones
	for n := range reports {
		report := fleet.TrafficReport{Zones: map[string]fleet.TrafficSummary{}}
		for i := range size {
			report.Zones[id(n*size+i)] = fleet.TrafficSummary{Queries: 1}
		}
		check(other.Plane().Fleet().Traffic.Report(model.Principal{NodeID: "node"}, report))
	}
	check(other.Close(t.Context()))
	byMinute := map[int64]int{}
	for n := range reports {
		for minute := range must(p.Store().ZoneTraffic(t.Context(), zone.ID(id(n*size)))) {
			byMinute[minute] += size
		}
	}
	if len(byMinute) == 0 || slices.Max(slices.Collect(maps.Values(byMinute))) != 10_000 {
		t.Errorf("zones by minute: %v, want up to 10,000", byMinute)
	}
}

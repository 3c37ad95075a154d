//go:build integration && linux

package compat

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// rollingFleet is a control plane on PostgreSQL with three nodes, each of which has its own binary.
type rollingFleet struct {
	gdn
	database    string
	stopControl func()
	nodes       []node
	published   int
}

func (f *rollingFleet) binaryOf(i int) string { return filepath.Join(f.dir, fmt.Sprint("gdn", i)) }

// install replaces a node's binary, as a package manager does.
func (f *rollingFleet) install(i int, binary string) {
	_, err := tool(f.dir, "cp", binary, "next")
	check(f.t, err)
	check(f.t, os.Rename(filepath.Join(f.dir, "next"), f.binaryOf(i)))
}

// restart hands a node over to the given binary. The new process is no child of the test.
func (f *rollingFleet) restart(i int, binary string) {
	f.install(i, binary)
	printed := f.using(f.binaryOf(i)).run(fmt.Sprint("restart --json node", i))
	pid := decode[struct{ PID int }](f.t, printed).PID
	f.t.Cleanup(func() {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it has exited if the node was restarted again
	})
}

func (f *rollingFleet) upgradeNodes() {
	for i := range f.nodes {
		f.restart(i, current(f.t))
		f.publish()
	}
}

func (f *rollingFleet) upgradeControl() {
	f.stopControl()
	next := f.using(current(f.t))
	next.with("GUARDYN_DATABASE_URL=" + f.database).run("migrate")
	f.stopControl = next.serve(f.database)
	f.publish()
}

// publish makes a change with the released CLI, and waits until every node serves it.
func (f *rollingFleet) publish() {
	f.published++
	f.run(fmt.Sprint("record set example.com step TXT ", f.published, " --now"))
	for _, n := range f.nodes {
		n.expectDNS(f.t, "step.example.com", dns.TypeTXT, fmt.Sprintf(`"%d"`, f.published))
	}
}

// visitUntil sends requests and queries to n until ctx ends, or one fails.
func (n node) visitUntil(ctx context.Context, t testing.TB) {
	query := new(dns.Msg).SetQuestion("www.example.com.", dns.TypeA)
	client := dns.Client{Timeout: timeout}
	visits := 0
	for ; ctx.Err() == nil; visits++ {
		page, err := request("GET", "http://"+n.http, "", http.Header{"Host": {"www.example.com"}})
		if err != nil || page != "page" {
			t.Errorf("request %d: %q, %v", visits, page, err)
			return
		}
		reply, _, err := client.Exchange(query, n.dns)
		if err != nil || len(reply.Answer) != 1 {
			t.Errorf("query %d: %v, %v", visits, reply, err)
			return
		}
	}
	t.Logf("%s served %d requests and queries each", n.http, visits)
}

func TestIntegrationRollingUpgradeFailsNoRequest(t *testing.T) {
	for order, steps := range map[string][]func(*rollingFleet){
		"nodes first":         {(*rollingFleet).upgradeNodes, (*rollingFleet).upgradeControl},
		"control plane first": {(*rollingFleet).upgradeControl, (*rollingFleet).upgradeNodes},
	} {
		t.Run(order, func(t *testing.T) {
			origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprint(w, "page")
			}))
			defer origin.Close()
			released := lastRelease.binary(t)
			g := newGDN(t, released).with(allowOrigins, "GUARDYN_RATE_LIMIT_EXEMPT=127.0.0.0/8").at(freeAddr(t))
			f := &rollingFleet{database: testpg.URL(t)}
			f.gdn = g.with(g.bootstrap(f.database)...)
			f.stopControl = f.serve(f.database)
			for i := range 3 {
				f.install(i, released)
				f.nodes = append(f.nodes, f.using(f.binaryOf(i)).addNode(fmt.Sprint("node", i), "--cohort"))
			}
			// The zone is large enough for nodes to store it in chunks.
			writeFile(t, f.dir, "zone", largeZone())
			f.run("zone import example.com zone --create")
			f.run("site add www.example.com --no-tls --origin " + origin.URL)
			f.run(applyDirect)

			ctx, stopVisits := context.WithCancel(t.Context())
			var visitors sync.WaitGroup
			defer visitors.Wait()
			defer stopVisits()
			for _, n := range f.nodes {
				n.expectPage(t, "www.example.com", "page")
				visitors.Go(func() { n.visitUntil(ctx, t) })
			}
			for _, step := range steps {
				step(f)
			}

			// With the control plane down, a node that returns to the release has only its directory.
			f.stopControl()
			f.restart(0, released)
			f.nodes[0].expectDNS(t, "step.example.com", dns.TypeTXT, fmt.Sprintf(`"%d"`, f.published))
		})
	}
}

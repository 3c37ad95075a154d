package fleettest_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// holdUploads keeps count slow uploads open on each node, from a number of addresses, until stop is called.
func (f fleet) holdUploads(host string, count, addresses int) (stop func()) {
	var conns []net.Conn
	for _, n := range f.Nodes {
		for i := range count {
			c, err := f.Net.Host(fmt.Sprint("198.51.100.", 7+i%addresses)).DialContext(f.t.Context(), "tcp", n.HTTPAddr())
			f.Must(c, err)
			f.Must(fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: %s\r\nContent-Length: 1000\r\n\r\n", host))
			conns = append(conns, c)
			elapse(time.Millisecond)
		}
	}
	done := make(chan struct{})
	var sending sync.WaitGroup
	for _, c := range conns {
		sending.Go(func() {
			defer c.Close()
			for {
				select {
				case <-done:
					return
				case <-time.After(10 * time.Second):
					fmt.Fprint(c, "x")
				}
			}
		})
	}
	return func() {
		close(done)
		sending.Wait()
	}
}

func TestReachedLimitIsAProblemWhileTheLoadLasts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.Limits.RequestsPerZone = 32 }))
		tenant := f.pipelines(1)[0]
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", f.Origin("page"), "--no-tls", "--replace")
		f.Publish()
		stop := f.holdUploads("www.example.com", 40, 1)
		elapse(3 * time.Second)

		const summary = `node \S+ reached the limit on .*GUARDYN_MAX_ZONE_REQUESTS.* refused requests from 198.51.100.7 for www.example.com`
		f.matches("status", summary, "fix: block the load")
		seen, err := tenant.Problems(t.Context(), "")
		f.Must(seen, err)
		if text := fmt.Sprint(seen.Limits); len(seen.Limits) != 1 || strings.Contains(text, "example.com") || strings.Contains(text, f.Nodes[0].Name) {
			t.Errorf("another workspace sees %s", text)
		}
		f.Must(nil, hasLines(f.Nodes[0].Admin("/metrics"), `guardyn_edge_limit_reached_total{action="refused",limit="zone_requests"} 10`))
		if !f.Nodes[0].Ready() {
			t.Error("the node is not ready")
		}
		f.wantOpenProblem(problem.LimitReached)

		stop()
		elapse(problem.LimitLasts + 3*time.Second)
		f.matches("status", "!reached the limit")
	})
}

func TestBakeBlamesALimitOnlyIfItsChangeLoweredOrFilledIt(t *testing.T) {
	for name, c := range map[string]struct{ othersFill, hangs, lowers bool }{
		"slow uploads fill the zone": {othersFill: true},
		"the new origin hangs":       {hangs: true},
		"the change lowers a limit":  {lowers: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				b := startBake(t, "30m", 2)
				for _, n := range b.f.Nodes {
					n.Reconfigure(func(c *edgehost.EdgeConfig) { c.Limits.RequestsPerZone = 16 })
				}
				b.wantNoRollback("/page")
				var hanging atomic.Bool
				origin := b.f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
					if hanging.Load() {
						<-r.Context().Done()
					}
					fmt.Fprint(w, "new")
				})
				b.publish(site(origin))
				if c.lowers {
					b.editPool(func(p *zone.Pool) { p.MaxRequests = 1 })
				}
				b.rollout = b.f.Rollout(client.CurrentRollout).ID
				b.wantNoRollback("/page")
				switch {
				case c.othersFill:
					defer b.f.holdUploads("www."+b.zone, 20, 20)()
				case c.lowers:
					defer b.f.holdUploads("www."+b.zone, 1, 1)()
				}
				hanging.Store(c.hangs)
				var visitors sync.WaitGroup
				var refused atomic.Bool
				for range 10 * rollbackSeconds {
					for _, n := range b.f.Nodes {
						visitors.Go(func() {
							if _, body, _ := n.Request("http://www." + b.zone + "/page"); strings.HasPrefix(body, "503") {
								refused.Store(true)
							}
						})
					}
					elapse(200 * time.Millisecond)
				}
				visitors.Wait()
				if rollbacks := b.bake().Rollbacks; !refused.Load() || (len(rollbacks) == 0) != c.othersFill {
					t.Errorf("visitors were refused: %t; the evidence is %+v", refused.Load(), b.bake())
				}
			})
		})
	}
}

package fleettest_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestTenantKeepsItsServiceBesideOneThatTakesAllItCan(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, ctx := startFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.CacheMemory, c.Limits.Requests = 4<<20, 160 })), t.Context()
		tenants, node := f.pipelines(2), f.Nodes[0]
		greedy, modest := tenants[0], tenants[1]
		var checks atomic.Int64
		origin := f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			switch r.URL.Path {
			case "/up":
				checks.Add(1)
				return
			case "/download":
				w.Header().Set("Content-Length", "32000")
				fallthrough
			case "/cached":
				w.Header().Set("Cache-Control", "max-age=600")
			}
			if r.URL.Path != "/hang" {
				_, _ = io.WriteString(w, strings.Repeat(" ", 30_000))
				w.(http.Flusher).Flush()
			}
			if !strings.HasSuffix(r.Host, modest.zone) {
				<-r.Context().Done()
			}
		})
		serve := func(p *pipeline, name string, origins int, check zone.HealthCheck) {
			pool := zone.Pool{Health: &check}
			for i := range origins {
				pool.Origins = append(pool.Origins, zone.Origin{Name: fmt.Sprint("o", i), Address: origin, HostHeader: fmt.Sprint("o", i, ".", name)})
			}
			f.Must(p.admin.AddRecord(ctx, name, client.RecordEdit{Name: "app", Type: "A", Content: "192.0.2.1", Proxied: true}))
			_, _, err := p.admin.PutPool(ctx, name, zone.DefaultPool, pool, client.WriteOptions{})
			_, _, settingsErr := p.admin.PutSettings(ctx, name, zone.Settings{Compression: true}, client.WriteOptions{})
			f.Must(nil, errors.Join(err, settingsErr))
		}
		const zones = 4
		for i := range zones {
			f.Must(greedy.admin.CreateZone(ctx, client.NewZone{Name: fmt.Sprint("z", i, ".example")}))
			serve(greedy, fmt.Sprint("z", i, ".example"), 70, zone.HealthCheck{Path: "/hang", Interval: zone.Duration(time.Hour), Timeout: zone.Duration(time.Hour)})
		}
		serve(modest, modest.zone, 1, zone.HealthCheck{Path: "/up", Interval: zone.Duration(2 * time.Second), Timeout: zone.Duration(time.Second)})
		f.Publish()
		time.Sleep(15 * time.Second)

		for i := range 170 {
			// One client would reach its own share before that of the tenant.
			conn, err := f.Net.Host(fmt.Sprint("198.51.100.", i+1)).DialContext(ctx, "tcp", node.HTTPAddr())
			f.Must(conn, err)
			defer conn.Close()
			path := "/stream"
			if i < 20 {
				path = "/download"
			}
			f.Must(fmt.Fprintf(conn, "GET %s?%d HTTP/1.1\r\nHost: app.z%d.example\r\nAccept-Encoding: br\r\n\r\n", path, i, i%zones))
			synctest.Wait()
		}
		if resp, _, err := node.Request("http://app.z0.example/"); err != nil || resp.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("the greedy tenant has not reached its share: %v, %v", resp, err)
		}

		for i, path := range []string{"/private", "/cached", "/cached"} {
			resp, _, err := node.Request("http://app."+modest.zone+path, "Accept-Encoding", "br")
			f.Must(resp, err)
			if h := resp.Header; resp.StatusCode != http.StatusOK || h.Get("Content-Encoding") != "br" || i == 2 && !strings.Contains(h.Get("Cache-Status"), "hit") {
				t.Errorf("request %d got %s with %v", i+1, resp.Status, h)
			}
		}
		before := checks.Load()
		if time.Sleep(10 * time.Second); checks.Load() < before+4 {
			t.Errorf("%d health checks in five intervals", checks.Load()-before)
		}
		for i := range 5 {
			greedy.send(changeSet(op("set", fmt.Sprint("t", i), "TXT", "x")))
		}
		modest.await(modest.send(changeSet(op("set", "t", "TXT", "x"))), "served")
	})
}

func TestPoolStatusOutlastsAnotherTenantsOutage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, ctx := startFleet(t, 1), t.Context()
		tenants := f.pipelines(2)
		for i, origins := range []int{120, 1} {
			pool := zone.Pool{Health: &zone.HealthCheck{}}
			for n := range origins {
				pool.Origins = append(pool.Origins, zone.Origin{Name: fmt.Sprint("o", n), Address: rig.Refused, HostHeader: fmt.Sprint("o", n, ".example")})
			}
			_, _, err := tenants[i].admin.PutPool(ctx, tenants[i].zone, "main", pool, client.WriteOptions{})
			f.Must(nil, err)
		}
		f.Publish()
		time.Sleep(45 * time.Second)
		if s, err := tenants[0].admin.PoolStatus(ctx, tenants[0].zone, "main"); err != nil || s.Unknown != 1 {
			t.Errorf("the large pool has %+v, %v", s, err)
		}
		if s, err := tenants[1].admin.PoolStatus(ctx, tenants[1].zone, "main"); err != nil || s.Unknown != 0 || s.Origins[0].Unhealthy != 1 {
			t.Errorf("the small pool has %+v, %v", s, err)
		}
	})
}

func TestControlPlaneSharesItsEventsBetweenWorkspaces(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, ctx := startFleet(t, 0), t.Context()
		tenants := f.pipelines(2)
		token, err := f.API.CreateNode(ctx, client.NewNode{Name: "edge-1"})
		f.Must(token, err)
		node, err := api.NewNodeClient(f.URL, token.Secret, f.HTTP)
		f.Must(node, err)
		var ids []zone.ID // the last is the quiet tenant's
		for i := range 10 {
			z, err := tenants[i/9].admin.CreateZone(ctx, client.NewZone{Name: fmt.Sprint("z", i, ".example")})
			f.Must(z, err)
			ids = append(ids, zone.ID(z.ID))
		}
		stored := func() int {
			for _, id := range ids {
				list := make([]events.Event, 100)
				for i := range list {
					list[i] = events.Event{ID: events.NewID(time.Now(), nil).String(), Time: time.Now(), Kind: events.Failed}
				}
				f.Must(nil, node.ReportEvents(ctx, events.Report{Events: map[zone.ID][]events.Event{id: list}}))
			}
			time.Sleep(3 * time.Second)
			return len(f.events(tenants[1].admin, string(ids[9]), client.EventQuery{Limit: events.MaxStored}).Items)
		}
		if first, both := stored(), stored(); both-first != 100 {
			t.Errorf("%d of the quiet tenant's 100 events were stored in the second flood", both-first)
		}
	})
}

func TestSavesFarBeyondACeilingAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, ctx := startFleet(t, 1), t.Context()
		tenants := f.pipelines(2)
		small, other := tenants[0], tenants[1]
		putList := func(p *pipeline, name string, items int) error {
			list := zone.List{Kind: "string"}
			for i := range items {
				list.Items = append(list.Items, fmt.Sprint("item", i))
			}
			_, _, err := p.admin.PutList(ctx, p.zone, name, list, client.WriteOptions{})
			return err
		}
		refused := func(what, ceiling string, err error) {
			t.Helper()
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != http.StatusUnprocessableEntity ||
				!strings.Contains(e.Error(), ceiling+"; remove some") {
				t.Errorf("%s: got %v, want a refusal that names %s", what, err, ceiling)
			}
		}
		f.Must(nil, putList(small, "old", 3000))
		f.Must(f.API.PutPlan(ctx, zone.Plan{Name: "small", Ceilings: zone.Ceilings{Records: 5, Lists: 1, ListItems: 100, FunctionSize: 1024}}))
		f.Must(f.API.UpdateWorkspace(ctx, small.zone, client.WorkspacePatch{Plan: new("small")}))

		refused("growing a list", "list_items=100", putList(small, "old", 3001))
		refused("adding a list", "list_items=100", putList(small, "new", 1))
		f.Must(nil, putList(small, "old", 2000)) // it shrinks, though not enough
		syncLists := func(items int) error {
			file := "zone: " + small.zone + "\nlists:\n  old:\n    kind: string\n    items: ["
			for i := range items {
				file += fmt.Sprint("item", i, ",")
			}
			_, err := small.admin.Sync(ctx, client.SyncRequest{Files: []client.SyncFile{{Name: "z.yaml", YAML: file + "]"}}, Prune: true, YesDelete: true})
			return err
		}
		refused("a sync", "list_items=100", syncLists(2001))
		f.Must(nil, syncLists(1999))
		f.Must(nil, putList(small, "old", 0))
		f.Must(nil, putList(small, "old", 1200)) // a modest excess is saved
		for i := range 11 {
			f.Must(nil, putList(small, fmt.Sprint("l", i), 0))
		}
		refused("many lists", "lists=1", putList(small, "last", 0))

		module := append([]byte("\x00asm\x01\x00\x00\x00"), make([]byte, 2<<20)...)
		_, _, err := small.admin.PutFunction(ctx, small.zone, "f", zone.Function{Module: module}, client.WriteOptions{})
		refused("a module", "function_size=1024", err)

		set := client.RecordSet{Name: "many", Type: "A"}
		for i := range 1010 {
			set.Contents = append(set.Contents, fmt.Sprintf("198.18.%d.%d", i/256, i%256))
		}
		f.Must(small.admin.SetRecords(ctx, small.zone, set))
		_, err = small.admin.AddRecord(ctx, small.zone, client.RecordEdit{Name: "more", Type: "A", Content: "192.0.2.1"})
		refused("a record", "records=5", err)

		f.Must(nil, putList(other, "large", 3000))
		other.await(other.send(changeSet(op("set", "t", "TXT", "x"))), "served")
	})
}

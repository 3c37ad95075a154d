package fleettest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// blockPaths gives a zone a proxied host, a disabled rule, and then a rule for each path.
func (f fleet) blockPaths(c *client.Client, name string, paths ...string) {
	f.t.Helper()
	rules := []zone.Rule{{Expression: "true", Action: zone.ActionBlock, Enabled: new(false)}}
	for _, path := range paths {
		rules = append(rules, zone.Rule{Description: "deny " + path, Expression: fmt.Sprintf("http.path == %q", path), Action: zone.ActionBlock})
	}
	f.Must(c.ImportZone(f.t.Context(), name, strings.NewReader("www 300 A 192.0.2.1 ; proxied\n"), client.ImportOptions{Replace: true, YesDelete: true}))
	err := rig.PutCustomRules(f.t.Context(), c, name, rules)
	f.Must(nil, err)
}

// requestID returns the ID of a request that the first node refuses or fails.
func (f fleet) requestID(url string) string {
	f.t.Helper()
	resp, body, err := f.Nodes[0].Request(url)
	f.Must(nil, err)
	id := resp.Header.Get("X-Guardyn-Request-Id")
	if len(id) != 32 || !strings.Contains(body, id) {
		f.t.Fatalf("%s: ID %q, body %q", url, id, body)
	}
	return id
}

func (f fleet) events(c *client.Client, name string, q client.EventQuery) *client.RequestEvents {
	f.t.Helper()
	synctest.Wait()
	found, err := c.RequestEvents(f.t.Context(), name, q)
	f.Must(nil, err)
	return found
}

func TestControlPlaneSharesItsEventsBetweenZones(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var ahead atomic.Int64
		f := startFleet(t, 0, rig.WithControl(func(c *controlhost.ControlConfig) {
			c.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		}))
		token, err := f.API.CreateNode(t.Context(), client.NewNode{Name: "edge-1"})
		f.Must(token, err)
		node, err := api.NewNodeClient(f.URL, token.Secret, f.HTTP)
		f.Must(node, err)
		report := func(id string, n int) error {
			list := make([]events.Event, n)
			for i := range list {
				list[i] = events.Event{ID: events.NewID(time.Now(), nil).String(), Time: time.Now(), Kind: events.Failed}
			}
			return node.ReportEvents(t.Context(), events.Report{Events: map[zone.ID][]events.Event{zone.ID(id): list}})
		}
		quiet, err := f.API.CreateZone(t.Context(), client.NewZone{Name: "quiet.example"})
		f.Must(quiet, err)
		noisy, err := f.API.CreateZone(t.Context(), client.NewZone{Name: "noisy.example"})
		f.Must(noisy, err)
		f.Must(nil, errors.Join(report(quiet.ID, 2), report(noisy.ID, 500), report(noisy.ID, 500)))
		if report(noisy.ID, events.MaxReportEvents+1) == nil {
			t.Error("accepted too many events")
		}
		time.Sleep(10 * time.Second)
		all := client.EventQuery{Limit: events.MaxStored}
		if q, n := f.events(f.API, quiet.ID, all), f.events(f.API, noisy.ID, all); len(q.Items) != 2 || len(n.Items) != 498 || n.SampledOut != 502 {
			t.Errorf("stored %d and %d events, and sampled out %d", len(q.Items), len(n.Items), n.SampledOut)
		}
		ahead.Store(int64(events.Retention))
		if q := f.events(f.API, quiet.ID, all); len(q.Items) != 0 {
			t.Errorf("a day later: %+v", q)
		}
	})
}

func TestEventsOfTwoTenantsDuringAFlood(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, ctx := startFleet(t, 1), t.Context()
		tenants := f.pipelines(2)
		noisy, quiet := tenants[0], tenants[1]
		f.blockPaths(noisy.admin, noisy.zone, "/flood", "/rare")
		f.blockPaths(quiet.admin, quiet.zone, "/admin")
		f.Publish()
		var last string
		const flood = 200
		for range flood {
			last = f.requestID("http://www." + noisy.zone + "/flood")
		}
		rare, other := f.requestID("http://www."+noisy.zone+"/rare"), f.requestID("http://www."+quiet.zone+"/admin")
		time.Sleep(3 * time.Second)

		if got := f.events(quiet.Client, quiet.zone, client.EventQuery{}); len(got.Items) != 1 || got.Items[0].ID != other || got.Items[0].Rule.Number != 2 {
			t.Errorf("the quiet tenant sees %+v", got)
		}
		if got := f.events(noisy.Client, noisy.zone, client.EventQuery{Rule: "custom/3"}); len(got.Items) != 1 || got.Items[0].ID != rare {
			t.Errorf("the rare rule has %+v", got)
		}
		got := f.events(noisy.Client, noisy.zone, client.EventQuery{ID: strings.ToUpper(last)})
		if len(got.Items) != 0 || got.Inferred == nil || got.Inferred.Rule.Description != "deny /flood" {
			t.Errorf("a request that was sampled out gives %+v", got)
		}
		if got := f.events(quiet.Client, quiet.zone, client.EventQuery{ID: rare}); len(got.Items) != 0 || got.Inferred != nil {
			t.Errorf("another tenant's ID gives %+v", got)
		}
		f.Must(quiet.admin.CreateZone(ctx, client.NewZone{Name: "unscoped.example"}))
		for _, name := range []string{noisy.zone, "unscoped.example"} {
			_, err := quiet.RequestEvents(ctx, name, client.EventQuery{})
			_, countsErr := quiet.RequestCounts(ctx, name)
			for _, err := range []error{err, countsErr} {
				if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != 404 {
					t.Errorf("reading %s with a token for %s: %v", name, quiet.zone, err)
				}
			}
		}

		time.Sleep(15 * time.Second)
		if got := f.events(noisy.Client, noisy.zone, client.EventQuery{Host: "WWW." + noisy.zone}); len(got.Items) != events.Burst+1 || got.SampledOut != flood-events.Burst {
			t.Errorf("%d events are stored and %d sampled out", len(got.Items), got.SampledOut)
		}
		counts, err := noisy.RequestCounts(ctx, noisy.zone)
		if err != nil || fmt.Sprint(counts.Requests) != "[{www.t0.example 403 201}]" || len(counts.Rules) != 2 || counts.Rules[0].Matches != flood {
			t.Errorf("counts %+v, %v", counts, err)
		}

		// The node still serves the deleted zone while another workspace has its name.
		f.Must(nil, noisy.admin.DeleteZone(ctx, noisy.zone))
		f.requestID("http://www." + noisy.zone + "/rare")
		f.Publish()
		f.Must(f.API.CreateZone(ctx, client.NewZone{Name: noisy.zone}))
		f.blockPaths(f.API, noisy.zone, "/flood", "/rare")
		time.Sleep(15 * time.Second)
		for _, q := range []client.EventQuery{{}, {ID: rare}} {
			if got := f.events(f.API, noisy.zone, q); len(got.Items) != 0 || got.Inferred != nil || got.SampledOut != 0 {
				t.Errorf("the next owner of the name sees %+v", got)
			}
		}
	})
}

func TestEventsCommand(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.edit("1", rig.Refused)
		f.blockPaths(f.API, rig.Zone, "/admin")
		f.Publish()
		prints := func(command string, texts ...string) {
			t.Helper()
			out, errs := f.gdn(exitGood, strings.Fields(command)...)
			for _, text := range texts {
				if !strings.Contains(out+errs, text) {
					t.Errorf("gdn %s does not print %q:\n%s%s", command, text, out, errs)
				}
			}
		}
		prints("events example.com", "No events of example.com")
		ids := []string{f.requestID("http://www.example.com/admin?token=1"), f.requestID("http://www.example.com/")}
		time.Sleep(3 * time.Second)
		prints("events example.com --id "+ids[0], "blocked  403", "GET www.example.com/admin  rule custom/2 (deny /admin)")
		prints("events example.com --kind failed", ids[1], "origin default/a: The site's server could not be reached")
		prints("events example.com --rule custom/2 --json", `"id": "`+ids[0], `"number": 2`)
		prints("events example.com --limit 1", "raise --limit")
		prints("events example.com --host other.example.com", "No events")
		f.rejects([]string{"events", rig.Zone, "--id", "123"}, "32 hexadecimal digits")
		f.rejects([]string{"events", rig.Zone, "--rule", "custom/9"}, "such as custom/1")

		ctx, stop := context.WithCancel(t.Context())
		var out strings.Builder
		exit := make(chan int)
		go func() {
			exit <- cli.Run(ctx, []string{"events", rig.Zone, "--follow", "--json", "--limit", "1"}, cli.Env{
				Stdout: &out, Stderr: t.Output(), Transport: f.HTTP.Transport, Environ: []string{"GUARDYN_API_URL=" + f.URL, "GUARDYN_TOKEN=" + f.Token},
			})
		}()
		time.Sleep(2 * time.Second)
		ids = append(ids, f.requestID("http://www.example.com/admin"))
		time.Sleep(10 * time.Second)
		prints("rules list example.com", "2 rules: matches in the last hour: 2 for rule 2")
		f.Disconnect("edge-1")
		ids = append(ids, f.requestID("http://www.example.com/admin"))
		time.Sleep(20 * time.Second)
		f.Reconnect("edge-1")
		time.Sleep(time.Minute)
		stop()
		if code := <-exit; code != exitGood || strings.Count(out.String(), "\n") != 3 || !strings.Contains(out.String(), ids[2]) || !strings.Contains(out.String(), ids[3]) {
			t.Errorf("exit code %d; want an earlier event and then %v, got:\n%s", code, ids[2:], &out)
		}

		f.blockPaths(f.API, rig.Zone, "/other")
		f.gdn(exitGood, "settings", "set", rig.Zone, "no_events=on")
		prints("events example.com --id "+ids[0], "has since been changed or deleted", "opted out")
	})
}

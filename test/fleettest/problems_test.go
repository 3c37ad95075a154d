package fleettest_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/controlplane/status"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// awaitProblems waits until the problems of c's workspace are want, each as "code on nodes".
func (f fleet) awaitProblems(c *client.Client, want ...string) (list *client.RuntimeProblems) {
	f.t.Helper()
	testwait.Eventually(f.t, fmt.Sprint("the problems ", want), func() (err error) {
		if list, err = c.Problems(f.t.Context(), ""); err != nil {
			return err
		}
		var got []string
		for _, p := range list.Items {
			got = append(got, fmt.Sprintf("%s on %d", p.Code, p.Nodes))
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("got %+v", list)
		}
		return nil
	})
	return list
}

func (f fleet) visit(url string, status int, nodes ...*rig.Node) {
	f.t.Helper()
	for _, n := range nodes {
		if resp, body, err := n.Request(url); err != nil || resp.StatusCode != status {
			f.t.Fatalf("GET %s from %s: %v %q, %v; want status %d", url, n.Name, resp, body, err, status)
		}
	}
}

func (f fleet) prints(args []string, texts ...string) {
	f.t.Helper()
	out, errs := f.gdn(exitGood, args...)
	for _, text := range texts {
		if !strings.Contains(out+errs, text) {
			f.t.Errorf("gdn %s does not print %q:\n%s%s", strings.Join(args, " "), text, out, errs)
		}
	}
}

func TestDeadOriginIsReportedEverywhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const site, origin = "http://www.example.com/", "127.0.0.1:3999"
		var log lockedBuffer
		f := startFleet(t, 3, rig.WithNodes(func(c *edgehost.EdgeConfig) {
			c.Logger, c.ServiceAddresses = slog.New(slog.NewTextHandler(&log, nil)), []netip.Addr{netip.MustParseAddr("192.0.2.53")}
		}))
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", origin, "--no-tls")
		f.Publish()
		for range 30 {
			f.visit(site, http.StatusBadGateway, f.Nodes[:2]...)
		}
		f.awaitProblems(f.API, "connection_refused on 2")
		explanation := []string{origin + ": connection refused", "! www.example.com: origin: ", "on 2 of 3 nodes (edge-1, edge-2) since", "fix: start the server"}
		f.prints([]string{"status"}, append(explanation, "live         example.com  health: failing", "some of it does not work")...)
		f.prints([]string{"site", "list"}, explanation...)
		f.prints([]string{"site", "list", "--json"}, `"code": "connection_refused"`)
		f.prints([]string{"pool", "status", "example.com"}, "1/3", "failing on 2", "connection refused")
		f.gdn(exitGood, "record", "add", "example.com", "note", "TXT", "text")
		f.prints([]string{"apply", "--wait"}, explanation...)
		f.eventually("the metric", f.Nodes[:2], func(n *rig.Node) error {
			return hasLines(n.Admin("/metrics"), `guardyn_edge_problems{kind="origin"} 1`)
		})
		if lines := strings.Count(log.String(), "connection refused"); lines == 0 || lines > 8 {
			t.Errorf("60 failed requests made %d log lines:\n%s", lines, log.String())
		}

		// The problem lasts and ends without a visitor. A stopped node's report does not count.
		f.Nodes[1].Stop()
		f.Nodes[2].Stop()
		time.Sleep(problem.Lifetime + time.Second)
		f.awaitProblems(f.API, "connection_refused on 1")
		f.Serve(origin, func(http.ResponseWriter, *http.Request) {})
		time.Sleep(time.Minute)
		f.awaitProblems(f.API)
		f.prints([]string{"status"}, "live         example.com", "no contact with 2 of 3 nodes", "fix: start or reconnect", "    gdn node list")
		wantText(t, f.Get(f.URL+"/metrics"),
			`guardyn_open_problems{code="node_silent",severity="warning"} 2`, `guardyn_open_problems{code="connection_refused",severity="failing"} 0`)
	})
}

func TestApplyEndsWithTheProblemsOfItsVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFleet(t, 2)
		f.edit("one", rig.Refused)
		f.Publish()
		f.visit("http://www.example.com/", http.StatusBadGateway, f.Nodes...)
		f.awaitProblems(f.API, "connection_refused on 2")
		f.edit("two", f.Origin("page"))
		f.gdn(exitGood, "zone", "add", "example.net")
		f.gdn(exitGood, "record", "add", "example.com", "shop", "ALIAS", "typo.example.net")
		out, errs := f.gdn(exitGood, "apply", "--wait", "--accept-disruption")
		if !strings.Contains(errs, "alias shop.example.com: it gets SERVFAIL, because its target typo.example.net") || strings.Contains(errs, "connection refused") {
			t.Errorf("want only the alias as a problem:\n%s%s", out, errs)
		}
	})
}

func TestTenantsSeeOnlyTheirOwnProblems(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f, ctx := startFleet(t, 2, database), t.Context()
		all := f.pipelines(3)
		for i, origin := range []string{rig.Refused, f.Serve(":0", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })} {
			f.Must(all[i].admin.PutSite(ctx, "app."+all[i].zone, client.SiteConfig{Origins: []string{origin}, TLS: "none"}, client.SiteWriteOptions{}))
		}
		f.Must(all[0].admin.CreateZone(ctx, client.NewZone{Name: "second.example"}))
		f.Publish()
		f.visit("http://app.t0.example/", http.StatusBadGateway, f.Nodes...)
		f.visit("http://app.t1.example/", http.StatusBadGateway, f.Nodes...)
		if p := f.awaitProblems(all[0].Client, "connection_refused on 2").Items[0]; p.NodeNames != nil || p.Detail != "" || p.Zone != "t0.example" {
			t.Errorf("a tenant sees %+v", p)
		}
		if p := f.awaitProblems(all[1].admin, "no_response on 2").Items[0]; strings.Contains(p.Cause, "127.0.2.") {
			t.Errorf("the cause has the node's address: %s", p.Cause)
		}
		other, _ := all[0].token(&client.TokenScope{Actions: []string{"read"}, Zones: []string{"second.example"}})
		for _, c := range []*client.Client{other, all[2].admin} {
			f.awaitProblems(c)
			if _, err := c.Problems(ctx, "t0.example"); err == nil {
				t.Error("a token read the problems of a zone that it may not see")
			}
			if _, err := c.AllProblems(ctx); err == nil {
				t.Error("a tenant read all problems")
			}
		}
		if s := f.status(all[2].admin); s.Message == status.MessageNotServed || len(s.Problems.Items) > 0 {
			t.Errorf("the healthy tenant's status is %+v", s)
		}
		if list, err := f.API.AllProblems(ctx); err != nil || len(list.Items) != 2 || len(list.Items[0].NodeNames) != 2 || list.Unreported != 0 {
			t.Errorf("the operator sees %+v, %v", list, err)
		}
	})
}

func TestProblemsSurviveALostConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.edit("one", rig.Refused)
		f.Publish()
		f.Disconnect("edge-1")
		f.visit("http://www.example.com/", http.StatusBadGateway, f.Nodes...)
		time.Sleep(90 * time.Second)
		if list := f.awaitProblems(f.API); list.Nodes != 0 {
			t.Errorf("a silent node counts as free of problems: %+v", list)
		}
		f.Reconnect("edge-1")
		time.Sleep(time.Minute)
		f.awaitProblems(f.API, "connection_refused on 1")
	})
}

func TestOneDeadOriginIsOneProblemAndTwoEvents(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const origin = "127.0.0.1:3999"
		f := startFleet(t, 1, withoutDNS, rig.WithControl(func(c *controlhost.ControlConfig) {
			c.WebhookURL, c.WebhookSecret = "http://"+webhookAddress, webhookSecret
		}))
		events := receiveEvents(t, f)
		for _, host := range []string{"api.example.com", "www.example.com"} {
			f.gdn(exitGood, "site", "add", host, "--origin", origin, "--no-tls")
		}
		f.gdn(exitGood, "check", "add", "example.com", "home", "http://www.example.com/")
		f.Publish()
		f.visit("http://api.example.com/", http.StatusBadGateway, f.Nodes...)
		f.visit("http://www.example.com/", http.StatusBadGateway, f.Nodes...)
		time.Sleep(70 * time.Second)
		const summary = "api.example.com, www.example.com: origin: " + origin + ": connection refused"
		f.awaitProblems(f.API, "connection_refused on 1")
		f.matches("status", "(?m)^! "+summary, "gdn site set api.example.com --origin URL --now", "!check home")
		f.matches("zone show example.com", "failing: "+summary)

		reader, err := f.API.CreateToken(t.Context(), client.NewToken{Name: "reader", Scope: &client.TokenScope{Actions: []string{"read"}}})
		f.Must(reader, err)
		viewer := f
		viewer.token = reader.Secret
		viewer.matches("status", `fix: start the server.* \(ask an editor\)`, "!gdn site set")

		f.Serve(origin, func(http.ResponseWriter, *http.Request) {})
		time.Sleep(7 * time.Minute)
		var texts []string
		for len(events) > 0 {
			e := <-events
			texts = append(texts, e.Text)
			if len(e.Problems) != 1 || e.Problems[0].Code != string(problem.ConnectionRefused) {
				t.Errorf("the event is %+v", e)
			}
		}
		if len(texts) != 2 || !strings.HasPrefix(texts[0], "Problem started: "+summary) || !strings.HasPrefix(texts[1], "Problem ended: "+summary) {
			t.Errorf("the webhook got %q", texts)
		}
	})
}

// wantOpenProblem checks that the metrics count one problem with this code. The webhook has the same source.
func (f fleet) wantOpenProblem(code problem.Code) {
	f.t.Helper()
	f.wantMetrics(fmt.Sprintf(`guardyn_open_problems{code=%q,severity=%q} 1`, code, code.Declaration().Severity))
}

func TestNodeWithoutAddressesIsAProblemOnceANameIsProxied(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.ServiceAddresses = nil }))
		f.Edit("v TXT 1")
		f.Publish()
		f.wantMetrics(`guardyn_open_problems{code="node_addresses_missing",severity="failing"} 0`)
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", f.Origin("page"), "--no-tls")
		f.Publish()
		f.wantOpenProblem(problem.NoAddresses)
		f.matches("status", "(?m)^! .* cannot answer DNS queries for proxied names", "fix: set GUARDYN_EDGE_ADDRESSES")
	})
}

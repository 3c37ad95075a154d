package console_test

import (
	"context"
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestOverviewShowsWhatToSetAndRunsTheChecks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := rig.NewFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.ServiceAddresses = []netip.Addr{netip.MustParseAddr("127.0.0.9")} }))
		synctest.Wait() // for the node to connect
		held, release := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer release()
		origin := f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			<-held.Done()
			http.Redirect(w, r, "https://other.test/?<script>", http.StatusFound)
		})
		signIn := func(token string) *visitor {
			v := newVisitor(t, f.URL, f.HTTP.Transport)
			v.get("/sign-in").submit("token", "token", token).want(303)
			return v
		}
		v := signIn(f.Token)
		added := v.get("/new/site").submit("site", "host", "www.example.com", "origins", origin, "https_only", "", "no_tls", "on").want(303)
		if to := added.Header.Get("Location"); to != "/console"+wwwPage {
			t.Errorf("a new site leads to %s", to)
		}
		v.get(example+"/overview").want(200, "Do not point the domain at the nodes yet", "<pre>ns1 3600 A 127.0.0.9\n@ 3600 NS ns1.example.com.\n</pre>", "Checking DNS", "!<td class=\"name\">").
			submit("check").want(200, "www.example.com is saved, but not published")
		must(f.API.AddRecord(t.Context(), "example.com", client.RecordEdit{Name: "@", Type: "NS", Content: "ns.edge.test."}))
		must(f.API.Apply(t.Context(), client.ApplyRequest{AcceptDisruption: true}))
		time.Sleep(3 * time.Second)
		overview := v.get(example+"/overview").want(200, "<code>ns.edge.test</code>", "<code>127.0.0.9</code>")

		// While two checks wait for the origin, only another workspace can start one.
		results := make(chan *page, 2)
		for range 2 {
			go func() { results <- overview.submit("check") }()
			synctest.Wait()
		}
		overview.submit("check").want(200, "Other checks are running")
		workspace := must(f.API.CreateWorkspace(t.Context(), client.NewWorkspace{Name: "Other", Plan: "standard"}))
		must(f.API.CreateUser(t.Context(), client.NewUser{Email: "other@example.net"}))
		check(f.API.SetMembership(t.Context(), "other@example.net", client.Membership{Workspace: workspace.ID, Role: "editor"}))
		other := signIn(must(f.API.CreateToken(t.Context(), client.NewToken{Name: "other", User: "other@example.net", Workspace: workspace.ID})).Secret)
		other.get("/new/zone").submit("zone", "name", "example.net").want(303)
		other.get("/zones/example.net/overview").submit("check").want(200, "has not shown that it owns example.net", "!example.com")
		other.get(example + "/overview").want(404)

		release()
		for range 2 {
			(<-results).want(200, "returned 302 to https://other.test/?&lt;script&gt;", "!<script>")
		}
		overview.submit("check").want(200, "Check again", "!Other checks")
	})
}

func TestEditingTheRecordOfASitePointsToItsOrigin(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "")
	must(p.client.AddSite(t.Context(), client.NewSite{Host: "www.example.com", Origins: []string{"192.0.2.1"}, NoTLS: true}))
	v := p.signIn("editor")
	for name, notice := range map[string]string{"www": "this moves no traffic", "other": "!this moves no traffic"} {
		v.get(example+"/dns?edit=new").submit("record", "name", name, "content", "192.0.2.2", "proxied", "on").want(303)
		v.get(example+"/dns").want(200, notice)
	}
}

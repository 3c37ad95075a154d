package api_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// addTenant creates a workspace in which the operator has no role, and returns its ID.
func (p *plane) addTenant(name string, zones ...string) string {
	p.t.Helper()
	ctx, operator := p.t.Context(), p.client("operator")
	w, err := operator.CreateWorkspace(ctx, client.NewWorkspace{Name: name, Plan: "standard"})
	p.must(err)
	p.must(operator.SetMembership(ctx, "admin@example.com", client.Membership{Workspace: name, Role: "admin"}))
	token, err := operator.CreateToken(ctx, client.NewToken{Name: name, User: "admin@example.com", Workspace: name})
	p.must(err)
	p.tokens[name] = token.Secret
	for _, z := range zones {
		_, err := p.client(name).CreateZone(ctx, apiNewZone(z))
		p.must(err)
	}
	return w.ID
}

func TestZonesAndHistoryByWorkspace(t *testing.T) {
	p, ctx := newSuitePlane(t), t.Context()
	operator := p.client("operator")
	apply := func() {
		_, err := operator.Apply(ctx, client.ApplyRequest{AcceptDisruption: true})
		p.must(err)
	}
	var many []string
	for i := range 11 {
		many = append(many, fmt.Sprintf("n%02d.example", i))
	}
	p.addTenant("North", many...)
	p.addTenant("South", "s.example", "gone.example")
	apply()
	p.must(p.client("South").DeleteZone(ctx, "gone.example"))
	apply()
	p.must(p.client("North").DeleteZone(ctx, many[0]))

	history := func(workspace string) (got []string) {
		for o := (client.PageOptions{Limit: 1}); ; {
			page, err := operator.HistoryWithZones(ctx, workspace, o)
			p.must(err)
			for _, e := range page.Items {
				got = append(got, fmt.Sprint(e.Version, ": ", len(e.Changed), " of ", e.ChangedCount, " ", e.Changed[0]))
			}
			if o.Cursor = page.Next; o.Cursor == "" {
				return got
			}
		}
	}
	for workspace, want := range map[string][]string{
		"":      {"2: 1 of 1 {gone.example South}", "1: 10 of 13 {gone.example South}"},
		"South": {"2: 1 of 1 {gone.example South}", "1: 2 of 2 {gone.example South}"},
		"North": {"1: 10 of 11 {n00.example North}"},
	} {
		if got := history(workspace); !slices.Equal(got, want) {
			t.Errorf("history of %q: got %q, want %q", workspace, got, want)
		}
	}
	_, err := operator.HistoryWithZones(ctx, "West", client.PageOptions{})
	wantProblem(t, err, 404, "not_found")

	first, err := operator.AllZones(ctx, client.AllZonesOptions{PageOptions: client.PageOptions{Limit: 11}})
	p.must(err)
	for o, want := range map[client.AllZonesOptions]string{
		{PageOptions: client.PageOptions{Cursor: first.Next}}: "s.example South live",
		{Workspace: "South"}:                "s.example South live",
		{Search: "N10"}:                     "n10.example North live",
		{State: "pending"}:                  "n00.example North pending",
		{Workspace: "South", Search: "n10"}: "",
	} {
		page, err := operator.AllZones(ctx, o)
		p.must(err)
		var got []string
		for _, z := range page.Items {
			got = append(got, z.Name, z.Workspace, z.State)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("zones for %+v: got %q, want %q", o, got, want)
		}
	}
}

func TestOperatorViewsAnotherWorkspace(t *testing.T) {
	p := newPlane(t)
	id := p.addTenant("North", "n.example")
	p.must(p.client("operator").SetMembership(t.Context(), "viewer@example.com", client.Membership{Workspace: "North", Role: "viewer"}))
	p.issue("operator", `POST /v1/tokens {"name":"reader","user":"viewer@example.com","workspace":"North"}`)
	times := regexp.MustCompile(`"\d{4}-[^"]+Z"`)
	header := httpapi.HeaderViewWorkspace + ": " + id
	values := strings.NewReplacer("{zone}", "n.example", "{phase}", "custom", "{version}", "1", "{workspace}", "North", "{", "", "}", "")
	for route, row := range routeTable() {
		method, pattern, _ := strings.Cut(route, " ")
		if row.who == "public" {
			continue
		}
		target := values.Replace(pattern) + row.query
		if a := p.request("admin", method, target, row.body, header); !strings.Contains(a.body, httpapi.NothingHere) {
			t.Errorf("%s for an admin: %d %s", route, a.status, a.body)
		}
		got := p.request("operator", method, target, row.body, header)
		switch {
		case method != "GET" && !strings.HasSuffix(pattern, "/rule-test") && !strings.HasSuffix(pattern, "/check-run") && pattern != "/v1/sync/diff":
			if got.status != 403 && !strings.Contains(got.body, httpapi.NothingHere) {
				t.Errorf("%s: got %d %s, want a refusal", route, got.status, got.body)
			}
		case strings.HasPrefix(pattern, "/v1/zones") && row.who == "viewer":
			if want := p.request("reader", method, target, row.body); got.status != want.status || times.ReplaceAllString(got.body, "") != times.ReplaceAllString(want.body, "") {
				t.Errorf("%s: got %d %s, but a viewer gets %d %s", route, got.status, got.body, want.status, want.body)
			}
		}
	}
	_, err := p.client("operator").Zone(t.Context(), "n.example")
	wantProblem(t, err, 404, "not_found")
	_, err = p.client("operator").ViewWorkspace(id).Zone(t.Context(), "n.example")
	p.must(err)
}

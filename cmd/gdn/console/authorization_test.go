package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console"
)

// expectedAccess states, independently of the route table, the least role for a route.
func expectedAccess(method, pattern string) string {
	switch section := strings.Split(pattern, "/")[1]; section {
	case "sign-in", "oidc":
		return "anonymous"
	case "members", "audit":
		return "admin"
	case "session", "{$}", "quotas", "sites", "tokens", "invitations", "account", "traffic", "issued":
		return "viewer"
	case "reviews":
		if method == "POST" && pattern == "/reviews" {
			return "admin"
		}
		return "viewer"
	case "changes", "claims":
		if method == "POST" && pattern == "/changes" {
			return "operator"
		}
		return "viewer"
	case "zones", "new":
		if section == "new" || strings.HasSuffix(pattern, "/restore") || strings.HasSuffix(pattern, "/copy") || strings.HasSuffix(pattern, "/pause") || method == "POST" && !strings.HasSuffix(pattern, "/test") && !strings.HasSuffix(pattern, "/overview") && !strings.HasSuffix(pattern, "/checks") {
			return "editor"
		}
		return "viewer"
	}
	return "operator"
}

func wire(p *page) string {
	p.Header.Del("Date")
	return fmt.Sprint(p.StatusCode, p.Header, p.body)
}

// planeObjects fills in the wildcards for which every test plane has an object.
var planeObjects = strings.NewReplacer("{$}", "", "{zone}", "example.com", "{workspace}", "Northwind",
	"{email}", "viewer@example.com", "{issuer}", "viewer@example.com", "rules/edit", "rules/edit?phase=custom")

// pathOf returns a path that matches a route's pattern. A wildcard without a value fails the test,
// because its page would only report that the object does not exist.
func pathOf(t testing.TB, pattern string) string {
	t.Helper()
	path := planeObjects.Replace(pattern)
	if strings.Contains(path, "{") {
		t.Fatalf("%s has a wildcard without a value: add one to planeObjects", path)
	}
	return path
}

func TestAuthorizationMatrix(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.1")
	must(p.client.PutSite(t.Context(), "app.example.com", client.SiteConfig{Origins: []string{"192.0.2.1"}, TLS: "none"}, client.SiteWriteOptions{}))
	p.apply()
	must(p.client.CreateNode(t.Context(), client.NewNode{Name: "fra-1"}))
	p.tokens["scoped"] = must(p.client.CreateToken(t.Context(), client.NewToken{Name: "ci", Scope: &client.TokenScope{Actions: []string{"read", "publish"}}})).Secret
	change := must(p.client.ChangeZone(t.Context(), "example.com", addText("note", "text"))).Change
	p.saveText("editor", "draft", "text")
	request := must(p.as("editor").RequestReview(t.Context(), "example.com", client.NewReview{}))
	fill := strings.NewReplacer("{request}", request.ID, "{change}", change.ID, "{node}", "fra-1", "{id}", "current", "secrets", "secrets?name=none",
		"sites/edit", "sites/edit?host=app.example.com", "sites/copy", "sites/copy?host=app.example.com",
		"sites/view", "sites/view?host=app.example.com", "sites/pause", "sites/pause?host=app.example.com")
	rank := map[string]int{"anonymous": 0, "viewer": 1, "scoped": 1, "editor": 2, "admin": 3, "operator": 4, "person": 3}
	for role := range rank {
		v, body := p.visitor(), ""
		switch role {
		case "anonymous":
		case "person": // an admin whose sign-in came from another, and who then became an operator
			v = p.redeem(p.addAnn("admin"))
			must(p.client.UpdateUser(t.Context(), ann, client.UserPatch{Operator: new(true)}))
		default:
			v = p.signIn(role)
		}
		if role != "anonymous" {
			body = "csrf=" + v.get("/zones").values("sign-out").Get("csrf")
		}
		for route, offered := range console.Routes() {
			method, pattern, _ := strings.Cut(route, " ")
			path, need := pathOf(t, fill.Replace(pattern)), expectedAccess(method, pattern)
			got := v.send(method, path, body)
			hidden := wire(got) == wire(v.send(method, "/no/such/page", body))
			var ok bool
			switch {
			case offered != "" && need == "anonymous":
				ok = got.StatusCode == 200 || got.StatusCode == 404 // OIDC is not configured
			case role == "anonymous":
				ok = strings.HasPrefix(got.Header.Get("Location"), "/console/sign-in")
			case offered != "" && rank[role] == rank["admin"] && strings.Split(pattern, "/")[1] == "review":
				ok = got.StatusCode == 403 && strings.Contains(got.body, "An operator can turn that on")
			case offered == "", need == "operator" && role != need:
				ok = hidden
			case rank[role] < rank[need], role == "scoped" && (pattern == "/quotas" || pattern == "/tokens" || pattern == "/traffic"),
				role == "scoped" && (strings.HasPrefix(pattern, "/reviews") || strings.HasPrefix(pattern, "/issued")):
				ok = got.StatusCode == 403
			default:
				ok = got.StatusCode < 400 || got.StatusCode == 404 && !strings.Contains(got.body, "This page does not exist")
				if method == "POST" {
					v.send(method, path, "csrf=wrong").want(403)
				}
			}
			if !ok || !strings.HasPrefix(got.Header.Get("Content-Security-Policy"), "default-src 'none'") {
				t.Errorf("%s needs %s, and %s got status %d with %v", route, need, role, got.StatusCode, got.Header)
			}
		}
	}
}

func TestOtherZonesStayHidden(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "private 300 A 192.0.2.1")
	p.apply()
	must(p.client.CreateWorkspace(t.Context(), client.NewWorkspace{Name: "Other", Plan: "standard"}))
	check(p.client.SetMembership(t.Context(), "admin@example.com", client.Membership{Workspace: "Other", Role: "admin"}))
	for _, token := range []client.NewToken{
		{Name: "tenant", User: "admin@example.com", Workspace: "Other"},
		{Name: "scoped", Scope: &client.TokenScope{Actions: []string{"edit"}, Zones: []string{"example.org"}}},
	} {
		p.tokens[token.Name] = must(p.client.CreateToken(t.Context(), token)).Secret
		v := p.signIn(token.Name)
		v.get("/zones?q=example").want(200, "No zones match")
		for route := range console.Routes() {
			if rest, ok := strings.CutPrefix(route, "GET /zones/{zone}/"); ok {
				taken, absent := v.get("/zones/example.com/"+rest), v.get("/zones/example.net/"+rest)
				if taken.StatusCode < 400 || wire(taken) != strings.ReplaceAll(wire(absent), "example.net", "example.com") {
					t.Errorf("%s reveals a zone to the %s token", route, token.Name)
				}
			}
		}
	}
}

func TestForgedAndOversizedForms(t *testing.T) {
	p := newPlane(t)
	v := p.signIn("editor")
	create := v.get("/new/zone")
	create.submit("zone", "name", "example.com", "csrf", p.signIn("editor").get("/new/zone").values("zone").Get("csrf")).want(403)
	v.send("POST", "/sign-in", "token="+strings.Repeat("a", 20<<10)).want(413)
	v.send("POST", "/new/zone", "name=%zz").want(400)
	v.header.Set("Sec-Fetch-Site", "same-site")
	create.submit("zone", "name", "example.com").want(403)
	v.get("/sign-in").submit("token", "token", p.tokens["admin"]).want(403)
	v.get("/zones").want(200, "No zones yet", "editor@example.com")
}

func TestTokensThatCannotRead(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	p.apply()
	for _, action := range []string{"purge", "plan"} {
		scope := &client.TokenScope{Actions: []string{action}, Zones: []string{"example.com"}}
		p.tokens[action] = must(p.client.CreateToken(t.Context(), client.NewToken{Name: action, Scope: scope})).Secret
		p.signIn(action).get(example + "/dns").want(403)
	}
	p.signIn("plan").get("/zones").want(200, "example.com")
	v := p.signIn("purge")
	v.get(strings.TrimPrefix(v.get("/").Header.Get("Location"), "/console")).want(200, "!>Live<").submit("purge", "kind", "all").want(303)
	v.get("/zones/example.org/cache").want(404)
}

func TestOperatorReadsTheAuditLogWithoutTheAdminRole(t *testing.T) {
	p := newPlane(t)
	must(p.client.UpdateUser(t.Context(), "viewer@example.com", client.UserPatch{Operator: new(true)}))
	p.tokens["viewer"] = must(p.client.CreateToken(t.Context(), client.NewToken{Name: "own", User: "viewer@example.com"})).Secret
	token := must(p.client.CreateToken(t.Context(), client.NewToken{Name: "laptop", User: "editor@example.com"}))
	check(p.client.RevokeToken(t.Context(), token.ID))
	page := p.signIn("viewer").get("/audit")
	if page.StatusCode != 200 || !strings.Contains(page.body, "laptop of editor@example.com") {
		t.Errorf("got %d:\n%s", page.StatusCode, page.body)
	}
}

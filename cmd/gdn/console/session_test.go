package console_test

import (
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/access"
)

func TestSessionsEndOnEveryControlPlane(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	second := p.another()
	const email = "leaver@example.com"
	for _, how := range []string{"sign-out", "token revoked", "role removed", "user deleted", "token expired", "session expired", "too many"} {
		p.ahead.Store(0)
		must(p.client.SetMember(ctx, email, "editor"))
		request := client.NewMemberToken{Name: how}
		if how == "token expired" {
			request.ExpiresAt = time.Now().Add(time.Hour)
		}
		token := must(p.client.CreateMemberToken(ctx, email, request))
		p.tokens[how] = token.Secret
		v, copied := p.signIn(how), second.visitor()
		copied.header.Set("Cookie", v.jar.Cookies(must(url.Parse(v.base)))[0].String())
		copied.get("/zones").want(200, email)
		switch how {
		case "sign-out":
			v.send("POST", "/session", v.get("/zones").values("sign-out").Encode()).want(303)
		case "token revoked":
			check(p.client.RevokeToken(ctx, token.ID))
		case "role removed":
			check(p.client.SetMembership(ctx, email, client.Membership{Workspace: "Northwind"}))
		case "user deleted":
			check(p.client.DeleteUser(ctx, email))
		case "token expired":
			p.ahead.Store(int64(time.Hour))
		case "session expired":
			p.ahead.Store(int64(access.SessionLifetime))
		case "too many":
			for range access.MaxSessions {
				p.signIn(how)
			}
		}
		if copied.signedIn() {
			t.Errorf("%s: the session still works", how)
		}
	}
}

func TestSignInWithToken(t *testing.T) {
	p := newPlane(t)
	v := p.visitor()
	for _, token := range []string{"gdn_wrong", must(p.client.CreateNode(t.Context(), client.NewNode{Name: "fra-1"})).Secret} {
		v.get("/sign-in").submit("token", "token", token).want(200, "aria-invalid", "!"+token)
	}
	v.header.Set("X-Forwarded-Proto", "https")
	for next, want := range map[string]string{"/console/audit?all=on": "audit?all=on", "//example.net": "", "https://example.net/console/": "", `/console/../\example.net`: ""} {
		got := v.get("/sign-in?next="+url.QueryEscape(next)).submit("token", "token", p.tokens["admin"])
		c := got.Cookies()[0]
		if got.Header.Get("Location") != "/console/"+want || !c.Secure || !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || c.Name != "__Host-gdn_session" {
			t.Errorf("next=%s: %v", next, got.Header)
		}
		if _, err := must(client.New(p.url, c.Value, nil)).Whoami(t.Context()); err == nil {
			t.Error("the API accepted a session as a token")
		}
	}
}

func TestLinkWorksOnce(t *testing.T) {
	p := newPlane(t)
	newLink := func() string {
		return strings.TrimPrefix(must(p.client.ConsoleLink(t.Context())).URL, p.url+"/console")
	}
	link, v := newLink(), p.visitor()
	if v.header.Set("Cookie", "gdn_session="+strings.TrimPrefix(link, "/sign-in?code=")); v.signedIn() {
		t.Error("a link works as a session")
	}
	v.get(link).want(200, "operator@example.com")
	var sessions atomic.Int32
	var racing sync.WaitGroup
	for range 8 {
		racing.Go(func() {
			if v := p.visitor(); v.send("POST", link, "do=link").StatusCode == 303 && v.signedIn() {
				sessions.Add(1)
			}
		})
	}
	if racing.Wait(); sessions.Load() != 1 {
		t.Errorf("one link started %d sessions", sessions.Load())
	}
	link = newLink()
	p.ahead.Store(int64(10 * time.Minute))
	v.send("POST", link, "do=link").want(200, "has expired")
}

func TestConfiguration(t *testing.T) {
	for _, c := range []console.Config{
		{URL: "edge.example.com"},
		{URL: "https://edge.example.com/prefix"},
		{OIDC: console.OIDCConfig{Issuer: "https://id.example.com", ClientID: "gdn"}},
		{URL: "https://edge.example.com", OIDC: console.OIDCConfig{Issuer: "http://id.example.com", ClientID: "gdn"}},
	} {
		if c.Check() == nil {
			t.Errorf("accepted %+v", c)
		}
	}
	for _, roles := range []string{"web", "=operator", "web=admin", "web=owner@Northwind", "web=operator@Northwind"} {
		if _, err := access.ParseGroupRoles(roles); err == nil {
			t.Errorf("accepted %q", roles)
		}
	}
	p := newPlane(t, func(c *controlhost.ControlConfig) { c.Console.Disabled = true })
	p.visitor().get("/sign-in").want(401)
	if _, err := p.client.ConsoleLink(t.Context()); err == nil {
		t.Error("got a link to a disabled console")
	}
}

func TestCookieIsSecureBehindSeveralProxies(t *testing.T) {
	p := newPlane(t)
	v := p.visitor()
	v.header.Set("X-Forwarded-Proto", "HTTPS, http")
	if c := v.get("/sign-in").submit("token", "token", p.tokens["admin"]).Cookies()[0]; !c.Secure {
		t.Errorf("cookie %s is not Secure", c.Name)
	}
}

func TestGroupMappingIgnoresSpaces(t *testing.T) {
	got, err := access.ParseGroupRoles("web team = editor @ North wind; ops = operator")
	if err != nil || got[0] != (access.GroupRole{Group: "web team", Role: "editor", Workspace: "North wind"}) || got[1] != (access.GroupRole{Group: "ops", Operator: true}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

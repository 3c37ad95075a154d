package console_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/access"
)

type claims = map[string]any

// withProvider returns a control plane, and a function that signs in with an ID token of its choice.
// Its UserInfo endpoint returns the claim "userinfo", or 401. The browser tests use a real provider.
func withProvider(t *testing.T, configure ...func(*console.OIDCConfig)) (*plane, func(claims) *page) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	keys := &oidctest.Server{Algorithms: []string{oidc.ES256}, PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "key", Algorithm: oidc.ES256}}}
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch self := "http://" + r.Host; r.URL.Path {
		case "/.well-known/openid-configuration":
			check(json.NewEncoder(w).Encode(claims{
				"issuer": self, "authorization_endpoint": self + "/auth", "token_endpoint": self + "/token", "jwks_uri": self + "/keys",
				"userinfo_endpoint": self + "/userinfo", "end_session_endpoint": self + "/logout?realm=test",
				"id_token_signing_alg_values_supported": []string{oidc.ES256},
			}))
		case "/token":
			code := r.FormValue("code")
			check(json.NewEncoder(w).Encode(claims{"access_token": code, "id_token": oidctest.SignIDToken(key, "key", oidc.ES256, code)}))
		case "/userinfo":
			var token claims
			check(json.Unmarshal([]byte(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")), &token))
			if token["userinfo"] == nil {
				w.WriteHeader(http.StatusUnauthorized)
			}
			check(json.NewEncoder(w).Encode(token["userinfo"]))
		default:
			keys.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(provider.Close)
	keys.SetIssuer(provider.URL)
	p := newPlane(t, func(c *controlhost.ControlConfig) {
		c.Listen = reserveAddress(t)
		roles := must(access.ParseGroupRoles("cn=ops,dc=example=operator; web=editor@Northwind; all=viewer@Northwind; shop=editor@Shop"))
		c.Console = console.Config{URL: "http://" + c.Listen, OIDC: console.OIDCConfig{Issuer: provider.URL, ClientID: "gdn", Roles: roles}}
		for _, f := range configure {
			f(&c.Console.OIDC)
		}
	})
	return p, func(override claims) *page {
		v := p.visitor()
		q := must(v.get("/oidc/start").want(303).Location()).Query()
		all := claims{
			"iss": provider.URL, "aud": "gdn", "exp": time.Now().Unix() + 600, "nonce": q.Get("nonce"), "state": q.Get("state"),
			"sub": "1", "email": "sso@example.com", "email_verified": true, "groups": []string{"web", "all"},
		}
		maps.Copy(all, override)
		return v.get("/oidc/callback?state=" + all["state"].(string) + "&code=" + url.QueryEscape(string(must(json.Marshal(all)))))
	}
}

func TestOIDCRefusals(t *testing.T) {
	p, signIn := withProvider(t)
	for claim, value := range (claims{
		"state": "other", "nonce": "other", "aud": "other", "azp": "other", "iss": "other", "exp": 1, "sub": "", "email_verified": nil, "groups": "unmapped",
	}) {
		if signIn(claims{claim: value}).want(200, `role="alert"`).visitor.signedIn() {
			t.Errorf("signed in with %s=%v", claim, value)
		}
	}
	if users := must(p.client.Users(t.Context(), client.PageOptions{})).Items; len(users) != len(p.tokens) {
		t.Errorf("a refused sign-in created a user: %v", users)
	}
	signIn(claims{"email": "operator@example.com", "email_verified": false}).want(200, "no verified email")
	signIn(nil).want(303)
	signIn(claims{"sub": "2"}).want(200, "another identity")
}

func TestOIDCRolesFollowGroups(t *testing.T) {
	p, signIn := withProvider(t)
	v := signIn(nil).visitor
	v.get("/new/zone").want(200)
	signIn(claims{"email": "operator@example.com"}).visitor.get("/fleet").want(404, "sso@example.com")
	signIn(claims{"groups": []string{"cn=ops,dc=example", "all"}})
	v.get("/fleet").want(200)
	v.get("/new/zone").want(403)
	if signIn(claims{"groups": []string{}}).want(200, "no role"); v.signedIn() {
		t.Error("the earlier session outlived the user's groups")
	}
	signIn(claims{"sub": "invited", "email": "admin@example.com", "groups": []string{}}).visitor.get("/members").want(200)

	shop := must(p.client.CreateWorkspace(t.Context(), client.NewWorkspace{Name: "Shop", Plan: "standard"}))
	switchTo := func(v *visitor) *page {
		return v.send("POST", "/session", "do=switch&workspace="+shop.ID+"&csrf="+v.get("/zones").values("sign-out").Get("csrf"))
	}
	switchTo(signIn(nil).visitor).want(404)
	v = signIn(claims{"groups": []string{"web", "shop"}}).visitor
	oldTab := v.get("/new/zone").want(200, "Add to workspace Northwind")
	switchTo(v).want(303)
	v.get("/new/zone").want(200, "Add to workspace Shop")
	oldTab.submit("zone", "name", "example.com").want(403)
	p.tokens["member"] = must(p.client.CreateMemberToken(t.Context(), "sso@example.com", client.NewMemberToken{Name: "ci"})).Secret
	switchTo(p.signIn("member")).want(404)
}

func TestEndedSessionsStayEnded(t *testing.T) {
	p, signIn := withProvider(t)
	const email = "sso@example.com"
	for _, tt := range []struct {
		how, group string
		revoke     func()
	}{
		{"operator group left", "cn=ops,dc=example", func() { signIn(claims{"groups": "none"}) }},
		{"group left", "web", func() { signIn(claims{"groups": "none"}) }},
		{"removed by an admin", "web", func() { check(p.client.RemoveMember(t.Context(), email)) }},
		{"removed by an operator", "web", func() { check(p.client.SetMembership(t.Context(), email, client.Membership{Workspace: "Northwind"})) }},
	} {
		old := signIn(claims{"groups": tt.group}).want(303).visitor
		tt.revoke()
		if signIn(claims{"groups": tt.group}).want(303); old.signedIn() {
			t.Errorf("%s: the old session works again after access was restored", tt.how)
		}
	}
}

func TestOIDCLookalikeAddressGetsNoAccount(t *testing.T) {
	p, signIn := withProvider(t)
	must(p.client.SetMember(t.Context(), "keys@example.com", "admin"))
	for _, email := range []string{"\u212aeys@example.com", "adm\u0130n@example.com"} { // lower case is ASCII
		if signIn(claims{"sub": email, "email": email, "groups": "none"}).visitor.signedIn() {
			t.Errorf("%+q signed in as another user", email)
		}
	}
	signIn(claims{"email": "Keys@Example.com", "groups": "none"}).want(303)
}

func TestOIDCCookieSizeIsLimited(t *testing.T) {
	p, _ := withProvider(t)
	if cookie := p.visitor().get("/oidc/start?next=/console/" + strings.Repeat("a/", 1500)).Header.Get("Set-Cookie"); cookie == "" || len(cookie) > 4096 {
		t.Errorf("the cookie has %d bytes", len(cookie))
	}
}

func TestOIDCAudiences(t *testing.T) {
	_, signIn := withProvider(t)
	signIn(claims{"aud": []string{"gdn", "other"}}).want(200, "Single sign-on failed")
	signIn(claims{"azp": []string{"gdn"}}).want(200, "Single sign-on failed")
	signIn(claims{"aud": []string{"gdn", "other"}, "azp": "gdn"}).want(303)
}

func TestOIDCOmittedGroupsChangeNothing(t *testing.T) {
	_, signIn := withProvider(t)
	v := signIn(claims{"groups": "cn=ops,dc=example"}).want(303).visitor
	for _, overage := range []claims{
		{"_claim_names": claims{"groups": "src1"}, "_claim_sources": claims{"src1": claims{"endpoint": "https://graph.example/groups"}}},
		{"hasgroups": true},
		{"userinfo": claims{"sub": "1", "_claim_names": claims{"groups": "src1"}}},
	} {
		overage["groups"] = nil
		signIn(overage).want(200, "did not list your groups")
	}
	signIn(claims{"groups": nil}).want(200, "Single sign-on failed") // UserInfo is down
	v.get("/fleet").want(200)
	signIn(claims{"groups": nil, "userinfo": claims{"sub": "1"}}).want(200, "no role")
}

func TestOIDCUserInfoIsCalledOnlyIfNeeded(t *testing.T) {
	_, signIn := withProvider(t, func(c *console.OIDCConfig) { c.Roles = nil })
	signIn(claims{"email": "editor@example.com", "groups": nil, "hasgroups": true}).want(303)
	signIn(claims{"email": nil}).want(303)
	info := claims{"sub": "other", "email": "viewer@example.com", "email_verified": true}
	signIn(claims{"sub": "2", "email": nil, "userinfo": info}).want(200, "no verified email")
	signIn(claims{"sub": "other", "email": nil, "userinfo": info}).want(303)
}

func TestOIDCGroupsClaimPath(t *testing.T) {
	roles := claims{"roles": []string{"web"}}
	for path, token := range map[string]claims{
		"realm_access.roles":                     {"realm_access": roles},
		"resource_access.edge.example.com.roles": {"userinfo": claims{"sub": "1", "resource_access": claims{"edge.example.com": roles}}},
		"https://example.com/roles":              {"https://example.com/roles": "web"},
	} {
		_, signIn := withProvider(t, func(c *console.OIDCConfig) { c.GroupsClaim = path })
		signIn(token).want(303).visitor.get("/new/zone").want(200)
	}
}

func TestOIDCUnverifiedAddressNeverBecomesOperator(t *testing.T) {
	p, signIn := withProvider(t, func(c *console.OIDCConfig) { c.TrustEmail = true })
	const operator = "operator@example.com"
	signIn(claims{"email": operator, "email_verified": nil, "xms_edov": false, "userinfo": claims{"sub": "1", "email": operator}}).want(200, "no verified email")
	signIn(claims{"email": operator, "xms_edov": false}).want(200, "no verified email")
	signIn(claims{"email": operator, "email_verified": nil}).want(200, "another identity")
	signIn(claims{"sub": "2", "email": operator, "email_verified": nil, "xms_edov": true}).visitor.get("/fleet").want(200)

	promote := func() error {
		_, err := p.client.UpdateUser(t.Context(), "sso@example.com", client.UserPatch{Operator: new(true)})
		return err
	}
	v := signIn(claims{"email_verified": nil}).want(303).visitor
	signIn(claims{"email": "own@example.com"}).want(303) // proves another address
	if err := promote(); err == nil || !strings.Contains(err.Error(), "has not verified") {
		t.Errorf("promoting a user with an unverified address returned %v", err)
	}
	v.get("/fleet").want(404)
	signIn(nil).want(303)
	check(promote())
}

func TestOIDCSignOutReachesTheProvider(t *testing.T) {
	p, signIn := withProvider(t)
	prompt := func(v *visitor) string { return must(v.get("/oidc/start").Location()).Query().Get("prompt") }
	for padding, hinted := range map[int]bool{0: true, 4000: false} {
		v := signIn(claims{"padding": strings.Repeat("a", padding)}).visitor
		before := prompt(v)
		out := v.send("POST", "/session", v.get("/zones").values("sign-out").Encode()).want(200, "Sign out of the identity provider")
		to := must(url.Parse(strings.TrimPrefix(out.Header.Get("Refresh"), "0; url=")))
		if q := to.Query(); to.Path != "/logout" || q.Get("realm") != "test" || q.Get("client_id") != "gdn" || q.Has("id_token_hint") != hinted {
			t.Errorf("the sign-out continues at %s", to)
		}
		if after := prompt(v); v.signedIn() || before != "" || after != "login" {
			t.Errorf("signed in: %t, prompt before: %q, after: %q", v.signedIn(), before, after)
		}
	}
	v := p.signIn("editor")
	v.send("POST", "/session", v.get("/zones").values("sign-out").Encode()).want(303)
}

func TestInvitationsDoNotAffectSignIn(t *testing.T) {
	p, signIn := withProvider(t)
	must(p.client.CreateWorkspace(t.Context(), client.NewWorkspace{Name: "Beta", Plan: "standard"}))
	check(p.client.SetMembership(t.Context(), "admin@example.com", client.Membership{Workspace: "Beta", Role: "admin"}))
	p.tokens["beta"] = must(p.client.CreateToken(t.Context(), client.NewToken{Name: "beta", User: "admin@example.com", Workspace: "Beta"})).Secret
	beta := p.signIn("beta")
	add := func(email string) *page {
		beta.get("/members").submit("member", "email", email, "role", "editor").want(200, `class="secret"`)
		return beta.get("/members")
	}

	add("editor@example.com").want(200, "Pending invitations").submit("withdraw").want(303)
	beta.get("/members").want(200, "!editor@example.com")
	add("editor@example.com")
	p.signIn("editor").get("/invitations").want(200, "Not available with this token", "!Beta")
	v := signIn(claims{"email": "editor@example.com", "groups": "none"}).visitor
	v.get("/new/zone").want(200, "Add to workspace Northwind", "/console/invitations", "!Beta")
	v.get("/invitations").want(200, "Invited by admin@example.com").submit("accept").want(303)
	v.get("/zones").want(200, "Beta", "!/console/invitations")

	// Beta enrols an address before its owner arrives.
	add("new@example.com").want(200, "!Pending invitations")
	must(p.client.SetMember(t.Context(), "new@example.com", "editor"))
	v = signIn(claims{"sub": "2", "email": "new@example.com", "groups": "none"}).visitor
	v.get("/new/zone").want(200, "Add to workspace Northwind")
	v.get("/invitations").want(200, "Invited by admin@example.com").submit("delete").want(303)
	beta.get("/members").want(200, "!new@example.com")
}

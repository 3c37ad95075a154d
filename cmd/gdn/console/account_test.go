package console_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/test/support/testpasskey"
)

const ann = "ann@example.com"

// localVisitor reaches the console at localhost, where passkeys work.
func (p *plane) localVisitor() *visitor {
	return newVisitor(p.t, strings.Replace(p.url, "127.0.0.1", "localhost", 1), nil)
}

var secretOnPage = regexp.MustCompile(`class="secret">([^<]+)`)

func (p *page) secret() string {
	p.visitor.t.Helper()
	return secretOnPage.FindStringSubmatch(p.want(200, `class="secret"`).body)[1]
}

func (v *visitor) open(link string) *page {
	_, path, _ := strings.Cut(link, "/console")
	return v.get(path)
}

// redeem uses a sign-in link in a new browser.
func (p *plane) redeem(link string) *visitor {
	p.t.Helper()
	v := p.localVisitor()
	v.open(link).submit("link").follow().want(200, "Add a device")
	return v
}

func (p *plane) as(role string) *client.Client { return must(client.New(p.url, p.tokens[role], nil)) }

// addAnn has Northwind's admin add a member, and returns her link.
func (p *plane) addAnn(role string) string {
	return p.signIn("admin").get("/members").submit("member", "email", ann, "role", role).secret()
}

func (v *visitor) switchTo(workspace string) *page {
	values := v.get("/account").values("sign-out")
	values.Set("do", "switch")
	values.Set("workspace", workspace)
	return v.send("POST", "/session", values.Encode())
}

func wantCode(t *testing.T, err error, code string) {
	t.Helper()
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != code {
		t.Errorf("got the error %v, want the code %s", err, code)
	}
}

func TestLinkLeadsToAPasskeyAndRecoversTheAccount(t *testing.T) {
	p := newPlane(t)
	link := p.addAnn("editor")
	if !strings.HasPrefix(link, "http://localhost:") {
		t.Errorf("the link %s leads to an address without passkeys", link)
	}
	first := p.redeem(link)
	p.localVisitor().open(link).want(200, "already used")
	key := first.addPasskey()

	laptop := p.another().localVisitor()
	laptop.usePasskey(key).want(303)
	laptop.get("/new/zone").submit("zone", "name", "example.com").want(303)
	if e := must(p.client.Audit(t.Context(), client.AuditOptions{Zone: "example.com"})).Items[0]; e.Actor != ann {
		t.Errorf("the edit is attributed to %s", e.Actor)
	}

	replaced := must(p.as("admin").CreateMemberLink(t.Context(), ann))
	recovery := p.signIn("admin").get("/members/" + ann).submit("link").secret()
	p.localVisitor().open(replaced.URL).want(200, "already used")
	p.localVisitor().open(recovery).want(200, "removes the account&#39;s 1 passkey")
	if !laptop.signedIn() {
		t.Error("an unused link ended a session")
	}
	laptop.get("/tokens").submit("token", "name", "planted").want(200, "gdn_")
	recovered := p.redeem(recovery)
	recovered.get("/account").want(200, "planted", "You have no passkey yet")
	if first.signedIn() || laptop.signedIn() {
		t.Error("a session outlived the recovery")
	}
	laptop.usePasskey(key).want(200, "this passkey was removed")

	// Removing a passkey ends the sessions that it may have begun.
	key = recovered.addPasskey()
	laptop.usePasskey(key).want(303)
	recovered.get("/account").want(200, "It is the only one").submit("end").follow().want(200, "You have no passkey yet")
	if laptop.signedIn() {
		t.Error("a session outlived its passkey")
	}

	late := must(p.client.CreateUserLink(t.Context(), ann))
	p.ahead.Store(int64(7*24*time.Hour + time.Second))
	p.localVisitor().open(late.URL).want(200, "has expired")
}

func TestRemovalEndsPersonalSessions(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	v := p.redeem(p.addAnn("editor"))
	key := v.addPasskey()
	unused := must(p.as("admin").CreateMemberLink(ctx, ann))
	check(p.as("admin").RemoveMember(ctx, ann))
	must(p.as("admin").SetMember(ctx, ann, "editor"))
	if v.signedIn() {
		t.Error("a session returned with the role")
	}
	v.open(unused.URL).want(200, "already used")
	v.usePasskey(key).want(200, "this passkey was removed")

	// The same holds for a passkey from an operator's link.
	key = p.redeem(must(p.client.InviteUser(ctx, ann)).URL).addPasskey()
	check(p.as("admin").RemoveMember(ctx, ann))
	must(p.as("admin").SetMember(ctx, ann, "editor"))
	v.usePasskey(key).want(200, "this passkey was removed")

	v = p.redeem(must(p.client.CreateUserLink(ctx, ann)).URL)
	key = v.addPasskey()
	check(p.client.DeleteUser(ctx, ann))
	if v.signedIn() {
		t.Error("a session outlived its user")
	}
	v.usePasskey(key).want(200, "this passkey was removed")

	// A departed admin cannot use a link that they saved.
	saved := p.addAnn("editor")
	must(p.client.SetMember(ctx, "admin@example.com", "viewer"))
	v.open(saved).want(200, "already used")
}

func TestAdminGetsNoLinkBeyondTheWorkspace(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	admin := p.as("admin")
	p.addTenant("Other", "example.org")
	wantCode(t, errorOf(admin.CreateMemberLink(ctx, "operator@example.com")), "access_elsewhere")
	must(admin.SetMember(ctx, "admin@example.org", "viewer")) // only invited
	wantCode(t, errorOf(admin.CreateMemberLink(ctx, "admin@example.org")), "not_found")

	early := p.addAnn("viewer")
	check(p.client.SetMembership(ctx, ann, client.Membership{Workspace: "Other", Role: "admin"}))
	wantCode(t, errorOf(admin.CreateMemberLink(ctx, ann)), "access_elsewhere")
	p.signIn("admin").get("/members/"+ann).submit("link").want(200, "only an operator can", `!class="secret"`)
	offer := p.localVisitor().open(early).want(200, "only a browser that signs in")
	offer.visitor.send("POST", offer.path, "do=link").want(200, "ask an operator for one")
}

func errorOf[T any](_ T, err error) error { return err }

func TestSignInFromAnAdminStaysInTheWorkspace(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	other := p.addTenant("Other", "example.org")
	otherID := must(p.client.Workspace(ctx, "Other")).ID
	holder := p.redeem(p.addAnn("admin")) // Ann, or the admin
	key := holder.addPasskey()
	token := must(client.New(p.url, holder.get("/tokens").submit("token", "name", "mine", "rights", "all").secret(), nil))

	must(other.SetMember(ctx, ann, "admin"))
	holder.get("/invitations").want(200, "Invitation code", "!Other")
	holder.get("/invitations").submit("code", "code", "guess").want(200, "None of your invitations")
	wantCode(t, errorOf(token.AcceptInvitation(ctx, "Other")), "forbidden")

	check(p.client.SetMembership(ctx, ann, client.Membership{Workspace: "Other", Role: "admin"}))
	must(p.client.UpdateUser(ctx, ann, client.UserPatch{Operator: new(true)}))
	byPasskey := p.localVisitor()
	byPasskey.usePasskey(key).want(303)
	for _, v := range []*visitor{holder, byPasskey} {
		v.get("/zones").want(200, "Northwind", "!Other")
		v.switchTo(otherID).want(404)
		v.get("/users").want(404)
	}
	if must(token.Whoami(ctx)).Operator {
		t.Error("a token from a confined session gained operator rights")
	}
	third := p.addTenant("Third", "example.net")
	must(third.SetMember(ctx, ann, "viewer"))

	// An operator's link gives Ann everything, and shuts out whoever held the first one.
	v := p.redeem(must(p.client.CreateUserLink(ctx, ann)).URL)
	v.switchTo(otherID).want(303)
	v.get("/zones").want(200, "example.org")
	v.get("/users").want(200)
	v.get("/invitations").submit("accept", "workspace", "Third").follow().want(200, "example.net")
	if holder.signedIn() {
		t.Error("the earlier holder is still signed in")
	}
	holder.usePasskey(key).want(200, "this passkey was removed")
}

func TestInvitationCodeOpensASecondWorkspace(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addTenant("Other", "example.org")
	v := p.redeem(p.addAnn("editor"))
	key := v.addPasskey()
	must(p.as("Other").SetMember(ctx, ann, "viewer"))
	code := must(p.as("Other").CreateInvitationCode(ctx, ann)).Code

	p.localVisitor().get("/sign-in?code="+code).want(200, "already used")
	colleague := p.redeem(must(p.as("admin").CreateMemberLink(ctx, "viewer@example.com")).URL)
	colleague.get("/invitations").submit("code", "code", code).want(200, "None of your invitations")

	v.get("/invitations").submit("code", "code", code).follow().want(200, "example.org", "Northwind")
	later := p.localVisitor()
	later.usePasskey(key).want(303)
	later.switchTo(must(p.client.Workspace(ctx, "Other")).ID).want(303)
	later.get("/zones").want(200, "example.org")
	p.signIn("admin").get("/members").want(200, "!Pending invitations")
	for _, admin := range []string{"admin", "Other"} {
		wantCode(t, errorOf(p.as(admin).CreateMemberLink(ctx, ann)), "access_elsewhere")
	}
}

func TestOperatorAddsAPersonAndSwitchesWorkspaces(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addTenant("Other", "example.org")
	operator := p.signIn("operator")
	workspace := operator.get("/workspaces/Other")
	p.redeem(workspace.submit("person", "email", ann).secret()).get("/zones").want(200, "example.org")
	workspace.submit("person", "email", "operator@example.com").want(200, "Send this link")
	workspace.visitor.get("/workspaces/Other").want(200, ann, "1 session")

	early := operator.get("/users").submit("user", "email", "bob@example.com").secret()
	p.localVisitor().open(early).want(200, "no workspace to open")
	check(p.client.SetMembership(ctx, "bob@example.com", client.Membership{Workspace: "Other", Role: "viewer"}))
	p.redeem(early)

	account := operator.get("/account").want(200, "comes from an API token", "!Add a passkey</button>")
	own := regexp.MustCompile(`http://localhost[^"]+`).FindString(account.submit("link").body)
	v := p.redeem(own)
	v.switchTo(must(p.client.Workspace(ctx, "Other")).ID).want(303)
	v.get("/zones/example.org/dns").want(200, "Add record")
}

func TestInvalidPasskeyResponsesAreRefused(t *testing.T) {
	p := newPlane(t)
	key := p.redeem(p.addAnn("viewer")).addPasskey()
	v := p.localVisitor()
	entrance := v.get("/sign-in")
	refused := func(credential, text string) {
		t.Helper()
		entrance.submit("passkey", "credential", credential).want(200, text)
	}
	for _, alter := range []func(*authenticator){
		func(a *authenticator) { a.origin = "http://localhost:1" },
		func(a *authenticator) { a.Flags = testpasskey.UserPresent },
		func(a *authenticator) { a.Key = newAuthenticator().Key },
		func(a *authenticator) { a.User = base64URL([]byte("another user")) },
	} {
		altered := *key
		alter(&altered)
		refused(altered.sign(entrance, entrance.passkeyOptions().Challenge), "could not be verified")
	}
	refused("{", "could not be verified")
	refused(key.sign(entrance, base64URL([]byte(rand.Text()+rand.Text()))), "too old, was already used")

	response := key.sign(entrance, entrance.passkeyOptions().Challenge)
	another := p.localVisitor().get("/sign-in")
	another.submit("passkey", "credential", response).want(200, "in another browser")
	another.passkeyOptions()
	another.submit("passkey", "credential", response).want(200, "in another browser")
	entrance.submit("passkey", "credential", response).want(303)
	refused(response, "too old, was already used")

	key.Counter = 5
	v.usePasskey(key).want(303)
	v.usePasskey(key).want(200, "may have been copied")
	p.signIn("admin").get("/audit").want(200, "session.refuse", "Suspected copy")

	key.Counter++
	response = key.sign(entrance, entrance.passkeyOptions().Challenge)
	p.ahead.Store(int64(accounts.ChallengeLifetime + time.Second))
	refused(response, "too old, was already used")
}

func TestPasskeysAreLimited(t *testing.T) {
	p := newPlane(t)
	v := p.redeem(p.addAnn("viewer"))
	account := v.get("/account")
	response := newAuthenticator().create(account)
	account.submit("passkey", "credential", response, "name", "<b>Phone").follow().want(200, "&lt;b&gt;Phone")
	account.submit("passkey", "credential", response).want(200, "already registered")

	// A token's session must not turn into a credential that outlives the token.
	byToken := p.localVisitor()
	byToken.get("/sign-in").submit("token", "token", p.tokens["viewer"]).want(303)
	tokenAccount := byToken.get("/account")
	tokenAccount.submit("sign-out", "do", "passkey", "credential", newAuthenticator().create(account)).want(200, "in a session from a token")

	for range accounts.MaxPasskeys - 1 {
		v.addPasskey()
	}
	account.submit("passkey", "credential", newAuthenticator().create(account)).want(200, fmt.Sprint("More than ", accounts.MaxPasskeys))
}

func TestPasskeysNeedAHostName(t *testing.T) {
	p := newPlane(t)
	v := p.visitor()
	v.get("/sign-in").want(200, "Use a passkey at localhost", "!Sign in with a passkey")
	v.open(p.addAnn("viewer")).submit("link").follow().want(200, "Passkeys need HTTPS and a host name with a dot")
}

func TestQuirksOfAuthenticatorsAreAccepted(t *testing.T) {
	p := newPlane(t)
	with := func(extensions, response string) string {
		return `{"clientExtensionResults":` + extensions + "," + response[1:]
	}
	key, account := newAuthenticator(), p.redeem(p.addAnn("viewer")).get("/account")
	key.IsUnsorted = true
	account.submit("passkey", "credential", with(`{"credProps":{"rk":true}}`, key.create(account))).want(303)
	entrance := p.localVisitor().get("/sign-in")
	entrance.submit("passkey", "credential", with(`{"appid":false}`, key.sign(entrance, entrance.passkeyOptions().Challenge))).want(303)
	key.Flags |= testpasskey.BackupEligible
	p.localVisitor().usePasskey(key).want(303)
}

func TestSecondDeviceAndWorkspaceKeepTheAccount(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addZone("example.com", "")
	p.addTenant("Blog", "example.org")
	p.addTenant("Shop", "example.net")
	laptop := p.redeem(p.addAnn("editor"))
	first := laptop.addPasskey()
	expired := laptop.get("/account").submit("device").secret()
	p.ahead.Store(int64(11 * time.Minute))
	p.localVisitor().open(expired).want(200, "has expired")
	second := p.redeem(laptop.get("/account").submit("device").secret()).addPasskey()

	// An operator's role is shown as waiting until she accepts, which removes nothing.
	operator := p.signIn("operator")
	invitation := operator.get("/workspaces/Blog").submit("person", "email", ann, "role", "editor").secret()
	operator.get("/users/"+ann).want(200, "Awaits an invitation")
	p.signIn("admin").get("/members").want(200, "2 passkeys", "!Pending invitations", "!Awaits")
	laptop.open(invitation).submit("accept").want(303)
	operator.get("/users/"+ann).want(200, "!Awaits an invitation")

	// Only her own passkey accepts an admin's invitation, because she is known elsewhere.
	invitation = p.signIn("Shop").get("/members").submit("member", "email", ann, "role", "viewer").secret()
	offer := p.localVisitor().open(invitation).want(200, "Accept with your passkey", "!new passkey")
	offer.submit("passkey", "do", "link").want(200, "ask an operator")
	stranger := p.redeem(must(p.as("admin").InviteMember(ctx, "viewer@example.com")).URL).addPasskey()
	offer.submit("passkey", "credential", stranger.sign(offer, offer.passkeyOptions().Challenge)).want(200, "for another account")
	offer.submit("passkey", "credential", second.sign(offer, offer.passkeyOptions().Challenge)).want(303)

	for _, key := range []*authenticator{first, second} {
		v := p.localVisitor()
		v.usePasskey(key).want(303)
		v.get("/zones").want(200, "example.net") // the workspace that she opened last
		for _, name := range []string{"example.org", "example.com", "example.net"} {
			v.get("/zones/"+name+"/dns?q=x").follow().want(200, "You are now in the workspace", name)
		}
		v.get("/zones/absent.example/dns").want(404)
	}
	operator.get("/zones/example.org/dns").follow().want(200, "Read-only")
	p.signIn("admin").get("/zones/example.org/dns").want(404)
}

func TestRemovalListsWhatThePersonIssued(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	leaver := p.redeem(p.addAnn("admin"))
	kept := p.redeem(leaver.get("/members").submit("member", "email", "ci@example.com", "role", "admin").secret()).addPasskey()
	members := p.signIn("admin").get("/members")
	issued := members.submit("delete", "email", ann).follow().want(200, "Passkey of ci@example.com", "An invitation by "+ann)
	if left := must(p.addTenant("Other", "example.org").Issued(ctx, ann)).Items; len(left) > 0 {
		t.Errorf("another tenant sees %v", left)
	}
	issued.submit("end-all").follow().want(200, "Nothing remains")
	p.localVisitor().usePasskey(kept).want(200, "this passkey was removed")

	token := must(p.as("admin").CreateToken(ctx, client.NewToken{Name: "leaked"}))
	link := must(must(client.New(p.url, token.Secret, nil)).CreateMemberLink(ctx, "editor@example.com"))
	check(p.client.RevokeToken(ctx, token.ID))
	p.localVisitor().open(link.URL).want(200, "already used")

	p.signIn("operator").get("/account").want(200, "bootstrap", "Created with the control plane", "!Revoke any")
}

func TestSingleSignOnCanBeRequired(t *testing.T) {
	before, signIn := withProvider(t)
	ctx := t.Context()
	member, link := before.signIn("admin"), must(before.client.InviteUser(ctx, "editor@example.com"))
	signIn(nil).want(303)

	required := *before
	required.config.Listen, required.config.Console.OIDC.Required = "127.0.0.1:0", true
	p := required.another()
	member.base = p.url + "/console"
	if member.signedIn() {
		t.Error("a token's session outlived the requirement")
	}
	p.visitor().get("/sign-in").submit("token", "token", p.tokens["admin"]).want(200, "use single sign-on")
	p.visitor().open(link.URL).want(200, "use single sign-on")
	wantCode(t, errorOf(p.as("admin").InviteMember(ctx, "admin@example.com")), "sso_required")
	wantCode(t, errorOf(p.as("admin").ConsoleLink(ctx)), "sso_required")
	byProvider := signIn(nil).visitor
	byProvider.base = member.base
	byProvider.get("/zones").want(200)

	// Operators keep their local ways in.
	p.signIn("operator").get("/members").submit("member", "email", ann).follow().want(200, "use single sign-on")
	p.redeem(must(p.client.InviteUser(ctx, "operator@example.com")).URL).get("/users").want(200)
}

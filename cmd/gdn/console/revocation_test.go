package console_test

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// A possession is a credential in the hands of a person, who need not be its user.
type possession struct {
	kind, id string
	holder   string
	tokens   []string // the IDs of the tokens with which it was obtained
	secret   string   // of a token, or the URL of a link
	browser  *visitor
	key      *authenticator
}

// A removal is of a person or a token, with everything that they had obtained by then.
type removal struct {
	issuer   string
	obtained []*possession
}

// A team uses, hands on and loses access to Northwind at random.
type team struct {
	*plane
	random      *mathrand.Rand
	people      []string
	elsewhere   map[string]bool // they have had a role in another workspace
	all, ended  []*possession
	removals    []removal // since the backup
	listedCount int
}

func TestNothingOutlivesARemovalUnlisted(t *testing.T) {
	listed := 0
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &team{plane: newPlane(t), random: mathrand.New(mathrand.NewPCG(seed, 0)), elsewhere: map[string]bool{}}
			m.addZone("example.com", "")
			m.addTenant("Other", "example.org")
			for _, name := range strings.Fields("ann bob cho dev ci") {
				m.people = append(m.people, name+"@example.net")
				m.hire(name + "@example.net")
			}
			m.work(70)
			backup := filepath.Join(t.TempDir(), "backup")
			check(store.Backup(t.Context(), m.config.DatabaseURL, backup))
			m.removals = nil
			m.work(30)
			m.restore(backup)
			m.work(30)
			for _, email := range m.people { // a returning role must not revive anything
				must(m.client.SetMember(t.Context(), email, "admin"))
			}
			for _, c := range m.ended {
				if m.works(c) {
					t.Errorf("the %s %s of %s works again", c.kind, c.id, c.holder)
				}
			}
			listed += m.listedCount
			t.Logf("%d credentials, %d ended by removals, %d of them listed", len(m.all), len(m.ended), m.listedCount)
		})
	}
	if listed == 0 {
		t.Error("no credential outlived a removal, so the test shows nothing")
	}
}

func choose[T any](m *team, from ...T) T { return from[m.random.IntN(len(from))] }

func (m *team) work(steps int) {
	for range steps {
		switch email, n := choose(m, m.people...), m.random.IntN(40); {
		case n < 2:
			m.remove(email)
		case n < 4:
			if c := m.take(client.CredentialToken); c != nil {
				m.remove(c.id)
			}
		case n < 7:
			m.hire(email)
		case n < 9:
			must(m.client.SetMember(m.t.Context(), email, choose(m, "viewer", "admin", "admin")))
		case n < 10:
			m.elsewhere[email] = true
			_ = m.client.SetMembership(m.t.Context(), email, client.Membership{Workspace: "Other", Role: "admin"}) // they may be deleted
		default:
			m.use(m.take(choose(m, client.CredentialToken, client.CredentialSession, client.CredentialLink, client.CredentialPasskey)), email)
		}
	}
}

// hire has the operator give someone a role, and a token or an invitation.
func (m *team) hire(email string) {
	ctx, own := m.t.Context(), &possession{holder: email}
	must(m.client.SetMember(ctx, email, "admin"))
	if m.random.IntN(2) == 0 {
		m.keepToken(own, must(m.client.CreateToken(ctx, client.NewToken{Name: "own", User: email})).Secret)
		return
	}
	m.keepLink(own, must(m.client.InviteUser(ctx, email)).URL)
}

// take returns a working credential, or nil.
func (m *team) take(kind string) *possession {
	found := slices.DeleteFunc(slices.Clone(m.all), func(c *possession) bool { return c.kind != kind || c.holder == "" })
	for range min(len(found), 4) {
		if c := choose(m, found...); m.works(c) {
			return c
		}
	}
	return nil
}

// use obtains another credential with c, if the control plane allows that. It may be one of email.
func (m *team) use(c *possession, email string) {
	if c == nil {
		return
	}
	switch c.kind {
	case client.CredentialLink:
		m.redeemLink(c)
	case client.CredentialPasskey:
		v := m.localVisitor()
		v.usePasskey(c.key).want(303)
		m.keepSession(c, v)
	case client.CredentialToken:
		m.useToken(c, email)
	case client.CredentialSession:
		m.useSession(c, email)
	}
}

func (m *team) redeemLink(c *possession) {
	v := m.localVisitor()
	_, path, _ := strings.Cut(c.secret, "/console")
	if v.send("POST", path, "do=link").StatusCode == 303 {
		m.addPasskeyIn(m.keepSession(c, v))
	}
}

func (m *team) addPasskeyIn(session *possession) {
	account := session.browser.get("/account")
	if !strings.Contains(account.body, `data-passkey="create"`) {
		return
	}
	key := newAuthenticator()
	account.submit("passkey", "credential", key.create(account)).want(303)
	id := accounts.Credential{Kind: accounts.KindPasskey, Key: base64URL([]byte(key.ID))}.ID()
	m.keep(session, possession{kind: client.CredentialPasskey, id: id, key: key})
}

func (m *team) useToken(c *possession, email string) {
	ctx, api := m.t.Context(), must(client.New(m.url, c.secret, nil))
	var link *client.ConsoleLink
	var token *client.CreatedToken
	var err error
	switch m.random.IntN(6) {
	case 0:
		link, err = api.InviteMember(ctx, email)
	case 1:
		link, err = api.CreateMemberLink(ctx, email)
	case 2:
		link, err = api.ConsoleLink(ctx)
	case 3:
		token, err = api.CreateToken(ctx, client.NewToken{Name: "child", Scope: choose(m, nil, &client.TokenScope{Actions: []string{"read"}})})
	default:
		token, err = api.CreateMemberToken(ctx, email, client.NewMemberToken{Name: "member"})
	}
	switch {
	case err != nil:
	case link != nil:
		m.keepLink(c, link.URL).handTo(choose(m, c.holder, c.holder, userOf(link, email, c)))
	default:
		m.keepToken(c, token.Secret)
	}
}

// userOf returns to whom a link is meant to be sent.
func userOf(link *client.ConsoleLink, email string, issuer *possession) string {
	if accounts.IsPersonal(must(url.Parse(link.URL)).Query().Get("code")) {
		return email
	}
	return issuer.holder
}

func (c *possession) handTo(person string) {
	if person != c.holder { // only the issuer's token could have kept it
		c.holder, c.tokens = person, nil
	}
}

func (m *team) useSession(c *possession, email string) {
	post := func(path string, pairs ...string) string {
		values := c.browser.get("/account").values("sign-out")
		got := (&page{visitor: c.browser, path: path}).post(values, pairs)
		if found := secretOnPage.FindStringSubmatch(got.body); found != nil {
			return found[1]
		}
		return ""
	}
	var secret string
	switch m.random.IntN(5) {
	case 0:
		m.addPasskeyIn(c)
	case 1:
		secret = post("/account", "do", "device")
	case 2:
		secret = post("/members", "do", choose(m, "invite", "link", "link"), "email", email)
	default:
		secret = post("/tokens", "do", "token", "name", "console", "member", choose(m, "", email), "rights", "all",
			"key", rand.Text(), "opened", time.Now().Format(time.RFC3339))
	}
	if strings.HasPrefix(secret, "gdn_") {
		m.keepToken(c, secret)
	} else if secret != "" {
		m.keepLink(c, secret)
	}
}

func (m *team) keep(source *possession, c possession) *possession {
	c.holder, c.tokens = source.holder, append(slices.Clone(source.tokens), c.tokens...)
	m.all = append(m.all, &c)
	return &c
}

func (m *team) keepToken(source *possession, secret string) {
	id := must(must(client.New(m.url, secret, nil)).Whoami(m.t.Context())).TokenID
	m.keep(source, possession{kind: client.CredentialToken, id: id, secret: secret, tokens: []string{id}})
}

func (m *team) keepLink(source *possession, link string) *possession {
	code := must(url.Parse(link)).Query().Get("code")
	return m.keep(source, possession{kind: client.CredentialLink, id: idOfSecret(accounts.KindLink, code), secret: link})
}

func (m *team) keepSession(source *possession, v *visitor) *possession {
	cookies := v.jar.Cookies(must(url.Parse(v.base + "/")))
	c := possession{kind: client.CredentialSession, browser: v}
	for _, cookie := range cookies {
		if cookie.Name == "gdn_session" {
			c.id = idOfSecret(accounts.KindSession, cookie.Value)
		}
	}
	return m.keep(source, c)
}

func idOfSecret(kind accounts.CredentialKind, secret string) string {
	hash := accounts.HashSecret(secret)
	return accounts.Credential{Kind: kind, Key: string(hash[:])}.ID()
}

// works reports whether c gives access to Northwind. It does not use up a link.
func (m *team) works(c *possession) bool {
	v := m.localVisitor()
	switch c.kind {
	case client.CredentialToken:
		return errorOf(must(client.New(m.url, c.secret, nil)).Zone(m.t.Context(), "example.com")) == nil
	case client.CredentialLink:
		return !strings.Contains(v.open(c.secret).body, `class="alert bad" role="alert" tabindex`)
	case client.CredentialPasskey:
		v.usePasskey(c.key)
	default:
		c.browser.base = v.base // the control plane may have been replaced
		v = c.browser
	}
	v.get("/zones/example.com/pending") // this switches the workspace
	return v.get("/zones/example.com/pending").StatusCode == 200
}

// remove removes a person or revokes a token.
func (m *team) remove(issuer string) {
	r := removal{issuer, slices.DeleteFunc(slices.Clone(m.all), func(c *possession) bool {
		return c.holder != issuer && !slices.Contains(c.tokens, issuer)
	})}
	m.removals = append(m.removals, r)
	m.ended = append(m.ended, r.obtained...)
	m.carryOut(r)
	for _, c := range r.obtained {
		c.holder, c.tokens = "", nil
	}
}

// carryOut checks that whatever outlives a removal is listed, and then ends it.
func (m *team) carryOut(r removal) {
	ctx := m.t.Context()
	// The errors say that the issuer is already gone.
	switch {
	case !strings.Contains(r.issuer, "@"):
		if m.client.RevokeToken(ctx, r.issuer) != nil && errorOf(m.client.Token(ctx, r.issuer)) != nil {
			return
		}
	case m.elsewhere[r.issuer] || m.random.IntN(3) == 0:
		_ = m.client.DeleteUser(ctx, r.issuer)
	case m.random.IntN(2) == 0:
		_ = m.client.SetMembership(ctx, r.issuer, client.Membership{Workspace: "Northwind"})
	default:
		_ = m.as("admin").RemoveMember(ctx, r.issuer)
	}
	listed := must(m.client.Issued(ctx, r.issuer)).Items
	for _, c := range r.obtained {
		isListed := slices.ContainsFunc(listed, func(l client.Credential) bool { return l.ID == c.id })
		if isListed {
			m.listedCount++
		} else if m.works(c) {
			m.t.Errorf("the %s %s outlives %s, and is not listed", c.kind, c.id, r.issuer)
		}
	}
	if left := must(m.client.EndIssued(ctx, r.issuer)).Items; len(left) > 0 {
		m.t.Errorf("%v remain of %s", left, r.issuer)
	}
}

// restore moves to a restored database, and repeats the later removals, as gdn restore advises.
func (m *team) restore(backup string) {
	restored := *m.plane
	restored.config.DatabaseURL = "sqlite:" + filepath.Join(m.t.TempDir(), "restored.db")
	if strings.HasPrefix(m.config.DatabaseURL, "postgres") {
		restored.config.DatabaseURL = testpg.URL(m.t)
	}
	check(store.Restore(m.t.Context(), restored.config.DatabaseURL, backup))
	m.plane = restored.another()
	for _, c := range m.all {
		if (c.kind == client.CredentialSession || c.kind == client.CredentialLink) && m.works(c) {
			m.t.Errorf("the restore kept the %s %s", c.kind, c.id)
		}
	}
	for _, r := range m.removals {
		m.carryOut(r)
	}
}

package console_test

import (
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/testdns"
	"github.com/guardyn-edge/guardyn/test/support/testform"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testsqlite"
)

func TestMain(m *testing.M) { testpg.Main(m) }

var (
	sqlite   = testsqlite.NewTemplate(controlhost.Migrate)
	postgres = testpg.NewTemplate(controlhost.Migrate)
	loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T { check(err); return v }

// plane is a control plane with the workspace Northwind and a token for each role.
type plane struct {
	*controlhost.Control
	t      testing.TB
	config controlhost.ControlConfig
	url    string
	tokens map[string]string
	client *client.Client // as the operator
	ahead  *atomic.Int64  // added to the clock
	// outside is all that the control plane's resolver knows.
	outside *testdns.Registry
}

// newDatabase returns the URL of a migrated database. The console has no SQL, so only the browser
// tests and the wrappers in variants_integration_test.go use PostgreSQL.
func newDatabase(t testing.TB) string {
	if strings.HasPrefix(t.Name(), "TestIntegration") {
		return postgres.URL(t)
	}
	return sqlite.URL(t)
}

func newPlane(t testing.TB, configure ...func(*controlhost.ControlConfig)) *plane {
	ahead := new(atomic.Int64)
	config := controlhost.ControlConfig{
		DatabaseURL: newDatabase(t), Listen: "127.0.0.1:0", AllowedOrigins: loopback,
		SigningKey: must(seal.ParseSigningKey(strings.Repeat("5a", 32))),
		Now:        func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) },
	}
	for _, f := range configure {
		f(&config)
	}
	outside, resolver := new(testdns.Registry), must(net.ListenPacket("udp", "127.0.0.1:0"))
	go func() { _ = dns.ActivateAndServe(nil, resolver, outside) }()
	t.Cleanup(func() { check(resolver.Close()) })
	config.Console.Resolvers = []netip.AddrPort{netip.MustParseAddrPort(resolver.LocalAddr().String())}
	p := plane{t: t, config: config, ahead: ahead, outside: outside, tokens: map[string]string{}}.another()
	p.tokens["operator"] = must(access.Bootstrap(t.Context(), p.Store(), time.Now(), "operator@example.com", "Northwind")).Token.Secret
	p.client = must(client.New(p.url, p.tokens["operator"], nil))
	for _, role := range []string{"viewer", "editor", "admin"} {
		must(p.client.SetMember(t.Context(), role+"@example.com", role))
		p.tokens[role] = must(p.client.CreateMemberToken(t.Context(), role+"@example.com", client.NewMemberToken{Name: role})).Secret
	}
	return p
}

// another starts a control plane on the same database.
func (p plane) another() *plane {
	p.Control = must(controlhost.StartControl(p.t.Context(), p.config))
	p.url = "http://" + p.Addr()
	p.client = must(client.New(p.url, p.tokens["operator"], nil))
	p.t.Cleanup(func() { check(p.Close(context.Background())) })
	return &p
}

func (p *plane) addZone(name, records string) *client.Zone {
	z := must(p.client.CreateZone(p.t.Context(), client.NewZone{Name: name}))
	must(p.client.ImportZone(p.t.Context(), name, strings.NewReader(records), client.ImportOptions{}))
	return z
}

func (p *plane) apply() {
	must(p.client.Apply(p.t.Context(), client.ApplyRequest{AcceptDisruption: true}))
}

func reserveAddress(t testing.TB) string {
	address, release, err := testport.Reserve()
	check(err)
	t.Cleanup(release)
	return address
}

// visitor is a browser without scripts. It does not follow redirects.
type visitor struct {
	t      testing.TB
	base   string
	jar    http.CookieJar
	header http.Header
	via    http.RoundTripper // nil for the real network
}

func newVisitor(t testing.TB, url string, via http.RoundTripper) *visitor {
	return &visitor{t, url + "/console", must(cookiejar.New(nil)), http.Header{}, via}
}

func (p *plane) visitor() *visitor { return newVisitor(p.t, p.url, nil) }

func (p *plane) signIn(role string) *visitor {
	v := p.visitor()
	v.get("/sign-in").submit("token", "token", p.tokens[role]).want(303)
	return v
}

type page struct {
	*http.Response
	visitor    *visitor
	path, body string
}

func (v *visitor) get(path string) *page { return v.send("GET", path, "") }

func (v *visitor) send(method, path, body string) *page {
	r := must(http.NewRequestWithContext(v.t.Context(), method, v.base+path, strings.NewReader(body)))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	maps.Copy(r.Header, v.header)
	c := http.Client{Transport: v.via, Jar: v.jar, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp := must(c.Do(r))
	defer resp.Body.Close()
	return &page{resp, v, path, string(must(io.ReadAll(resp.Body)))}
}

func (v *visitor) signedIn() bool { return v.get("/no-such-page").StatusCode == 404 }

// want checks the status and that the page has each text, or lacks one that starts with "!".
func (p *page) want(status int, texts ...string) *page {
	t := p.visitor.t
	t.Helper()
	ok := p.StatusCode == status
	for _, text := range texts {
		rest, absent := strings.CutPrefix(text, "!")
		ok = ok && strings.Contains(p.body, rest) != absent
	}
	if !ok {
		t.Fatalf("%s: got status %d, want %d with %q:\n%.5000s", p.path, p.StatusCode, status, texts, p.body[strings.Index(p.body, "<main")+1:])
	}
	return p
}

// values returns what a browser would send for the first form with this ID.
func (p *page) values(id string) url.Values {
	values := testform.Values(p.body, id)
	if values == nil {
		p.want(0, "a form with the ID "+id)
	}
	return values
}

// submit posts a form of the page after changing some fields, given as names and values.
func (p *page) submit(id string, pairs ...string) *page { return p.post(p.values(id), pairs) }

func (p *page) post(values url.Values, pairs []string) *page {
	for pair := range slices.Chunk(pairs, 2) {
		values.Set(pair[0], pair[1])
	}
	return p.visitor.send("POST", p.path, values.Encode())
}

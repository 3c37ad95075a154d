package compat

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testpasskey"
)

// passkeyOwner is the user whose passkey a fixture has in passkey.json.
const passkeyOwner = "viewer@example.com"

// browser submits the console's forms.
type browser struct {
	t      testing.TB
	client *http.Client
	origin string
	csrf   string // of the last page
}

// newBrowser reaches g's console at localhost, because passkeys need a host name.
func newBrowser(g gdn) *browser {
	jar, err := cookiejar.New(nil)
	check(g.t, err)
	client := &http.Client{Jar: jar, Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	origin := strings.Replace(g.getenv("GUARDYN_API_URL"), "127.0.0.1", "localhost", 1)
	return &browser{t: g.t, client: client, origin: origin}
}

var csrfField = regexp.MustCompile(`name="csrf" value="([^"]+)"`)

// submit returns the page that a form leads to.
func (b *browser) submit(path, form, credential string) string {
	b.t.Helper()
	values := url.Values{"do": {form}, "csrf": {b.csrf}, "credential": {credential}}
	resp, err := b.client.PostForm(b.origin+"/console"+path, values)
	check(b.t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	check(b.t, err)
	if resp.StatusCode != http.StatusOK {
		b.t.Fatalf("form %s at %s: %s\n%s", form, path, resp.Status, page)
	}
	if match := csrfField.FindSubmatch(page); match != nil {
		b.csrf = string(match[1])
	}
	return string(page)
}

func (b *browser) passkeyOptions(path string) testpasskey.Options {
	body := b.submit(path, "passkey-options", "")
	return decode[struct{ PublicKey testpasskey.Options }](b.t, body).PublicKey
}

// signsIn reports whether key opens the account of passkeyOwner in a new browser.
func (g gdn) signsIn(key *testpasskey.Authenticator) bool {
	b := newBrowser(g)
	credential := key.Sign(b.origin, b.passkeyOptions("/sign-in").Challenge)
	page := b.submit("/sign-in?next=/console/account", "passkey", credential)
	return strings.Contains(page, passkeyOwner)
}

// checkPasskey signs in with the passkey of generatePasskey.
func checkPasskey(g gdn) {
	key := decode[*testpasskey.Authenticator](g.t, readFile(g.t, g.dir, "passkey.json"))
	if g.signsIn(key) {
		g.t.Error("the passkey's stored counter was lost, so a copy of the passkey signs in")
	}
	key.Counter++
	if !g.signsIn(key) {
		g.t.Error("the released passkey does not sign in")
	}
}

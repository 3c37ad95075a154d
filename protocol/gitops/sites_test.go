package gitops

import (
	"fmt"
	"strings"
	"testing"
)

const hash = "$2y$04$abcdefghijklmnopqrstuuABCDEFGHIJKLMNOPQRSTUVWXYZ01234"

// readFile returns the zone example.com, or its problems. text begins on line 2.
func readFile(text string) (*Zone, string) {
	var r Reader
	r.AddYAML("f", []byte("zone: example.com\n"+text))
	zones, problems := r.Zones()
	if problems == nil {
		return zones[0], ""
	}
	var out strings.Builder
	for _, p := range problems {
		fmt.Fprintf(&out, "%d: %s\n", p.Line, p.Message)
	}
	return nil, out.String()
}

func mustRead(t *testing.T, text string) *Zone {
	t.Helper()
	z, problems := readFile(text)
	if z == nil {
		t.Fatalf("%s\n%s", text, problems)
	}
	return z
}

const (
	wwwRecord = "records: {www: {A: [{content: 192.0.2.1, proxied: true}]}}\n"
	wwwPool   = "pools: {site-www: {origins: [{name: origin-01, address: '192.0.2.1:3000'}]}}\n"
	wwwSite   = "load_balancers: {www: {pools: [site-www], no_cache: true, buffer: true}}\n"
	wwwTLS    = "tls_hosts: {www: {managed: true}}\n"
)

func TestSiteExpandsToOrdinaryObjects(t *testing.T) {
	want := mustRead(t, wwwRecord+wwwPool+wwwSite+wwwTLS+"settings: {compression: true}")
	for _, text := range []string{
		"sites:\n  www.example.com:\n    origins: http://192.0.2.1:3000",
		"sites:\n  www: 192.0.2.1:3000",
		"sites:\n  WWW.example.com.: ['192.0.2.1:3000']",
		wwwTLS + "sites: {www: {origins: ['192.0.2.1:3000'], tls: managed, cache: off, buffer: yes}}",
	} {
		if diff := Compare(want, mustRead(t, text)); diff != nil {
			t.Errorf("%s: %v", text, diff.Edits)
		}
	}
}

func TestSitesCompressOnlyIfNothingElseIsAffected(t *testing.T) {
	for rest, want := range map[string]bool{"settings: {always_https: true}": true, "settings: {compression: off}": false, wwwRecord: false} {
		z, err := mustRead(t, "sites: {app: 192.0.2.1}\n"+rest).Config()
		if err != nil || z.Settings.Compression != want {
			t.Errorf("%s: got %+v, %v", rest, z.Settings, err)
		}
	}
}

func TestSiteProblemsHaveLines(t *testing.T) {
	const www = "sites:\n  www:\n    origins: 192.0.2.1\n"
	for text, want := range map[string]string{
		www + wwwRecord:                  "3: site www creates the address record of www.example.com, which is also defined on line 5",
		wwwPool + www:                    "4: site www creates pool site-www, which is also defined on line 2",
		www + wwwSite:                    "3: site www creates load balancer www.example.com, which is also defined on line 5",
		www + "    tls: none\n" + wwwTLS: "5: site www: tls contradicts the TLS host on line 6",
		www + "    redirect_from: '@'\n  example.com: 192.0.2.2":             "6: site example.com creates the address record of example.com, which is also defined on line 3",
		www + "    redirect_from: example.org":                               "5: site www: redirect_from: example.org is outside the zone",
		www + "    auth: {users: {alice: secret}}":                           `5: site www: auth: user "alice": the password must be a bcrypt hash`,
		www + "    https: true":                                              `5: unknown field "https"`,
		www + "    paths:\n      /a: {origins: ./public}":                    "6: site www: paths: /a: origin 1: a directory is not an origin",
		www + "    paths: {/a: {pool: x}}":                                   `5: unknown field "paths./a.pool"`,
		www + "    tls: false":                                               "5: site www: tls: write tls: none",
		www + "    https-only: true":                                         `5: unknown field "https-only"; did you mean https_only?`,
		"sites:\n  www:\n    origin: 192.0.2.1":                              `4: unknown field "origin"; did you mean origins?`,
		"site: {}":                                                           `2: unknown field "site"; did you mean sites?`,
		www + "    colour: red":                                              "5: unknown field \"colour\"\n",
		www + "    origin_ca: o.pem":                                         "5: site www: origin_ca: \"o.pem\" is a file name",
		www + "    origin_ca: not a certificate":                             "5: site www: origin_ca: ",
		www + "    error_pages:\n      404: Not found.\n      502: 502.html": `7: site www: error_pages: 502: "502.html" is a file name; put the file's content here, indented below "502: |"`,
		www + "    paths:\n      /a/:\n        auth:\n          forward: https://192.0.2.2\n          forward_ca: /etc/ca": "9: site www: paths: /a/: auth: forward_ca: \"/etc/ca\" is a file name",
		www + "    paths:\n      /a:\n        origins: https://192.0.2.2\n        origin_ca: x y":                          "8: site www: paths: /a: origin_ca: ",
		www + "    paths:\n      /a/:\n        auth:\n          users:\n            bob: secret":                           `9: site www: paths: /a: auth: user "bob"`,
		www + "    paths:\n      /a: {public: true}\n      b: {public: true}":                                              "7: site www: paths: ",
		www + "    responses:\n      /a:\n        status: 304":                                                             "7: site www: responses: /a: status 304",
		www + "ignore: [{name: www}]":          "3: site www: the record of www.example.com matches an ignore pattern",
		"sites:\n  www.example.org: 192.0.2.1": "3: site www.example.org: www.example.org is outside the zone",
		"sites:\n  www: unix:app.sock":         "3: site www: origins: origin 1: write a Unix socket with its absolute path",
	} {
		if _, got := readFile(text); !strings.Contains(got, want) {
			t.Errorf("%s\ngot  %swant %s", text, got, want)
		}
	}
}

func TestExportWritesASiteOnlyIfNothingIsLost(t *testing.T) {
	const full = `sites:
  www:
    origins: [192.0.2.2, "https://app.example.net"]
    redirect_from: ["@", old]
    https_only: true
    cache: true
    body_limit: 1MiB
    timeouts: {read: 2m}
    error_pages: {502: <p>down</p>}
    auth: {forward: "192.0.2.3:9091/verify?x=1", copy_headers: Remote-User, sign_in: "https://id.example.com/?rd={url}"}
    paths:
      /api/: {origins: "localhost:8080", strip: true, buffer: false, auth: {users: {alice: "` + hash + `"}}}
    responses: {/robots.txt: {body: "User-agent: *"}}
`
	for text, asSite := range map[string]bool{
		full: true,
		full + "records: {'@': {MX: [10 mail.example.com]}}\ntls_hosts: {old: {managed: true, challenge: dns-01}}": true,
		wwwRecord + wwwPool + wwwSite:                                               true,
		wwwRecord + wwwPool + wwwSite + "settings: {always_https: true}":            true,
		wwwRecord + wwwPool + wwwTLS + "load_balancers: {www: {pools: [site-www]}}": false,
		wwwPool + wwwSite: false,
		wwwRecord + wwwPool + strings.Replace(wwwSite, "buffer", "error_pages: {502: 502.html}, buffer", 1): false,
		strings.Replace(wwwRecord, "2.1", "2.9", 1) + wwwPool + wwwSite:                                     false,
		wwwRecord + strings.Replace(wwwPool, "origins", "health: {}, origins", 1) + wwwSite:                 false,
		wwwRecord + wwwPool + strings.Replace(wwwSite, "buffer", "sticky: {}, buffer", 1):                   false,
		wwwRecord + wwwPool + strings.Replace(wwwSite, "buffer", "redirect_from: [example.com], buffer", 1): false,
	} {
		z := mustRead(t, text)
		document, err := z.Export(nil)
		if err != nil {
			t.Fatal(err)
		}
		if released, _ := z.Document(nil); strings.Contains(string(document), `"sites"`) != asSite || !asSite && string(released) != string(document) {
			t.Errorf("%s\nwas exported as %s", text, document)
		}
		var r Reader
		r.AddJSON("export", document)
		if again, problems := r.Zones(); problems != nil || Compare(z, again[0]) != nil {
			t.Errorf("%s\nwas changed by the export %s: %v", text, document, problems)
		}
	}
}

func TestCompareNamesSiteOptions(t *testing.T) {
	const www = "sites:\n  www:\n    origins: 192.0.2.1\n"
	protected := www + "    paths: {/admin: {auth: {users: {alice: '" + hash + "'}}}}\n"
	for _, c := range []struct{ have, want, edits string }{
		{protected, www + "    https_only: true", `https only off → on|/admin authentication password of "alice" → none`},
		{protected, strings.Replace(protected, "abc", "cba", 1), `/admin another password for user "alice"`},
		{wwwSite, "load_balancers: {www: {pools: [b], sticky: {}, buffer: true}}", "pools site-www → b|sticky sessions added|cache off → on"},
	} {
		diff := Compare(mustRead(t, c.have), mustRead(t, c.want))
		var texts []string
		for _, e := range diff.Edits {
			texts = append(texts, e.Text)
		}
		if got := strings.Join(texts, "|"); got != c.edits || diff.NeedsPrune {
			t.Errorf("got %s (prune: %t), want %s", got, diff.NeedsPrune, c.edits)
		}
	}
}

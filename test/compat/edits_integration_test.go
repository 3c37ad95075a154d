//go:build integration

package compat

import (
	"crypto/x509"
	"reflect"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/testing/testcert"
)

// siteEditor returns the current CLI with a current control plane.
func siteEditor(t *testing.T) gdn {
	g := newGDN(t, current(t)).at(freeAddr(t))
	g = g.with(g.bootstrap(sqliteURL)...)
	g.serve(sqliteURL)
	return g
}

func (g gdn) siteConfig(host string) object {
	return decode[struct{ Config object }](g.t, g.run("site show --json "+host)).Config
}

func (g gdn) expectSite(host string, want object) {
	g.t.Helper()
	if got := g.siteConfig(host); !reflect.DeepEqual(got, want) {
		g.t.Errorf("site %s:\n got %v\nwant %v", host, got, want)
	}
}

func TestIntegrationReleasedCLIKeepsUnknownOptions(t *testing.T) {
	each(t, liveSince(thirdRelease), func(t *testing.T, r release) {
		g := siteEditor(t)
		released := g.using(r.binary(t))
		const origin = "--origin 127.0.0.1:1 "
		const user = "--htpasswd users "
		writeFile(t, g.dir, "users", "ann:$2a$04$abcdefghijklmnopqrstuuJ1oVzlAvKXFZ0r1QvXqkqJ6s9sQ9F2e\n")
		for host, options := range map[string]string{
			"headers.example.com":  origin + "--request-header X-Tier:edge",
			"prefixes.example.com": origin + "--path /api --cors * --origin-timeout 5m --path /docs --files /srv/docs --strip",
			"nested.example.com":   origin + user + "--keep-authorization --path /admin " + user + "--keep-authorization",
			"files.example.com":    "--files /srv/www --fallback /index.html --clean-urls",
			"redirect.example.com": "--redirect https://example.net",
		} {
			g.run("site add --no-tls " + host + " " + options)
			want := g.siteConfig(host)
			want["body_limit"] = "5MiB"
			released.run("site set " + host + " --body-limit 5MiB")
			g.expectSite(host, want)
		}

		writeFile(t, g.dir, "pool", "{origins: [{name: a, address: '127.0.0.1:1', scheme: https}], timeouts: {retry: 5s}}")
		g.run("pool set example.com web pool")
		writeCertificate(t, g.dir)
		released.run("pool tls example.com web --ca cert.pem")
		pool := decode[any](t, g.run("pool show example.com web --json"))
		check(t, contains("pool", pool, object{"timeouts": object{"retry": "5s"}}))
	})
}

func TestIntegrationCLIsClearTheOptionsThatTheyKnow(t *testing.T) {
	t.Parallel()
	g := siteEditor(t)
	for host, cli := range map[string]gdn{"current.example.com": g, "released.example.com": g.using(fourthRelease.binary(t))} {
		g.run("site add " + host + " --no-tls --origin 127.0.0.1:1 --request-header X-Tier:edge --cors *")
		want := g.siteConfig(host)

		cli.run("site set " + host + " --unset cors --body-limit 5MiB")
		delete(want, "cors")
		want["body_limit"] = "5MiB"
		g.expectSite(host, want)

		// These requests have no field that the third release lacks.
		cli.run("site set " + host + " --unset request-header")
		delete(want, "request_headers")
		g.expectSite(host, want)

		cli.run("site set " + host + " --files /srv/www")
		cli.run("site set " + host + " --origin 127.0.0.1:1")
		g.expectSite(host, want)
	}
}

func writeCertificate(t testing.TB, dir string) { writeCertificateFor(t, dir, 200) }

func writeCertificateFor(t testing.TB, dir string, years int) {
	pair := testcert.New(&x509.Certificate{
		DNSNames:  []string{"www.example.com"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Now().AddDate(years, 0, 0),
	}, nil)
	writeFile(t, dir, "cert.pem", string(pair.CertPEM))
	writeFile(t, dir, "key.pem", string(pair.KeyPEM))
}

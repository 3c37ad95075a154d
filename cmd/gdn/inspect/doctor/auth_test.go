package doctor_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestNamesSitesWithIndirectAuthentication(t *testing.T) {
	withSite(t, func(s *site) {
		s.gdn("site set " + www + " --path /admin --forward-auth " + s.origin + "/verify")
		s.publish()
		if report := format(s.doctor(www)); strings.Contains(report, "protected path") {
			s.t.Errorf("a site without a rewrite is named:\n%s", report)
		}
		s.rules("transform_request", `{expression: 'http.path == "/old"', action: rewrite, parameters: {path: /admin}}`)
		s.want(s.doctor("example.com"), "auth", doctor.OK, "a rewrite may lead to a protected path of "+www)
		s.gdn("site set " + www + " --path /admin --files /srv/www --fallback /admin/index.html")
		s.want(s.doctor(www), "auth", doctor.OK, "a rewrite or the fallback")
		s.gdn("site set " + www + " --path /admin/pub --public")
		s.want(s.doctor(www), "auth", doctor.OK, "anyone can read", "from the public /admin/pub into /admin")
	})
}

func TestShowsThePreviousRelease(t *testing.T) {
	root := t.TempDir()
	withSite(t, func(s *site) {
		for _, release := range []string{"/1", "/2"} {
			s.Must(nil, os.Mkdir(root+release, 0o700))
			s.gdn("site set " + www + " --path /docs --files " + root + release)
			s.publish()
			s.wait(5 * time.Second)
		}
		s.want(s.doctor(www), "release", doctor.OK, www+"/docs", root+"/1", "gdn purge example.com --prefix "+www+"/")
	}, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.AllowedFiles = []string{root} }))
}

func TestSaysWhatAStrangerGets(t *testing.T) {
	withSite(t, func(s *site) {
		service := s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/verify" {
				w.WriteHeader(http.StatusUnauthorized)
			}
		})
		s.gdn("site set " + www + " --path /a --forward-auth " + service + "/verify --path /b --forward-auth " + service)
		s.want(s.doctor(www), "auth", doctor.Skipped, www+"/a", "not live yet")

		s.write("pool.yaml", "origins: [{name: a, address: '"+service+"'}]")
		s.gdn("pool set example.com sso pool.yaml")
		const asks = "action: forward_auth, parameters: {pool: sso, path: /verify}}"
		s.rules("custom", `{expression: 'http.path.startsWith("/c/")', `+asks, `{expression: 'http.method == "PUT"', `+asks)
		for _, name := range []string{www, "example.com", "https://" + www + "/b"} {
			report := s.doctor(name)
			s.want(report, "auth", doctor.OK, www+"/a: a stranger gets 401")
			s.want(report, "auth", doctor.Warning, www+"/b: a stranger is admitted", "has no path")
			s.want(report, "auth", doctor.OK, "custom rule 1: a stranger gets 401")
		}
		s.want(s.doctor("example.com"), "auth", doctor.Skipped, "custom rule 2 was not tested")
	})
}

func TestSiteThatAwaitsItsCertificate(t *testing.T) {
	withSite(t, func(s *site) {
		returns := func(status int) string {
			return "http://" + s.Serve(":0", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		}
		s.write("users", "alice:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC\n")
		origin, password := "--origin "+s.origin, " --htpasswd "+filepath.Join(s.dir, "users")
		sso := func(status int) string { return " --forward-auth " + returns(status) + "/verify" }
		cases := []struct {
			name, options string
			step          string
			want          doctor.Status
			text          string
		}{
			{"password", origin + password, "origin", doctor.Skipped, "sign-in is required"},
			{"sso", origin + sso(401), "origin", doctor.Skipped, "sign-in is required"},
			{"portal", origin + sso(401) + " --sign-in https://id.example.net/", "origin", doctor.Skipped, "sign-in is required"},
			{"broken-origin", "--origin " + returns(503) + sso(200), "origin", doctor.Failed, "returned 503"},
			{"broken-sso", origin + sso(503), "origin", doctor.Failed, "returned 503"},
			{"paused", origin + password + " --maintenance", "origin", doctor.Warning, "in maintenance"},
			{"blocked", origin, "rules", doctor.Failed, "block"},
		}
		for _, c := range cases {
			s.gdn("site add " + c.name + ".example.com " + c.options)
		}
		s.rules("custom", `{expression: 'http.host == "blocked.example.com"', action: block}`)
		s.publish()
		for _, c := range cases {
			report := s.doctor(c.name + ".example.com")
			s.want(report, "certificate", doctor.Warning, "GUARDYN_ACME_EMAIL")
			s.want(report, c.step, c.want, c.text)
		}
	})
}

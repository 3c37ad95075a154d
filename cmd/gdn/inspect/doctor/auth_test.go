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

func TestSignInThatAwaitsACertificateIsNoFaultOfTheOrigin(t *testing.T) {
	withSite(t, func(s *site) {
		service := s.Serve(":0", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
		s.write("users", "alice:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC\n")
		for host, auth := range map[string]string{
			"password.example.com": "--htpasswd " + filepath.Join(s.dir, "users"),
			"sso.example.com":      "--forward-auth " + service + "/verify",
		} {
			s.gdn("site add " + host + " --origin " + s.origin + " " + auth)
			s.publish()
			report := s.doctor(host)
			s.want(report, "certificate", doctor.Warning, "GUARDYN_ACME_EMAIL")
			s.want(report, "origin", doctor.Skipped, "503", "sign-in is required")
		}

		s.respond(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
		s.gdn("site set password.example.com --path /open --public")
		s.publish()
		s.want(s.doctor("http://password.example.com/open"), "origin", doctor.Failed, "/open returned 503")
	})
}

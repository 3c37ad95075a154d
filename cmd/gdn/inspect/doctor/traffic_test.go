package doctor_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

const appShell = `<!doctype html><title>The shop for all that you need</title><script src="/app.js"></script><div id="app"></div>`

// crowd sends a request from each of some clients, and waits for the node's reports.
func (s *site) crowd(clients int, method string, paths ...string) {
	s.t.Helper()
	for i := range clients {
		visitor := http.Client{Transport: network.Transport(s.Net.Host(fmt.Sprintf("127.9.%d.1", i)))}
		for _, path := range paths {
			req, err := http.NewRequest(method, "http://"+www+path, nil)
			s.Must(req, err)
			req.URL.Host, req.Close = s.Nodes[0].HTTPAddr(), true
			resp, err := visitor.Do(req)
			s.Must(resp, err)
			resp.Body.Close()
		}
	}
	s.wait(15 * time.Second)
}

// withFiles runs test against a site that serves a directory. files alternates names and contents.
func withFiles(t *testing.T, test func(s *site, dir string), files ...string) {
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		name := filepath.Join(dir, files[i])
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	withSite(t, func(s *site) {
		s.set("--files " + dir)
		test(s, dir)
	}, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.AllowedFiles = []string{dir} }))
}

// repairs requires that the commands of a step leave nothing to report.
func (s *site) repairs(step doctor.Step) {
	s.t.Helper()
	s.paste(step)
	s.wait(5 * time.Second)
	s.wantNoFinding()
}

// wantNoFinding ignores the warnings that nodes give after a change, which last until visitors succeed.
func (s *site) wantNoFinding() {
	s.t.Helper()
	r := s.doctor(www)
	r.Steps = slices.DeleteFunc(r.Steps, func(step doctor.Step) bool { return step.Name == "problems" && step.Status == doctor.Warning })
	if r.Verdict() != doctor.Passed {
		s.t.Fatalf("the report has a finding:\n%s", format(r))
	}
}

func TestRoutesOfAnApplicationWithoutAFallbackAreNamed(t *testing.T) {
	withFiles(t, func(s *site, _ string) {
		s.wantNoFinding()
		s.crowd(1, "GET", "/orders/7", "/cart", "/favicon.ico", "/.env")
		step := s.want(s.doctor(www), "requests", doctor.Warning, "GET /orders/7 returned 404", "GET /cart", "--fallback /index.html")
		if step.Optional {
			t.Error("the failing routes leave the run confirmed")
		}
		s.repairs(step)
	}, "index.html", appShell, "app.js", "start()")
}

func TestScannersAreNoFindingButMissingExtensionsAre(t *testing.T) {
	withFiles(t, func(s *site, _ string) {
		s.crowd(1, "GET", "/admin", "/login")
		s.crowd(4, "GET", "/wp-login.php", "/.git/config")
		s.wantNoFinding()
		s.crowd(4, "GET", "/about")
		s.repairs(s.want(s.doctor(www), "requests", doctor.Warning, "GET /about returned 404 4 times", "--clean-urls"))
	}, "index.html", "<p>Notes on the birds of the coast.", "about.html", "<p>About")
}

func TestMissingIndexFileIsNamed(t *testing.T) {
	withFiles(t, func(s *site, dir string) {
		step := s.want(s.doctor(www), "origin", doctor.Warning, "has no file "+dir+"/index.html", "--files DIRECTORY")
		if strings.Contains(step.Fix, "host_header") {
			t.Errorf("a site without an origin gets the fix %q", step.Fix)
		}
	}, "browser/index.html", appShell)
}

func TestLinkThatIsNotFollowedIsNamed(t *testing.T) {
	withFiles(t, func(s *site, dir string) {
		s.Must(nil, os.Symlink("../shared/uploads", dir+"/uploads"))
		s.want(s.doctor("https://"+www+"/uploads/a.png"), "origin", doctor.Warning, "link "+dir+"/uploads", "--file-links")
		s.want(s.doctor(www), "problems", doctor.Failed, "link "+dir+"/uploads", "--file-links")
		s.Must(nil, os.Remove(dir+"/uploads"))
		s.wait(time.Minute)
		s.want(s.doctor(www), "problems", doctor.OK)
	}, "index.html", "<p>Notes on the birds of the coast.")
}

func TestScriptThatDoesNotLoadFailsTheRun(t *testing.T) {
	withFiles(t, func(s *site, _ string) {
		s.want(s.doctor(www), "checks", doctor.Failed, "/app.js", "404", "base path")
		s.want(s.doctor("https://"+www+"/shop.html"), "checks", doctor.Failed, "/shop.js")
	}, "index.html", appShell, "shop.html", `<script src="shop.js"></script>`)
}

func TestSignInThatARuleBlocksForEveryoneIsNamed(t *testing.T) {
	withSite(t, func(s *site) {
		s.rules("custom", `{expression: 'http.path == "/xmlrpc.php" || http.method == "POST"', action: block}`)
		s.crowd(4, "POST", "/xmlrpc.php", "/")
		s.wantNoFinding()
		s.crowd(4, "POST", "/login")
		fix := s.want(s.doctor(www), "requests", doctor.Warning, "POST /login returned 403 4 times", "rule 1 of custom")
		acceptEffect(s, &fix)
		s.repairs(fix)
	})
}

func TestSignInThatTheOriginRefusesForEveryoneIsNamed(t *testing.T) {
	withSite(t, func(s *site) {
		s.respond(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				http.Error(w, "CSRF verification failed", http.StatusForbidden)
			}
		})
		s.crowd(8, "POST", "/")
		s.wantNoFinding()
		s.crowd(8, "GET", "/login")
		s.crowd(8, "POST", "/login")
		s.want(s.doctor(www), "requests", doctor.Warning, "all 8 POST requests for /login", "403", "https://"+www+" as its base URL")
		s.wantVerdict(doctor.NotConfirmed)

		s.repairOrigin()
		s.crowd(1, "POST", "/login")
		s.wantNoFinding()
	})
}

func TestPageThatFailsForVisitorsIsRequestedAgain(t *testing.T) {
	withSite(t, func(s *site) {
		s.respond(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/post/") {
				http.Error(w, "no such table", http.StatusInternalServerError)
			}
		})
		for i := range 7 {
			s.crowd(3, "GET", "/", fmt.Sprint("/post/", i))
		}
		step := s.want(s.doctor(www), "requests", doctor.Failed, "GET /post/6 returned 500 3 times", "no such table")
		if strings.Contains(step.Observed, "/post/0") {
			t.Errorf("more than five requests were repeated: %s", step.Observed)
		}
		s.repairOrigin()
		s.repairs(doctor.Step{})
	})
}

func TestPrefixIsCheckedWithAURLThatVisitorsRequest(t *testing.T) {
	withSite(t, func(s *site) {
		routes := http.NewServeMux()
		var calls atomic.Int32
		routes.HandleFunc("/api/users", func(w http.ResponseWriter, _ *http.Request) {
			calls.Add(1)
			_, _ = io.WriteString(w, "[]")
		})
		s.set("--path /api --origin http://" + s.Serve(":0", routes.ServeHTTP))

		// Nodes do not learn a URL that only one client uses.
		s.crowd(1, "GET", "/api/users")
		if step := s.want(s.doctor(www), "origin", doctor.Skipped, "have succeeded", "gdn doctor URL"); step.Commands != nil {
			t.Errorf("a working prefix gets the commands %q", step.Commands)
		}
		s.crowd(8, "GET", "/api/users")
		calls.Store(0)
		report := s.doctor(www)
		if n := calls.Load(); n != 0 {
			t.Errorf("doctor requested a learned URL %d times", n)
		}
		s.want(report, "origin", doctor.Skipped, "/api/users (its last client got 200)")
		s.wantNoFinding()

		s.set("--path /api --strip")
		s.crowd(8, "GET", "/api/users")
		s.paste(s.want(s.doctor(www), "origin", doctor.Warning, "/api/ returned 404", "--unset strip"))
		s.wait(5 * time.Second)
		s.crowd(8, "GET", "/api/users")
		s.want(s.doctor(www), "origin", doctor.Skipped, "/api/users (its last client got 200)")
		s.wantNoFinding()

		s.gdn("check add example.com users https://" + www + "/api/users")
		s.publish()
		s.want(s.doctor(www), "origin", doctor.OK, "/api/users returned 200")
	})
}

func TestURLIsCheckedInsteadOfTheFrontPage(t *testing.T) {
	withSite(t, func(s *site) {
		s.respond(func(w http.ResponseWriter, r *http.Request) {
			if r.RequestURI != "/post/a%2Fb?page=2" {
				http.NotFound(w, r)
			}
		})
		for _, target := range []string{"https://" + www + ":8443/post/a%2Fb?page=2#top", "WWW.example.com/post/a%2Fb?page=2"} {
			r := s.wantOutline(target, healthy)
			s.want(r, "origin", doctor.OK, "/post/a%2Fb?page=2 returned 200")
		}
		s.want(s.doctor("http://"+www+"/post/3"), "origin", doctor.Warning, "/post/3 returned 404", "no such page")
	})
}

func TestFailingDeclaredCheckFailsTheRun(t *testing.T) {
	withSite(t, func(s *site) {
		s.gdn("check add example.com home https://" + www + "/ 200 hello")
		s.publish()
		s.wantOutline(www, healthy)
		s.respond(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "It works!") })
		s.wait(time.Minute)
		s.want(s.doctor("example.com"), "checks", doctor.Failed, "check home fails", "hello", "gdn check add example.com home")
	})
}

// withoutRoute makes the requests for a route fail.
type withoutRoute struct {
	http.RoundTripper
	suffix string
}

func (w withoutRoute) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, w.suffix) {
		r = r.Clone(r.Context())
		r.URL.Path += "-unknown"
	}
	return w.RoundTripper.RoundTrip(r)
}

func TestFailedCheckRunLeavesOnlyDeclaredChecksInDoubt(t *testing.T) {
	withSite(t, func(s *site) {
		api, err := client.New(s.URL, s.token, &http.Client{Transport: withoutRoute{s.HTTP.Transport, "/check-run"}})
		s.Must(api, err)
		checker := doctor.Checker{API: api, Network: s.Local, Local: true}
		for _, declared := range []bool{false, true} {
			if declared {
				s.gdn("check add example.com home https://" + www + "/")
				s.publish()
			}
			r, err := checker.Name(s.t.Context(), zone.MustName(www))
			s.Must(r, err)
			if step := s.want(*r, "checks", doctor.Skipped, "nothing at this path"); step.Optional == declared {
				t.Errorf("with a declared check: %t, optional: %t", declared, step.Optional)
			}
		}
	})
}

func TestOriginThatLacksAURLIsNamed(t *testing.T) {
	withSite(t, func(s *site) {
		s.respond(func(http.ResponseWriter, *http.Request) {})
		stale := s.Serve(":0", http.NotFound)
		s.set("--origin " + s.origin + " --origin http://" + stale)
		s.want(s.doctor("http://"+www+"/booking/42"), "checks", doctor.Warning, stale, "returns 404", "gdn history --zone example.com")
	})
}

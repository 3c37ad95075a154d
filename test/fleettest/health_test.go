package fleettest_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// matches checks a command's output against patterns. One that starts with ! must not match.
func (f fleet) matches(command string, patterns ...string) {
	f.t.Helper()
	out, errs := f.gdn(exitGood, strings.Fields(command)...)
	for _, p := range patterns {
		pattern, absent := strings.CutPrefix(p, "!")
		if regexp.MustCompile(pattern).MatchString(out+errs) == absent {
			f.t.Errorf("gdn %s: want %s in:\n%s%s", command, p, out, errs)
		}
	}
}

func TestListsShowHealthApartFromPublication(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, ctx := startFleet(t, 1), t.Context()
		workspace, err := f.API.CreateWorkspace(ctx, client.NewWorkspace{Name: "Shop", Plan: "standard"})
		f.Must(workspace, err)
		f.succeeds("origin-grant add 127.0.0.0/8 Shop Acme")
		f.Must(f.API.CreateUser(ctx, client.NewUser{Email: "editor@shop.example"}))
		f.Must(nil, f.API.SetMembership(ctx, "editor@shop.example", client.Membership{Workspace: workspace.ID, Role: "editor"}))
		token, err := f.API.CreateToken(ctx, client.NewToken{Name: "shop", User: "editor@shop.example", Workspace: workspace.ID})
		f.Must(token, err)
		shop := f
		shop.token = token.Secret

		origin := f.Serve(":0", func(http.ResponseWriter, *http.Request) {})
		f.matches("site add www.example.com --no-tls --origin " + origin)
		for host, address := range map[string]string{"www": origin, "idle": origin, "api": rig.Refused} {
			shop.matches("site add " + host + ".shop.example --zone shop.example --no-tls --origin " + address)
		}
		f.matches("zone approve shop.example")
		f.Publish()
		f.visit("http://www.example.com/", http.StatusOK, f.Nodes...)
		f.visit("http://www.shop.example/", http.StatusOK, f.Nodes...)
		f.visit("http://idle.shop.example"+reachcheck.Path, http.StatusOK, f.Nodes...) // says nothing about the origin
		f.visit("http://api.shop.example/", http.StatusBadGateway, f.Nodes...)
		time.Sleep(20 * time.Second)
		shop.matches("site set www.shop.example --body-limit 1MiB")
		shop.matches("zone create new.example")

		shop.matches("site list", "api.* live +failing", "idle.* live +unknown", "www.* pending +serving", "!example.com",
			"2 live, 1 pending; health: 1 failing, 1 serving, 1 unknown")
		shop.matches("site list --zone shop.example --health serving --json", `"state": "pending"`, "!api.shop")
		shop.matches("zone list --health failing", "shop.example .* pending +failing +not checked", "!new.example", "1 failing, 1 unknown")
		shop.matches("zone show shop.example", "health +failing: .*shop.example: origin: .*connection refused", "delegation +not checked: ")
		shop.matches("status", "(?s)^! .*api.shop.example: origin.*\nworkspace", "pending +shop.example +health: failing", "!example.com")
		shop.rejects([]string{"site", "list", "--health", "good"}, "failing, serving or unknown")
		f.matches("status", `(?m)^platform +1 zone failing, 1 waiting, 1 unverified\n  failing +shop.example \(Shop\)`, "unverified +new.example",
			"live +example.com +health: serving")
		f.matches("status --json", `"platform"`, `"workspace": "Acme"`)

		time.Sleep(10 * time.Minute)
		f.matches("zone list", "example.com .* live +unknown")
	})
}

// The zone has more broken sites than it lists warnings.
func TestSiteFailsOnlyForItsOwnWarnings(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		broken := []string{"a", "b", "c", "d"}
		visit := func(name, method, path string) {
			for range 3 {
				f.crowd(5, method, "http://"+name+".example.com"+path)
			}
		}
		origin := f.Origin("page")
		for _, name := range append(broken, "wiki") {
			f.gdn(exitGood, "site", "add", name+".example.com", "--origin", origin, "--no-tls", "--now")
			visit(name, "GET", "/")
			visit(name, "POST", "/save")
		}

		protect := strings.Fields("site set wiki.example.com --now" + passwordFlag(t))
		_, hint := f.gdn(exitError, protect...)
		f.gdn(exitGood, append(protect, acceptFlag.FindString(hint))...)
		visit("wiki", "GET", "/")
		f.wantNoFailure()

		rejectsWrites := f.uploadLimit()
		for _, name := range broken {
			f.gdn(exitGood, "site", "set", name+".example.com", "--origin", rejectsWrites)
		}
		f.gdn(exitGood, "apply", "--accept-disruption", "--wait")
		for _, name := range broken {
			visit(name, "POST", "/save")
		}
		visit("wiki", "GET", "/")
		elapse(reportTime)
		if listed := f.failures(f.API); len(listed) >= len(broken) {
			t.Fatalf("every broken site has a warning: %q", listed)
		}
		f.matches("site list", "!wiki.* live +failing", "health: 4 failing")
	})
}

// One change adds a password to the wiki, and moves the app to an origin that returns HTML instead
// of JSON. The author accepts every predicted effect. Nodes test the new origin with GET but never
// with POST, so an API that uses POST breaks without a prediction.
func TestConsentCoversUnusableResponsesOnlyOnItsOwnSite(t *testing.T) {
	finding := evidence.FindingID("example.com", "app.example.com", evidence.UnaskedPage, "POST /api")
	for name, c := range map[string]struct {
		method, flags string
		warns         bool
	}{
		"only the password":    {method: "POST", warns: true},
		"a prediction":         {method: "GET"},
		"a finding of a trial": {method: "POST", flags: "--accept=" + finding},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1)
				withAPI := func(contentType, body string) string {
					return f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
						if r.URL.Path == "/api" && r.Method == c.method {
							w.Header().Set("Content-Type", contentType)
							fmt.Fprint(w, body)
						}
					})
				}
				visit := func() {
					for range 3 {
						f.crowd(5, "GET", "http://wiki.example.com/")
						f.crowd(5, c.method, "http://app.example.com/api")
					}
				}
				f.gdn(exitGood, "site", "add", "wiki.example.com", "--origin", f.Origin("page"), "--no-tls", "--now")
				f.gdn(exitGood, "site", "add", "app.example.com", "--origin", withAPI("application/json", "{}"), "--no-tls", "--now")
				visit()

				f.gdn(exitGood, strings.Fields("site set wiki.example.com"+passwordFlag(t))...)
				f.gdn(exitGood, "site", "set", "app.example.com", "--origin", withAPI("text/html", "<html></html>"))
				f.acceptAll(strings.Fields("--bake 0 " + c.flags)...)
				visit()

				if !c.warns {
					f.wantNoFailure()
					return
				}
				f.wantFailure("app.example.com", "POST /api")
				f.matches("site list", "app.* live +failing", "health: 1 failing")
			})
		})
	}
}

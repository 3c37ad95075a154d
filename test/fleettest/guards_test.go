package fleettest_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// authService returns the URL of a service that refuses everyone at /verify, and has two ordinary pages.
func (f fleet) authService() string {
	return "http://" + f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/", "/health":
		case "/verify":
			w.WriteHeader(http.StatusUnauthorized)
		case "/hang":
			<-r.Context().Done()
		default:
			http.NotFound(w, r)
		}
	})
}

func TestASafeChangeSaysWhatAStrangerGets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var reached atomic.Int64
		f := startShop(t, 2, func(f fleet) string {
			return "--origin http://" + f.Serve(":0", func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/" {
					reached.Add(1)
				}
			})
		})
		forward := " --forward-auth " + f.authService()
		for _, c := range []struct{ options, want string }{
			{"/a" + passwordFlag(t), "shop.example.com/a: a stranger gets 401"},
			{"/b" + forward + "/verify", "(?s)/b added authentication service.*/b: a stranger gets 401"},
			{"/b --sign-in https://id.example.net/", "/b: a stranger gets 302"},
		} {
			f.matches(setShop+"--now --path "+c.options, c.want, "is live")
		}
		for _, c := range []struct{ options, want string }{
			{"/c" + forward, "warning: .*/c: a stranger is admitted; .* has no path"},
			{"/d" + forward + "/health", "warning: .*/d: a stranger is admitted; .* policy covers shop.example.com/d"},
			{"/e" + forward + "/verfy", "warning: .*/e: a stranger gets 404 instead"},
			{"/f" + forward + "/hang", "/f was not tested .*did not respond in time.* gdn doctor shop.example.com"},
			{"/g --forward-auth http://127.0.2.1/verify", "warning: .*/g: every visitor gets 508"},
		} {
			f.matchesWithConsent(setShop+"--now --path "+c.options, c.want, "is live")
		}
		f.matches(setShop+"--origin-timeout 90s --now", "!stranger", "!not tested")
		f.matches("check list example.com", `passed +2/2 +auth .*shop.example.com/a\b`, `failed +2/2 +auth .*shop.example.com/c\b`)
		if n := reached.Load(); n != 0 {
			t.Errorf("the application got %d requests for protected paths", n)
		}
	})
}

func TestAGuardThatNoNodeTestsIsNamed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		origin, password := " --no-tls --origin "+f.Origin("page"), passwordFlag(t)
		forward := " --forward-auth " + f.authService() + "/verify"
		f.matchesWithConsent("site add shop.example.com --now"+origin+" --path /a"+password+" --path /z --forward-auth "+f.authService(),
			"/a, shop.example.com/z was not tested .*first version.*/z has no path.* gdn doctor shop.example.com", "!stranger gets")
		f.matches("site add *.example.org --now"+origin+forward, `\*.example.org/: a stranger gets 401`, "!not tested")
		f.matchesWithConsent("site add www.example.net --now"+origin+" --path /a --forward-auth "+closedOrigin+"/verify",
			"/a: every visitor gets 502, because the authentication service failed", "!the site's origin")

		f.force("settings set example.com no_compare=on")
		f.succeeds(setShop + "--path /b" + forward + " --path /c" + password)
		f.Disconnect("edge-1")
		f.matches("plan --impact", "/b was not tested .no_compare is on", "/c: a stranger gets 401")
		f.Disconnect("edge-2")
		f.matches("plan --impact", "/b, shop.example.com/c was not tested .no node has replayed", "!stranger gets")

		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		f.strangerGets("http://shop.example.com/a", http.StatusUnauthorized)
		f.strangerGets("http://www.example.org/", http.StatusUnauthorized)
	})
}

func TestAServiceBehindTheNodesIsRefusedWithItsAddress(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		service := f.authService()
		f.force("site add auth.example.com --no-tls --origin " + service)
		const protect = setShop + "--now --path /a "
		fix := "--forward-auth " + service + "/verify"
		f.isRefused(protect+"--forward-auth https://auth.example.com/verify", fix)
		f.matches(protect+fix, "/a: a stranger gets 401")
	})
}

// startWithFiles returns a fleet that may serve a directory with a page and a private file.
func startWithFiles(t *testing.T) (_ fleet, dir string) {
	dir = t.TempDir()
	f := startFleet(t, 2, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.AllowedFiles = []string{dir} }))
	f.Must(nil, os.Mkdir(filepath.Join(dir, "data"), 0o700))
	for _, name := range []string{"handbook.html", "data/private.txt"} {
		f.Must(nil, os.WriteFile(filepath.Join(dir, name), []byte("text"), 0o600))
	}
	return f, dir
}

func TestFilesAreTestedHoweverTheirSiteWasBuilt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, dir := startWithFiles(t)
		origin := " --origin " + f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/data/") {
				w.WriteHeader(http.StatusForbidden)
			}
		})
		wanted := origin + " --files " + dir + " --fallback origin"
		f.matches("site add first.example.com --no-tls --now"+wanted, "not tested for exposure .*first version")
		f.force(
			"site add same.example.com --no-tls"+origin,
			"site add moved.example.com --no-tls --origin "+f.Origin(""),
			"site add static.example.com --no-tls --files "+dir,
		)
		for _, command := range []string{"set same.example.com", "set moved.example.com", "set static.example.com", "add new.example.com --no-tls"} {
			f.isRefused("site "+command+" --now"+wanted, "403 → served to anyone", "/data/private.txt")
		}
		f.matches("site add new.example.com --no-tls --now"+wanted+" --path /data"+passwordFlag(t), "is live", "!not tested")
		for host, repair := range map[string]string{
			"a.example.net":  "--path /data" + origin,
			"b.example.info": "--unset files --path /assets --files " + dir + " --fallback origin",
			"c.example.biz":  "--unset files",
		} {
			f.succeeds("site add " + host + " --no-tls" + wanted)
			f.isRefused("apply --safe", "403 → served to anyone")
			f.succeeds("site set " + host + " " + repair)
			f.matches("apply --safe", "is live", "!not tested")
		}
		f.succeeds("site add www.example.org --no-tls" + wanted)
		f.isRefused("apply --safe", "403 → served to anyone")
		f.Must(nil, os.RemoveAll(filepath.Join(dir, "data")))
		f.matches("apply --safe", "is live", "!not tested")
	})
}

func TestTurningOffCleanURLsOpensAProtectedPage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, dir := startWithFiles(t)
		f.force("site add shop.example.com --no-tls --clean-urls --files " + dir + " --path /handbook" + passwordFlag(t))
		f.strangerGets("http://shop.example.com/handbook.html", http.StatusUnauthorized)
		f.isRefused(setShop+"--unset clean-urls --now", "served to anyone", "/handbook.html")
	})
}

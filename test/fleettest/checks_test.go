package fleettest_test

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

var applySafely = []string{"apply", "--safe"}

// restartNodes loses everything that the nodes hold only in memory.
func (f fleet) restartNodes() {
	for _, n := range f.Nodes {
		n.Stop()
		n.Start()
	}
	elapse(5 * time.Second)
}

// acceptAll publishes the saved edits with the consent that the plan asks for, and returns the number of flags.
func (f fleet) acceptAll(options ...string) int {
	f.t.Helper()
	apply := append([]string{"apply", "--safe"}, options...)
	_, hint := f.gdn(exitError, apply...)
	flags := acceptFlag.FindAllString(hint, -1)
	f.gdn(exitGood, append(apply, flags...)...)
	return len(flags)
}

// stored returns the content of all files in a node's state directory.
func stored(t *testing.T, n *rig.Node) string {
	var all strings.Builder
	err := filepath.WalkDir(n.StateDir(), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		all.Write(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

func TestDeclaredChecksRunBeforeEveryChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", f.Origin("page"), "--no-tls")
		f.gdn(exitGood, "record", "add", rig.Zone, "@", "MX", "10 mail.example.net.")
		f.gdn(exitGood, "settings", "set", rig.Zone, "checks.mail=example.com MX 10 mail.example.net.", "checks.cart=http://www.example.com/cart")
		f.gdn(exitGood, "apply", "--wait")

		f.gdn(exitGood, "record", "set", rig.Zone, "@", "MX", "10 mial.example.net.")
		f.rejects(applySafely, "check mail", "no MX record of example.com is 10 mail.example.net")
		f.gdn(exitGood, "discard", rig.Zone)
		f.block(`http.path == "/cart"`)
		f.rejects(applySafely, "check cart", "returned 403")
		f.gdn(exitGood, "discard", rig.Zone)

		f.gdn(exitGood, "settings", "set", rig.Zone, "checks.false=later.example.com TXT")
		refusal := f.refusal("apply --safe")
		wantText(t, refusal, "check false", "has no TXT record")
		f.succeeds("apply --accept=" + f.lineAfter(" ID ", refusal)) // it is not offered, but works
		f.awaitProblems(f.API, "check_failed on 2")
		f.prints([]string{"status"}, "health: failing", "check false")

		f.gdn(exitGood, "record", "add", rig.Zone, "other", "TXT", "text")
		f.prints([]string{"plan", "--impact"}, "1 of 2 checks passed", "false fails on the live version too")
		f.within(time.Second, "a record beside a failing check", func() { f.gdn(exitGood, applySafely...) })
		f.gdn(exitGood, "record", "add", rig.Zone, "later", "TXT", "text")
		f.gdn(exitGood, applySafely...)
		f.awaitProblems(f.API)
	})
}

func TestRestrictionOfAQuietSiteIsAskedAndStays(t *testing.T) {
	for name, restrict := range map[string]func(fleet){
		"rule": func(f fleet) { f.block(`!cidr("192.0.2.0/24").contains(ip.src)`) },
		"password": func(f fleet) {
			users := f.saveFile("users", "ann:$2a$10$"+strings.Repeat("a", 53)+"\n")
			f.gdn(exitGood, "site", "set", "www.example.com", "--htpasswd", users)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1)
				f.gdn(exitGood, "site", "add", "www.example.com", "--origin", f.Origin("page"), "--no-tls")
				f.gdn(exitGood, "apply", "--wait")
				restrict(f)
				f.rejects(applySafely, "www.example.com", "GET /")
				if flags := f.acceptAll(); flags != 1 {
					t.Errorf("the restriction needed %d flags", flags)
				}
				elapse(2 * time.Minute)
				if f.lastChange().Undone || f.crowd(1, "GET", homePage) == "page" {
					t.Error("the site is public again")
				}
			})
		})
	}
}

// application is an origin with a public page, and others that it protects unless it is open.
func (f fleet) application(open bool) string {
	return f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/metrics" && !open:
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/private" && !open && r.Header.Get("Authorization") == "":
			w.Header().Set("WWW-Authenticate", "Basic")
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, "the page of ", r.URL.Path)
	})
}

func TestLearnedListOutlastsIdleTimeAndRestarts(t *testing.T) {
	for name, forget := range map[string]func(fleet){
		"idle":    func(fleet) { elapse(16 * time.Minute) },
		"restart": fleet.restartNodes,
		"crash": func(f fleet) {
			elapse(time.Minute)
			f.Nodes[0].Crash()
			f.Nodes[0].Start()
			elapse(5 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1)
				serve := func(open bool) {
					f.putPool(rig.Zone, "default", zone.Pool{Origins: []zone.Origin{{Name: "a", Address: f.application(open)}}})
				}
				f.edit("1", f.application(false))
				f.gdn(exitGood, "record", "add", rig.Zone, "db", "A", "192.0.2.7")
				f.Publish()
				f.crowd(3, "GET", "http://www.example.com/repo/info?service=fetch", "User-Agent", "git/2.43.0")
				f.crowd(3, "GET", "http://www.example.com/metrics")
				f.crowd(3, "GET", "http://www.example.com/private")
				for range 2 {
					f.answers("db.example.com", dns.TypeA, "192.0.2.7")
				}
				forget(f)

				f.block(`http.headers["user-agent"].contains("git")`)
				f.rejects(applySafely, "blocked by custom rule 1", "GET /repo/info")
				f.gdn(exitGood, "discard", rig.Zone)
				f.gdn(exitGood, "record", "rm", rig.Zone, "db", "A")
				f.rejects(applySafely, "db.example.com", "NXDOMAIN")
				f.gdn(exitGood, "discard", rig.Zone)
				serve(true)
				f.rejects(applySafely, "403 → served to anyone", "GET /metrics", "401 → served to anyone", "GET /private", "2 harmful effects")
				serve(false)
				f.gdn(exitGood, applySafely...)
			})
		})
	}
}

func TestStateDirectoryHoldsNothingPrivate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.edit("1", f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Set-Cookie", "id=hush-set-cookie")
			w.Header().Set("ETag", `"hush-etag"`)
			w.Header().Set("Content-Disposition", "attachment; filename=hush-file")
			w.Header().Set("Location", "/next?hush-location")
		}))
		f.Publish()
		for _, method := range []string{"GET", "POST"} {
			f.crowd(5, method, "http://www.example.com/shared?q=hush-query",
				"Cookie", "hush-name=hush-cookie", "Authorization", "Bearer hush-token", "X-Api-Key", "hush-key",
				"X-Forwarded-For", "127.9.200.1", "X-Real-Ip", "127.9.201.1", "X-Note", "hush-note",
				"Referer", "http://www.example.com/hush-page?hush-referer")
			f.crowd(5, method, "http://www.example.com/reset/hushA1b2C3d4E5f6G7h8")
			f.crowd(5, method, "http://www.example.com/cart;jsessionid=hush-parameter")
			for range 5 {
				f.crowd(1, method, "http://www.example.com/shared/hush-personal", "User-Agent", "tool/1 (hush-agent 127.9.0.1)")
			}
		}
		f.Nodes[0].Stop()
		files := stored(t, f.Nodes[0])
		if !strings.Contains(files, `"path":"/shared"`) {
			t.Fatal("the shared URL was not stored")
		}
		for _, private := range []string{"hush", "127.9."} {
			if _, rest, found := strings.Cut(files, private); found {
				t.Errorf("the state directory contains %.60q", private+rest)
			}
		}

		f.Nodes[0].Start()
		f.gdn(exitGood, "settings", "set", rig.Zone, "no_replay=on")
		f.gdn(exitGood, "apply", "--wait")
		elapse(10 * time.Second)
		if strings.Contains(stored(t, f.Nodes[0]), "/shared") {
			t.Error("no_replay has left the list on disk")
		}
	})
}

func TestUnusableListNeverStopsANode(t *testing.T) {
	const file = "learned-checks.jsonl"
	for name, damage := range map[string]func(path string, data []byte) error{
		"cut off and garbled": func(path string, data []byte) error {
			return os.WriteFile(path, fmt.Appendf(nil, "\x00{]\n%s%s", data, data[:len(data)/2]), 0o600)
		},
		"cannot be read or written": func(path string, _ []byte) error {
			if err := os.Remove(path); err != nil {
				return err
			}
			return os.MkdirAll(filepath.Join(path, "obstacle"), 0o700)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startSite(t, 1)
				f.Nodes[0].Stop()
				path := filepath.Join(f.Nodes[0].StateDir(), file)
				data, err := os.ReadFile(path)
				f.Must(nil, err)
				f.Must(nil, damage(path, data))
				f.Nodes[0].Start()
				f.crowd(3, "GET", "http://www.example.com/new")
				elapse(time.Minute)
				f.edit("2", f.Origin("page"))
				f.gdn(exitGood, applySafely...)
				f.serves("2", "page", f.Nodes...)
			})
		})
	}
}

// release writes a build of an application whose entry script loads another, and returns its directory.
func release(t *testing.T, root, hash, base string, omit string) string {
	dir := filepath.Join(root, hash)
	files := map[string]string{
		"index.html":                    fmt.Sprintf(`<title>Shop</title><script type="module" src="%sassets/index-%s.js"></script>`, base, hash),
		"assets/index-" + hash + ".js":  "import('./' + name)",
		"assets/Orders-" + hash + ".js": "export default 1",
		"assets/logo-" + hash + ".svg":  "<svg/>",
	}
	if err := os.MkdirAll(filepath.Join(dir, "assets"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if omit != "" && strings.Contains(name, omit) {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestReleasesAreJudgedByTheirOwnReferences(t *testing.T) {
	root := t.TempDir()
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.AllowedFiles = []string{root} }))
		load := func(hash string, files ...string) {
			f.crowd(5, "GET", homePage)
			for _, file := range files {
				f.crowd(5, "GET", "http://www.example.com/assets/"+strings.Replace(file, ".", "-"+hash+".", 1), "Referer", homePage)
			}
		}
		save := func(hash, base, omit string) {
			f.gdn(exitGood, "site", "set", "www.example.com", "--files", release(t, root, hash, base, omit))
		}
		f.gdn(exitGood, "site", "add", "www.example.com", "--no-tls", "--files", release(t, root, "Ds7jF-d9", "/", ""), "--fallback", "/index.html")
		f.gdn(exitGood, "apply", "--wait")
		load("Ds7jF-d9", "index.js", "Orders.js", "logo.svg")

		save("BxK_42aQ", "/", "")
		f.gdn(exitGood, applySafely...)
		// Open tabs miss the images of the previous release, which is no fault of this one.
		for range 15 {
			load("BxK_42aQ", "index.js", "Orders.js", "logo.svg")
			load("Ds7jF-d9", "Orders.js", "logo.svg")
			elapse(4 * time.Second)
		}
		if !strings.Contains(f.crowd(1, "GET", homePage), "BxK_42aQ") {
			t.Fatal("requests for an image of the previous release undid the change")
		}
		save("C9uYt1Lm", "/", "index-")
		f.rejects(applySafely, "its script /assets/index-C9uYt1Lm.js returns 404", "1 harmful effect")
		save("Dq8ZxW0e", "/shop/", "")
		f.rejects(applySafely, "its script /shop/assets/index-Dq8ZxW0e.js returns 404", "1 harmful effect")

		// No page names the lazy chunk, so only its visitors can show that it is missing.
		save("E5rT6yUi", "/", "Orders-")
		f.gdn(exitGood, applySafely...)
		for range 30 {
			load("E5rT6yUi", "index.js", "Orders.js")
			if elapse(2 * time.Second); !strings.Contains(f.crowd(1, "GET", homePage), "E5rT6yUi") || len(f.failures(f.API)) > 0 {
				return
			}
		}
		t.Error("the missing chunk was neither undone nor reported within a minute")
	})
}

func TestSlowComparisonIsFinishedInTheTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		var busy atomic.Bool
		began := sync.OnceValue(time.Now)
		origin := func(open bool) string {
			return f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
				if busy.Load() {
					// The first responses take a second more, which is too long for the test of closed URLs.
					wait.Sleep(r.Context(), time.Second-time.Since(began()))
					wait.Sleep(r.Context(), 1800*time.Millisecond)
				}
				if r.URL.Path == "/flows" && !open {
					w.WriteHeader(http.StatusUnauthorized)
				}
				fmt.Fprint(w, "the page of ", r.URL.Path)
			})
		}
		f.edit("1", origin(false))
		f.Publish()
		f.crowd(3, "GET", "http://www.example.com/flows")
		busy.Store(true)
		f.edit("1", origin(true))
		out, notes := f.gdn(exitReverted, applySafely...)
		wantText(t, out+notes, "401 → served to anyone", "GET /flows")
		f.gdn(exitGood, append([]string{"apply", "--safe"}, acceptFlag.FindAllString(out+notes, -1)...)...)
	})
}

func TestFailuresWithoutABaselineAreReported(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.edit("1", f.Serve(":0", http.NotFound))
		f.Publish()
		f.block(`http.path.startsWith("/federate")`, `http.path.endsWith(".env")`)
		f.gdn(exitGood, applySafely...)
		for range 5 {
			f.crowd(5, "GET", "http://www.example.com/.env")
			f.crowd(5, "GET", "http://www.example.com/phpmyadmin")
			f.crowd(1, "GET", "http://www.example.com/old-story", "Referer", "http://example.org/")
		}
		f.wantNoFailure()
		for range 5 {
			f.crowd(1, "GET", "http://www.example.com/federate")
		}
		f.wantFailure("GET /federate", "refused with 403 by custom rule 1", "no earlier traffic")
	})
}

func TestChallengesAfterARestartAreNoFailures(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const page = "http://www.example.com/private"
		f := startFleet(t, 1)
		f.edit("1", f.application(false))
		f.Publish()
		signIn := func() {
			f.crowd(5, "PROPFIND", page)
			f.crowd(5, "PROPFIND", page, "Authorization", "Basic YTpi")
		}
		signIn()
		f.restartNodes()
		f.edit("1", f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/private" {
				w.WriteHeader(http.StatusUnauthorized)
			}
			fmt.Fprint(w, "the page of ", r.URL.Path)
		}))
		f.rejects(applySafely, "response loses its Www-Authenticate header", "GET /private")

		f.edit("1", f.application(false))
		f.gdn(exitGood, applySafely...)
		signIn()
		signIn()
		f.wantNoFailure()
	})
}

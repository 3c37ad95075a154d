//go:build integration

package e2e_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// releasePage is the page of a release. The first load stays open during the next release and then loads
// its lazy chunk. The second follows a link, and the third a reload after an undo.
const releasePage = `<!doctype html><script type="module">
const steps = JSON.parse(sessionStorage.steps ?? "[]")
const note = step => { steps.push(step); sessionStorage.steps = JSON.stringify(steps) }
const lazy = () => import("/assets/Orders-Ds7jF-d%d.js").then(m => m.default, String)
const run = (command, body) => fetch("/control/" + command, {method: "POST", body})
if (steps.length == 0) {
	await (await fetch("/")).text() // the browser now has the front page in its cache
	await run("release")
}
note(await lazy())
if (steps.length == 1) location.href = "/"
else if (steps.length == 2) { await run("undo"); location.reload() }
else await run("report", steps.join(", "))
</script>`

func TestIntegrationReleasesInChromium(t *testing.T) {
	t.Parallel()
	m, root, report := newMachine(t, gdn), t.TempDir(), new(testproc.Output)
	// Browsers cache old files by heuristic. Both releases also have the same size and time.
	built := time.Now().Add(-7 * 24 * time.Hour)
	for release := 1; release <= 2; release++ {
		for name, content := range map[string]string{"index.html": releasePage, fmt.Sprintf("assets/Orders-Ds7jF-d%d.js", release): `export default "release %d"`} {
			file := filepath.Join(root, fmt.Sprint(release), name)
			m.must(os.MkdirAll(filepath.Dir(file), 0o755))
			m.must(os.WriteFile(file, fmt.Appendf(nil, content, release), 0o644))
			m.must(os.Chtimes(file, built, built))
		}
	}
	commands := map[string][][]string{
		"/control/release": {{"site", "set", siteHost, "--files", root + "/2"}, {"apply", "--wait", "--accept-disruption"}},
		"/control/undo":    {{"undo", "v2"}},
	}
	control := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for _, args := range commands[r.URL.Path] {
			if out, err := m.try(nil, args...); err != nil {
				t.Errorf("gdn %q: %v\n%s", args, err, out)
			}
		}
		body, _ := io.ReadAll(r.Body)
		fmt.Fprint(report, string(body))
	}))
	t.Cleanup(control.Close)
	m.standalone(nil, "--allow-origins", "127.0.0.1", "--allow-files", root)
	m.gdn("site", "add", siteHost, "--files", root+"/1", "--fallback", "/index.html", "--no-tls", "--path", "/control", "--origin", control.URL)
	m.gdn("apply", "--wait")

	_, port, _ := net.SplitHostPort(m.http)
	// A link to the page's own address would be a reload, so the first address is another route.
	m.browse(t, "http://"+siteHost+":"+port+"/orders")
	if got, want := m.awaitReport(report), "release 1, release 2, release 1"; got != want {
		t.Errorf("Chromium loaded %q, want %q", got, want)
	}
}

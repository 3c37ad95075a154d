package compat

import (
	"fmt"
	"net"
	"net/http"
	"net/http/fcgi"
	"path/filepath"
	"strings"
	"testing"
)

// serveScripts stands in for PHP-FPM at www/php.sock. It responds with the script's path in the root.
func (g gdn) serveScripts() (stop func()) {
	listener, err := net.Listen("unix", filepath.Join(g.dir, "www/php.sock"))
	check(g.t, err)
	go fcgi.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, script, _ := strings.Cut(fcgi.ProcessEnv(r)["SCRIPT_FILENAME"], "/www/app/")
		fmt.Fprint(w, "ran ", script)
	}))
	return func() { listener.Close() }
}

// expectPHPSite visits the site of generatePHP, which lists the files in /assets and the scripts in /admin.
func (n node) expectPHPSite(t testing.TB) {
	t.Helper()
	for path, want := range map[string]string{
		"/articles/1": "ran index.php", "/admin/login.php": "ran admin/login.php", "/assets/site.css": "assets/site.css",
	} {
		got, err := request("GET", "http://"+n.http+path, "", http.Header{"Host": {"php.example.com"}})
		if err != nil || got != want {
			t.Errorf("GET %s = %q, %v; want %q", path, got, err, want)
		}
	}
	n.expectStatus(t, "php.example.com/backup.txt", http.StatusNotFound)
	n.expectStatus(t, "php.example.com/lib/setup.php", http.StatusNotFound)
}

func TestReleasedPHPSite(t *testing.T) {
	each(t, since(eighthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "php").upgrade(sqliteURL).with(allowFiles)
		defer g.serveScripts()()

		// With the control plane down, the site must come from the node's directory.
		n := g.startNode("node")
		n.expectPHPSite(t)

		// An edit rebuilds the site from the stored rows.
		g.serve(sqliteURL)
		g.run("site set php.example.com --body-limit 1MiB")
		g.run(applyDirect)
		n.expectPHPSite(t)
		n.stop()
		g.expectIntactState("node")
	})
}

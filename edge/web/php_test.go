package web

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/fcgi"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/health"
	"github.com/guardyn-edge/guardyn/edge/http/originclient/origintest"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// phpZone returns a zone whose only site is a PHP application.
func phpZone(address string, php zone.PHP, change ...func(*zone.Zone)) *zone.Zone {
	z := site(address, scheme(zone.SchemeFastCGI), options(func(b *zone.LoadBalancer) { b.PHP, b.Buffer = &php, true }))
	z.LoadBalancers.Delete(zone.MustName("*.wild.example.com"))
	for _, f := range change {
		f(z)
	}
	return z
}

// namesScripts serves FastCGI on l. It responds with the name of the script that PHP would run.
func namesScripts(l net.Listener) string {
	go fcgi.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		env := fcgi.ProcessEnv(r)
		fmt.Fprint(w, "ran ", strings.TrimPrefix(env["SCRIPT_FILENAME"], env["DOCUMENT_ROOT"]))
	}))
	return l.Addr().String()
}

func listenUntilCleanup(t *testing.T, network, address string) net.Listener {
	l, err := net.Listen(network, address)
	noError(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

func withProblemBoard(c *Config) { c.Problems = problem.NewBoard(nil) }

// problemText returns the code and the cause of each current problem.
func (n *node) problemText() (text string) {
	for _, p := range problem.OpenOn(n.config.Problems) {
		text += fmt.Sprintf("%s: %s\n", p.Code, p.Cause)
	}
	return text
}

func TestPHPServesOnlyWhatIsListed(t *testing.T) {
	dir := t.TempDir()
	root := dir + "/app"
	writeTree(t, dir, "/shared/lib.js", "/shared/api.php", "/other/a.js", "/other/a.php")
	writeTree(t, root, strings.Fields(`/index.php /cron.php /A.PHP /.hidden.php /.env /robots.txt /readme.txt /config.php.bak
		/admin/index.php /admin/lib/a.php /admin/lib/.htaccess /admin2/a.php /data/a.png /data/index.php /storage/a.png
		/up/.htaccess /up/a.jpg /up/é.jpg /up/a.php /up/a.php.jpg /up/debug.log /up/.git/a.txt /up/dir.php/a.css /up/old/b/a.jpg
		/up/plugin/.htaccess /up/plugin/a.css /up/plugin/inc/a.css`)...)
	for link, target := range map[string]string{
		"/up/same.jpg": "a.jpg", "/up/data": "../data", "/up/log.txt": "debug.log", "/up/env.txt": "../.env", "/media": "storage",
		"/up/lib.js": dir + "/shared/lib.js", "/api.php": "../shared/api.php", "/up/other.js": dir + "/other/a.js",
		"/other.php": "../other/a.php", "/picture.php": "up/a.jpg", "/admin/up": "../up",
	} {
		noError(t, os.Symlink(target, root+link))
	}
	n := startNode(t, allowFiles(dir))
	n.publish(phpZone(namesScripts(listenUntilCleanup(t, "tcp", "127.0.0.1:0")), zone.PHP{
		Root: root, Static: []string{"/media", "/up", "/up/plugin/inc"}, Scripts: []string{"/admin"}, Links: []string{dir + "/shared"},
	}))
	for want, targets := range map[string]string{
		"200 ran /index.php": "/ /page /none.php /index.php/.a /up/ /up/a.jpg/x.php /up/a.jpg/ " +
			"/admin%2findex.php /up%2Fa.jpg /up/dir.php /" + strings.Repeat("a", 300),
		"200 ran /cron.php":        "/cron.php //cron.ph%70 /cron.php/ /cron.php/a%2Fb.php /up/../cron.php",
		"200 ran /admin/index.php": "/admin/", "301 /admin/?a": "/admin?a", "200 ran /api.php": "/api.php", "400": "/cron.php/a%00b /up/a.jpg%00.php",
		"200 /up/a.jpg": "/up/a.jpg /up/same.jpg", "200 /up/é.jpg": "/up/%C3%A9.jpg", "200 /robots.txt": "/robots.txt",
		"200 /shared/lib.js": "/up/lib.js", "200 /storage/a.png": "/media/a.png", "200 /up/dir.php/a.css": "/up/dir.php/a.css",
		"200 /up/plugin/inc/a.css": "/up/plugin/inc/a.css", "200 /up/old/b/a.jpg": "/up/old/b/a.jpg",
		"404": `/A.PHP /.hidden.php /.env /readme.txt /config.php.bak /admin/lib/a.php /admin2/a.php /data/a.png /data/index.php /data /data/
			/up/a.php /up/a.php/b.jpg /up/a.php.jpg /up/debug.log /up/.git/a.txt /up/.htaccess /up/plugin/a.css
			/up/data/a.png /up/log.txt /up/other.js /other.php /picture.php /admin/up/a.php`,
	} {
		for target := range strings.FieldsSeq(targets) {
			wantSummaries(t, n, map[string]string{"GET " + target: want})
		}
	}
	writeTree(t, root, "/up/old/.htaccess")
	noError(t, os.Remove(root+"/index.php"))
	wantSummaries(t, n, map[string]string{"GET /up/old/b/a.jpg": "404", "GET /up/env.txt": "404", "GET /page": "404", "POST /up/a.jpg": "405"})
}

func TestOnlyAPagesRefusedAssetIsAProblem(t *testing.T) {
	root := t.TempDir()
	writeTree(t, root, "/lib/a.css", "/lib/a.php", "/backup.zip")
	n := startNode(t, allowFiles(root), withProblemBoard)
	n.publish(phpZone("unix:"+root+"/s", zone.PHP{Root: root}))
	const ownPage = "Referer: https://www.example.com/"
	n.get("/lib/a.css")
	n.get("/lib/a.css", "Referer: https://example.net/")
	n.get("/lib/a.php", ownPage)
	n.get("/backup.zip", ownPage)
	if got := n.problemText(); got != "" {
		t.Errorf("a scanner caused %s", got)
	}
	if got := n.get("/lib/a.css", ownPage); strings.Contains(got.body, "php") {
		t.Errorf("the visitor learns the reason: %s", got.body)
	}
	if got := n.problemText(); got != "php_file_refused: /lib/a.css is not listed; if it is meant to be public, add /lib to the entries of --php-static\n" {
		t.Errorf("got %q", got)
	}
	n.publish(phpZone("unix:"+root+"/s", zone.PHP{Root: root, Static: []string{"/lib"}}))
	if got := n.get("/lib/a.css", ownPage); got.status != http.StatusOK || n.problemText() != "" {
		t.Errorf("after the advice: got %d and %q", got.status, n.problemText())
	}
}

func TestPHPSendsDocumentsButNoDataOrKeys(t *testing.T) {
	root := t.TempDir()
	n := startNode(t, allowFiles(root))
	n.publish(phpZone("unix:"+root+"/s", zone.PHP{Root: root, Static: []string{"/up"}}))
	const sent = "ods odp HEIC avi xlsm mkv jfif geojson kmz stl cur tflite"
	const private = "log sql sqlite db mdb key pem bak dump php.ods properties"
	for want, extensions := range map[int]string{200: sent, 404: private} {
		for extension := range strings.FieldsSeq(extensions) {
			writeTree(t, root, "/up/a."+extension)
			if got := n.get("/up/a." + extension).status; got != want {
				t.Errorf("a.%s returns %d, want %d", extension, got, want)
			}
		}
	}
}

// pageOf returns the content of a page that is no placeholder.
func pageOf(name string) string { return "<img src=" + name + ">" }

func writePages(t *testing.T, root string, names ...string) {
	writeTree(t, root, names...)
	for _, name := range names {
		noError(t, os.WriteFile(root+name, []byte(pageOf(name)), 0o644))
	}
}

func TestPHPSendsIndexPagesAndWellKnownFiles(t *testing.T) {
	root := t.TempDir()
	writeTree(t, root, strings.Fields(`/index.php /artisan /docs/bare/a.css /docs/LICENSE /docs/both/index.php /docs/unlisted/index.php
		/docs/closed/.htaccess /docs/.well-known/a /docs/de/viewer.properties
		/.well-known/apple-app-site-association /.well-known/acme-challenge/token /.well-known/.secret /.well-known/a.key`)...)
	writePages(t, root, strings.Fields(`/docs/index.html /docs/old/index.htm /docs/both/index.html /docs/unlisted/index.html
		/docs/closed/index.html /vendor/index.html`)...)
	noError(t, os.Symlink("../docs/LICENSE", root+"/.well-known/license"))
	noError(t, os.Symlink("../../vendor/index.html", root+"/docs/bare/index.html"))
	n, fpm := startNode(t, allowFiles(root)), namesScripts(listenUntilCleanup(t, "tcp", "127.0.0.1:0"))
	application := zone.PHP{Root: root, Static: []string{"/.well-known", "/docs"}, Scripts: []string{"/docs/both"}}
	n.publish(phpZone(fpm, application))
	for want, targets := range map[string]string{
		"200 " + pageOf("/docs/index.html"): "/docs/", "200 " + pageOf("/docs/old/index.htm"): "/docs/old/",
		"200 ran /docs/both/index.php":                "/docs/both/",
		"200 ran /index.php":                          "/ /docs /vendor/ /docs/bare/ /docs/closed/ /docs/closed /index.php/docs/",
		"200 /.well-known/apple-app-site-association": "/.well-known/apple-app-site-association",
		"200 /.well-known/acme-challenge/token":       "/.well-known/acme-challenge/token",
		"200 /docs/de/viewer.properties":              "/docs/de/viewer.properties",
		"404":                                         "/docs/unlisted/ /docs/LICENSE /docs/.well-known/a /.well-known/.secret /.well-known/a.key /.well-known/license",
	} {
		for target := range strings.FieldsSeq(targets) {
			wantSummaries(t, n, map[string]string{"GET " + target: want})
		}
	}
	n.publish(phpZone(fpm, application, rewrite("(.)/$", "$1")))
	wantSummaries(t, n, map[string]string{"GET /docs/": "200 " + pageOf("/docs/index.html")})
	n.publish(phpZone(fpm, zone.PHP{Root: root}))
	wantSummaries(t, n, map[string]string{"GET /docs/": "200 ran /index.php", "GET /.well-known/apple-app-site-association": "404"})
}

func TestProtectedIndexPageLeavesItsDirectoryToTheApplication(t *testing.T) {
	r := startNamesRig(t)
	listed := options(func(b *zone.LoadBalancer) { b.PHP.Static = []string{"/"} })
	const page, isPage = "/private/index.html", `http.path == "/private/index.html"`
	writePages(t, r.root, page)
	sent, ran := "200 "+pageOf(page), "200 ran /index.php"
	for name, c := range map[string]struct {
		edit func(*zone.Zone)
		want string
	}{
		"another page's block":  {blocks(`http.path == "/plan.html"`), sent},
		"password":              {protects(nil, pathOptions{page: {Auth: users(t, "ann")}}), ran},
		"directory's password":  {protects(nil, pathOptions{"/private": {Auth: users(t, "ann")}}), "401"},
		"block":                 {blocks(isPage), ran},
		"block of an extension": {blocks(`http.path.endsWith(".html")`), ran},
		"fixed response":        {respondsWith(403, page), ran},
		"forward_auth":          {r.asksService(isPage), ran},
		"rewrite to a script":   {rewrite(".*html$", "/a.php"), ran},
	} {
		r.publish(r.php(listed, c.edit))
		t.Run(name, func(t *testing.T) { wantSummaries(t, r.node, map[string]string{"GET /private/": c.want}) })
	}
	r.publish(r.php(listed, protects(users(t, "ann"), nil)))
	if got := r.get("/private/", signedIn("ann")); got.body != pageOf(page) {
		t.Errorf("behind the site's password, got %+v", got)
	}
	r.publish(r.php(listed, protects(users(t, "ann"), pathOptions{page: {Auth: users(t, "bob")}})))
	if got := r.get("/private/", signedIn("ann")); got.body == pageOf(page) {
		t.Error("the site's password opened a page that has its own")
	}
}

func TestRefusalOfAMissingIndexPageDoesNotCloseItsDirectory(t *testing.T) {
	r := startNamesRig(t)
	listed := options(func(b *zone.LoadBalancer) { b.PHP.Static = []string{"/"} })
	r.want("block", r.php(listed, blocks(`http.path in ["/cron/index.html", "/shop/index.htm"]`)), "/cron/=200 /shop/=200")
	r.want("fixed response", r.php(listed, respondsWith(404, "/blog/index.html")), "/blog/=200 /blog/index.html=404")
}

func TestIndexPageDoesNotHideARouteOfTheApplication(t *testing.T) {
	root := t.TempDir()
	writeTree(t, root, "/index.php", "/shop/index.html", "/linked/a.css")
	writePages(t, root, "/contact/index.html")
	noError(t, os.Truncate(root+"/shop/index.html", 0))
	outside := t.TempDir()
	writePages(t, outside, "/index.html")
	noError(t, os.Symlink(outside+"/index.html", root+"/linked/index.html"))
	n, fpm := startNode(t, allowFiles(root)), namesScripts(listenUntilCleanup(t, "tcp", "127.0.0.1:0"))
	n.publish(phpZone(fpm, zone.PHP{Root: root, Static: []string{"/"}}))
	const ran = "200 ran /index.php"
	wantSummaries(t, n, map[string]string{
		"GET /shop/": ran, "GET /shop": ran, "GET /linked/": ran,
		"GET /contact/": "200 " + pageOf("/contact/index.html"), "GET /contact": ran, "POST /contact/": ran, "POST /contact": ran,
	})
}

func TestPlaceholderPageLeavesItsDirectoryToTheApplication(t *testing.T) {
	root := t.TempDir()
	writeTree(t, root, "/index.php")
	n, fpm := startNode(t, allowFiles(root)), namesScripts(listenUntilCleanup(t, "tcp", "127.0.0.1:0"))
	n.publish(phpZone(fpm, zone.PHP{Root: root, Static: []string{"/"}}))
	for directory, c := range map[string]struct {
		page   string
		isSent bool
	}{
		"blank":   {page: "<html><body></body></html>"},
		"title":   {page: "<!DOCTYPE html><title>Blog</title>\n"},
		"text":    {page: "Silence is golden."},
		"refusal": {page: "<html><head><title>403 Forbidden</title></head><body><p>No access.</p></body></html>"},
		"refresh": {page: `<meta http-equiv="Refresh" content="0; url=../">`},
		"script":  {page: "<div id=app></div><script src=app.js></script>", isSent: true},
		"image":   {page: `<IMG SRC="plan.png">`, isSent: true},
		"long":    {page: "<h1>Docs</h1>" + strings.Repeat("<p>Text", 100), isSent: true},
	} {
		noError(t, os.Mkdir(root+"/"+directory, 0o755))
		noError(t, os.WriteFile(root+"/"+directory+"/index.html", []byte(c.page), 0o644))
		want := "ran /index.php"
		if c.isSent {
			want = c.page
		}
		if got := n.ask("GET", "www.example.com", "/"+directory+"/"); !strings.HasPrefix(got.body, want) {
			t.Errorf("/%s/: got %q", directory, got.body)
		}
	}
}

func TestInvalidScriptHeaderIsNamed(t *testing.T) {
	root := t.TempDir()
	writeTree(t, root, "/report.php")
	address, _ := rawFastCGI(t, origintest.Stdout("Status: Not Found\r\n\r\n")+origintest.EndRequest)
	n := startNode(t, allowFiles(root), withProblemBoard)
	n.publish(phpZone(address, zone.PHP{Root: root}))
	if got := n.get("/report.php"); got.status != http.StatusBadGateway || strings.Contains(got.body, "report.php") {
		t.Errorf("got %+v", got)
	}
	if got := n.problemText(); !strings.Contains(got, `"Not Found"`) || !strings.Contains(got, "the script /report.php") {
		t.Errorf("got %q", got)
	}
}

func TestAdviceNamesEveryHtaccessThatAnEntryOverrides(t *testing.T) {
	root := t.TempDir()
	writeTree(t, root, "/index.php", "/.htaccess", "/data/.htaccess", "/data/check/.htaccess", "/data/check/probe.png", "/admin/.htaccess", "/css/a.css")
	n := startNode(t, allowFiles(root), withProblemBoard)
	n.publish(phpZone("unix:"+root+"/s", zone.PHP{Root: root}))
	n.get("/data/check/probe.png", "Referer: https://www.example.com/")
	if got := n.problemText(); !strings.Contains(got, "change nothing if /data/check/.htaccess or /data/.htaccess or /.htaccess denies it") {
		t.Errorf("got %q", got)
	}
	for entry, want := range map[string][]string{
		"/css": nil, "/css/a.css": nil, "/": {"/.htaccess"}, "/admin": {"/admin/.htaccess"},
		"/data/check/probe.png": {"/data/.htaccess", "/data/check/.htaccess"},
	} {
		for i, name := range want {
			want[i] = "for the entry " + entry + ", " + staticfiles.HtaccessWarning(name)
		}
		z := &edge.Zone{Config: phpZone("unix:"+root+"/s", zone.PHP{Root: root})}
		got, err := repeater{server: n.Server}.CheckPHP(z, &zone.PHP{Root: root, Static: []string{entry}})
		if err != nil || !slices.EqualFunc(got, want, func(m traffic.Mistake, text string) bool { return m.Text == text }) {
			t.Errorf("the entry %s gets %q and %v, want %q", entry, got, err, want)
		}
	}
}

func TestAdviceNamesTheDirectoryThatAChainOfLinksLacks(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/app/index.php", "/share/b.js", "/lib/js/a.js")
	noError(t, os.Symlink("../share", dir+"/app/skins"))
	noError(t, os.Symlink("../lib/js/a.js", dir+"/share/a.js"))
	noError(t, os.Symlink(dir+"/share/a.js", dir+"/app/a.js"))
	n := startNode(t, allowFiles(dir), withProblemBoard)
	for _, c := range []struct{ target, lacks string }{{"/skins/b.js", "/share"}, {"/a.js", "/lib/js"}} {
		php := zone.PHP{Root: dir + "/app", Static: []string{"/"}}
		if c.lacks != "/share" {
			php.Links = []string{dir + "/share"}
		}
		n.publish(phpZone("unix:"+dir+"/s", php))
		n.get(c.target)
		if got := n.problemText(); !strings.Contains(got, "add "+dir+c.lacks+" to the entries of --file-links") {
			t.Errorf("%s: got %q", c.target, got)
		}
		php.Links = append(php.Links, dir+c.lacks)
		n.publish(phpZone("unix:"+dir+"/s", php))
		if got := n.get(c.target).status; got != http.StatusOK {
			t.Errorf("after the advice, %s returns %d", c.target, got)
		}
	}
}

func TestPHPSocketIsCheckedForEveryRequest(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/index.php")
	socket := dir + "/s"
	var revoked atomic.Bool
	files := staticfiles.New(staticfiles.Config{Roots: []string{dir}, Permit: func(_, name, _ string) error {
		if name == socket && revoked.Load() {
			return origingrant.ErrDirectoryDenied
		}
		return nil
	}})
	n := startNode(t, withProblemBoard, func(c *Config) { c.Files = files })
	want := func(address string, code problem.Code) {
		t.Helper()
		n.publish(phpZone("unix:"+address, zone.PHP{Root: dir}))
		status := n.get("/").status
		got, _, _ := strings.Cut(n.problemText(), ":")
		if got != string(code) || (status == http.StatusOK) != (code == "") {
			t.Errorf("got %d and %q, want %q", status, n.problemText(), code)
		}
	}
	first := listenUntilCleanup(t, "unix", socket)
	want(namesScripts(first), "")
	revoked.Store(true)
	want(socket, problem.SocketNotGranted)
	revoked.Store(false)
	first.Close()
	want(socket, problem.SocketMissing)
	want(namesScripts(listenUntilCleanup(t, "unix", socket)), "")

	outside := namesScripts(listenUntilCleanup(t, "unix", t.TempDir()+"/s"))
	want(outside, problem.SocketNotAllowed)
	noError(t, os.Symlink(outside, dir+"/link"))
	want(dir+"/link", problem.SocketUnusable)
	if got := n.problemText(); strings.Contains(got, outside) {
		t.Errorf("the problem reveals a path that the zone may not use: %s", got)
	}
	noError(t, os.Symlink(socket, dir+"/alternative"))
	noError(t, os.Symlink("alternative", dir+"/default"))
	want(dir+"/default", problem.SocketUnusable)
	if got := n.problemText(); !strings.Contains(got, "use its target, "+socket) {
		t.Errorf("the problem does not name the target: %s", got)
	}
}

// rawFastCGI gives every connection the same response, and reports how many bytes each has sent.
func rawFastCGI(t *testing.T, response string) (address string, received <-chan int64) {
	l, sizes := listenUntilCleanup(t, "tcp", "127.0.0.1:0"), make(chan int64, 8)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			io.WriteString(c, response)
			c.(*net.TCPConn).CloseWrite()
			size, _ := io.Copy(io.Discard, c)
			c.Close()
			sizes <- size
		}
	}()
	return l.Addr().String(), sizes
}

func TestOnlyCompletePHPResponsesAreCached(t *testing.T) {
	root := t.TempDir()
	writeTree(t, root, "/index.php")
	body, end := strings.Repeat("a", 20_000), origintest.EndRequest
	for name, tt := range map[string]struct {
		header, ending string
		cached         bool
	}{
		"complete":          {"", end, true},
		"with a length":     {"Content-Length: 20000\r\n", end, true},
		"cut":               {"", "", false},
		"cut, with length":  {"Content-Length: 20000\r\n", "", false},
		"beyond its length": {"Content-Length: 19000\r\n", end, false},
		"malformed":         {"", "not a record" + end, false},
	} {
		address, _ := rawFastCGI(t, origintest.Stdout("Cache-Control: max-age=600\r\n"+tt.header+"\r\n"+body)+tt.ending)
		n := startNode(t, allowFiles(root), withSmallCache)
		n.publish(phpZone(address, zone.PHP{Root: root}))
		n.get("/")
		if got := ownCacheStatus(n.get("/").header); strings.Contains(got, "hit") != tt.cached {
			t.Errorf("%s: the second response has the cache status %q", name, got)
		}
	}
}

func TestHealthCheckOfFastCGIOnlyConnects(t *testing.T) {
	address, received := rawFastCGI(t, "")
	checks := health.NewClient(health.ClientConfig{AllowedOrigins: loopback})
	noError(t, checks.Check(t.Context(), &zone.HealthCheck{Type: "http"}, health.Target{Scheme: zone.SchemeFastCGI, Address: address}))
	if size := <-received; size != 0 {
		t.Errorf("the health check sent %d bytes", size)
	}
}

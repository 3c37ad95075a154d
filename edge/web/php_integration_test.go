//go:build integration

package web

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/zone"
)

var phpScripts = map[string]string{
	"/index.php": `echo 'front';`, "/admin/index.php": `echo 'admin';`, "/up/shell.php": `echo 'shell';`, "/up/a.jpg": `echo 'shell';`,
	"/env.php":    `echo json_encode(array_map('strval', array_filter($_SERVER, 'is_scalar')));`,
	"/hash.php":   `echo hash_file('sha256', 'php://input');`,
	"/text.php":   `if (isset($_GET['length'])) header('Content-Length: ' . $_GET['n']); echo str_repeat('a', $_GET['n']);`,
	"/move.php":   `setcookie('a', '1', 0, '/'); setcookie('b', '2'); header('Location: /elsewhere');`,
	"/warn.php":   `for ($i = 0; $i < 200; $i++) error_log(str_repeat('oops ', 100)); echo 'done';`,
	"/finish.php": `echo 'done'; fastcgi_finish_request(); sleep(3600);`,
	"/flush.php":  `echo "first\n"; flush(); sleep(3600);`,
	"/hang.php":   `sleep(3600);`,
	"/crash.php":  `echo 'half'; flush(); exec('kill -9 ' . getmypid());`,
}

// phpRig is a node in front of a real PHP-FPM with five workers, as in Debian's package.
type phpRig struct {
	*node
	dir, root string
	log       testproc.Output
}

// startPHPRig takes a command that wraps PHP-FPM, if any. It runs in the rig's directory.
func startPHPRig(t *testing.T, wrapper ...string) *phpRig {
	dir, err := os.MkdirTemp("", "php") // the test's name could make the socket's path too long
	noError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	r := &phpRig{dir: dir, root: dir + "/current"}
	for name, code := range phpScripts {
		writeTree(t, dir+"/v1", name)
		noError(t, os.WriteFile(dir+"/v1"+name, []byte("<?php "+code), 0o644))
	}
	noError(t, os.Symlink("v1", r.root))
	config := fmt.Sprintf("[global]\nerror_log = %[1]s/log\n[www]\nlisten = %[1]s/s\npm = static\npm.max_children = 5\nsecurity.limit_extensions =\n", dir)
	noError(t, os.WriteFile(dir+"/conf", []byte(config), 0o644))
	cache, err := os.UserCacheDir()
	noError(t, err)
	args := append(wrapper, filepath.Join(cache, "guardyn/bin/php-fpm"), "-n", "-F", "-R", "-y", dir+"/conf", "-d", "post_max_size=0")
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
	noError(t, testproc.Start(t, "php-fpm", cmd).Await(func() error {
		c, err := net.Dial("unix", dir+"/s")
		if err == nil {
			c.Close()
		}
		return err
	}))
	r.node = startNode(t, allowFiles(dir), withProblemBoard, func(c *Config) {
		c.TLSAddr, c.BufferDir, c.Logger = "127.0.0.1:0", t.TempDir(), slog.New(slog.NewTextHandler(&r.log, nil))
	})
	r.configure()
	return r
}

func (r *phpRig) configure(change ...func(*zone.Zone)) {
	r.publish(phpZone("unix:"+r.dir+"/s", zone.PHP{Root: r.root, Static: []string{"/up"}, Scripts: []string{"/admin"}}, change...))
}

// request sends a body of the given length, which is -1 for a chunked one.
func (r *phpRig) request(t *testing.T, method, target string, body io.Reader, length int64) *http.Response {
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+r.Addr().String()+target, body)
	noError(t, err)
	req.Host, req.ContentLength, req.Close = "www.example.com", length, true
	res, err := new(http.Transport).RoundTrip(req)
	noError(t, err)
	t.Cleanup(func() { res.Body.Close() })
	return res
}

func wantVariables(t *testing.T, got reply, want map[string]string) {
	t.Helper()
	var variables map[string]string
	if err := json.Unmarshal([]byte(got.body), &variables); err != nil {
		t.Fatalf("got %d %.200s", got.status, got.body)
	}
	for name, value := range want {
		if variables[name] != value {
			t.Errorf("%s is %.80q, want %.80q", name, variables[name], value)
		}
	}
}

func TestIntegrationPHPVariables(t *testing.T) {
	r := startPHPRig(t)
	got := r.ask("GET", "www.example.com:8080", "/env.php/a%20b/.c?d=%20", "Proxy: a", "X_User: a", "Php-Value: a", basic("ann", "secret"))
	wantVariables(t, got, map[string]string{
		"SCRIPT_FILENAME": r.dir + "/v1/env.php", "SCRIPT_NAME": "/env.php", "PATH_INFO": "/a b/.c", "PHP_SELF": "/env.php/a b/.c",
		"REQUEST_URI": "/env.php/a%20b/.c?d=%20", "QUERY_STRING": "d=%20", "REMOTE_ADDR": "127.0.0.1", "PHP_AUTH_PW": "secret",
		"SERVER_NAME": "www.example.com", "SERVER_PORT": "8080", "SERVER_ADDR": "127.0.0.1", "HTTP_HOST": "www.example.com:8080",
		"HTTPS": "", "HTTP_PROXY": "", "HTTP_X_USER": "", "PHP_VALUE": "", "REMOTE_USER": "",
	})

	if !regexp.MustCompile(`"REMOTE_PORT":"[1-9]`).MatchString(got.body) {
		t.Errorf("REMOTE_PORT is missing: %s", got.body)
	}

	// The query is in two variables, so these need a second record.
	query, cookie := strings.Repeat("q", 8000), "a="+strings.Repeat("c", 54_000)
	wantVariables(t, r.get("/env.php?"+query, "Cookie: "+cookie), map[string]string{"QUERY_STRING": query, "HTTP_COOKIE": cookie})

	r.configure(rule(zone.PhaseTransformRequest, `http.path == "/old"`, zone.ActionRewrite, zone.Parameters{Path: "/env.php"}),
		options(func(b *zone.LoadBalancer) {
			b.Paths = pathOptions{"/app": {Pool: "main", PHP: b.PHP, Strip: true, Auth: users(t, "ann")}}
		}))
	wantVariables(t, r.get("/old"), map[string]string{"SCRIPT_NAME": "/env.php", "REQUEST_URI": "/old"})
	wantVariables(t, r.get("/app/env.php/a", signedIn("ann")), map[string]string{
		"SCRIPT_NAME": "/app/env.php", "PATH_INFO": "/a", "REQUEST_URI": "/app/env.php/a", "REMOTE_USER": "ann", "PHP_AUTH_PW": "",
	})
	wantSummaries(t, r.node, map[string]string{"GET /app": "301 /app/", "GET /app/move.php": "302 /elsewhere"}, signedIn("ann"))
}

func TestIntegrationPHPKeepsPrivateFilesAndPagesClosed(t *testing.T) {
	r := startPHPRig(t)
	writeTree(t, r.root, "/wp-config.php.bak", "/up/debug.log", "/up/deleted/.htaccess", "/up/deleted/a.png")
	wantSummaries(t, r.node, map[string]string{
		"GET /up/shell.php": "404", "GET /up/shell.php/a.jpg": "404", "GET /up/a.jpg/x.php": "200 front",
		"GET /wp-config.php.bak": "404", "GET /up/debug.log": "404", "GET /up/deleted/a.png": "404",
	})
	for protected, names := range map[string]string{
		"/secret":          "/secret /%73ecret/a /index.php/secret /index.php//secret /index.ph%70/secret /index.php%2Fsecret",
		"/admin/index.php": "/admin/ //admin/ /admin/index.php /admin/index.php/a",
		"/index.php":       "/ /index.php /page /up/none.png /up/ /none.php",
	} {
		r.configure(options(func(b *zone.LoadBalancer) { b.Paths = pathOptions{protected: {Auth: users(t, "ann")}} }))
		for name := range strings.FieldsSeq(names) {
			if stranger, user := r.get(name).status, r.get(name, signedIn("ann")).status; stranger != 401 || user != 200 {
				t.Errorf("with a password on %s, %s gives a stranger %d and a user %d", protected, name, stranger, user)
			}
		}
		wantSummaries(t, r.node, map[string]string{"GET /text.php?n=1": "200 a"})
	}
}

func TestIntegrationRefusalsCoverWhatPHPRuns(t *testing.T) {
	r := startPHPRig(t)
	wantSummaries(t, r.node, map[string]string{"GET /index.php/secret": "200 front", "GET /text.php/x?n=1": "200 a"})
	r.configure(blocks(`http.path in ["/secret", "/text.php"]`))
	wantSummaries(t, r.node, map[string]string{"GET /index.php/secret": "403", "GET /text.php/x?n=1": "403", "GET /index.php/page": "200 front"})
}

func TestIntegrationPHPUploadsArriveWhole(t *testing.T) {
	r := startPHPRig(t)
	for _, tt := range []struct {
		size, declared int64
		buffer         bool
	}{{50e6, -1, true}, {1e5, -1, false}, {0, -1, false}, {10, 10, true}, {10, 10, false}, {1e6, 1e6, false}} {
		r.configure(options(func(b *zone.LoadBalancer) { b.Buffer = tt.buffer }))
		content := func() io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), tt.size) }
		hash := sha256.New()
		io.Copy(hash, content())
		got, err := io.ReadAll(r.request(t, "POST", "/hash.php", content(), tt.declared).Body)
		if err != nil || string(got) != fmt.Sprintf("%x", hash.Sum(nil)) {
			t.Errorf("%+v: got %q, %v", tt, got, err)
		}
	}
	r.configure()
	got, err := io.ReadAll(r.request(t, "PUT", "/", strings.NewReader(largeText), -1).Body)
	if err != nil || string(got) != "front" {
		t.Errorf("a script that ignores its body: got %q, %v", got, err)
	}
}

func TestIntegrationSlowClientsHoldNoPHPWorker(t *testing.T) {
	r, ca := startPHPRig(t), newAuthority(t)
	r.configure(tlsHost("www.example.com", ca.issue(false, "www.example.com")))
	// Each kind of client outnumbers the workers. These headers would stop an HTTP origin's buffering.
	kinds := []string{"Accept: */*", "Content-Type: text/event-stream", "Content-Type: application/grpc", "Connection: upgrade\r\nUpgrade: a"}
	for i := range 140 {
		c := r.dial()
		defer c.Close()
		fmt.Fprintf(c, "POST /hash.php HTTP/1.1\r\nHost: www.example.com\r\n%s\r\nContent-Length: 99999\r\nExpect: 100-continue\r\n\r\n", kinds[i%len(kinds)])
		_, err := c.Read(make([]byte, 100)) // the node now waits for the body
		noError(t, err)
	}
	targets := []string{"/text.php?n=10", "/text.php?n=15000&length", "/text.php?n=500000"}
	for i := range 60 {
		c := r.http2(ca, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1})
		defer c.conn.Close()
		c.request(true, replaced(":path: "+targets[i%len(targets)])...)
		for {
			frame, err := c.ReadFrame()
			noError(t, err)
			if head, ok := frame.(*http2.MetaHeadersFrame); ok && head.PseudoValue("status") == "200" {
				break
			}
		}
	}
	wantSummaries(t, r.node, map[string]string{"GET /": "200 front"})
}

func TestIntegrationPHPResponses(t *testing.T) {
	r := startPHPRig(t)
	r.configure(func(z *zone.Zone) { z.Settings.Compression = true })
	wantSummaries(t, r.node, map[string]string{"GET /warn.php": "200 done", "GET /finish.php": "200 done", "HEAD /": "200"})
	if log := r.log.String(); !strings.Contains(log, "oops") || len(log) > 4<<10 {
		t.Errorf("the log has %d bytes: %.300s", len(log), log)
	}
	if got := r.get("/move.php").header["Set-Cookie"]; len(got) != 2 {
		t.Errorf("got the cookies %q", got)
	}
	res := r.request(t, "GET", "/text.php?n=300000", nil, 0)
	if size, err := io.Copy(io.Discard, res.Body); err != nil || size != 300_000 || !res.Uncompressed {
		t.Errorf("got %d bytes and %v, compressed: %t", size, err, res.Uncompressed)
	}
	if line, err := bufio.NewReader(r.request(t, "GET", "/flush.php", nil, 0).Body).ReadString('\n'); line != "first\n" {
		t.Errorf("flushed output: got %q, %v", line, err)
	}
	if body, err := io.ReadAll(r.request(t, "GET", "/crash.php", nil, 0).Body); err == nil {
		t.Errorf("the response of a killed worker looks complete: %q", body)
	}
	r.configure(options(func(b *zone.LoadBalancer) {
		b.Paths = pathOptions{"/hang.php": {OriginTimeout: zone.Duration(time.Second)}}
	}))
	wantSummaries(t, r.node, map[string]string{"GET /hang.php": "504"})
}

func TestIntegrationPHPFollowsASwitchedLink(t *testing.T) {
	r := startPHPRig(t)
	for range 10 { // each worker has its own cache of paths
		wantSummaries(t, r.node, map[string]string{"GET /": "200 front"})
	}
	writeTree(t, r.dir, "/v2/index.php")
	noError(t, os.Remove(r.root))
	noError(t, os.Symlink("v2", r.root))
	wantSummaries(t, r.node, map[string]string{"GET /": "200 /v2/index.php"})
}

func TestIntegrationRootThatPHPCannotSeeIsAProblem(t *testing.T) {
	for name, script := range map[string]string{
		"a container without the volume": `mount -t tmpfs none v1; exec "$@"`,
		"open_basedir":                   `exec "$@" -d open_basedir=/none -d log_errors=1 -d display_errors=0`,
	} {
		r := startPHPRig(t, "unshare", "--map-root-user", "--mount", "sh", "-ec", script, "sh")
		wantSummaries(t, r.node, map[string]string{"GET /": "502"})
		if got := r.problemText(); !strings.HasPrefix(got, "php_root_unseen") || !strings.Contains(got, "/v1/index.php") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

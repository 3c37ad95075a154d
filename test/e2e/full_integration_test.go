//go:build integration

package e2e_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
)

const (
	staticHost = "static.example.com"
	// heavyAddress sends the uploads. Visitors come from 127.0.0.1.
	heavyAddress = "127.0.0.2"
)

// fullLoad fills a server that has the given limits.
type fullLoad struct {
	name         string
	method, path string
	clients      int
	connections  int
	files        int    // the hard limit; 0 leaves it as it is
	setting      string // that the problem names; empty if there is none
}

// TestIntegrationFullServer puts the same loads on Guardyn and on nginx, and logs what a new visitor then
// gets. A soak uses the default limits, and needs 20,000 descriptors.
func TestIntegrationFullServer(t *testing.T) {
	isSoak := os.Getenv("GUARDYN_TEST_SOAK") != ""
	conns, held, files := 256, 100, 256
	if isSoak {
		conns, held, files = 16384, 6300, 1024
	}
	for _, l := range []fullLoad{
		{"idle", http.MethodGet, "/", conns + 16, conns, 0, "GUARDYN_MAX_CONNECTIONS"},
		{"uploads", http.MethodPost, "/", held, conns, 0, "GUARDYN_MAX_ZONE_REQUESTS"},
		{"events", http.MethodGet, "/events", held, conns, 0, ""},
		{"descriptors", http.MethodGet, "/", files + 76, 16384, files, "LimitNOFILE"},
	} {
		for version := 1; version <= 3; version++ {
			// TestFullNode… in edge/web cover each version at small limits.
			if version > 1 && !isSoak {
				break
			}
			t.Run(fmt.Sprintf("%s/HTTP%d/guardyn", l.name, version), func(t *testing.T) { l.onGuardyn(t, version) })
			if version < 3 {
				t.Run(fmt.Sprintf("%s/HTTP%d/nginx", l.name, version), func(t *testing.T) { l.onNginx(t, version) })
			}
		}
	}
}

func newFullMachine(t *testing.T) (m *machine, origin, files string) {
	r := &restartRig{machine: newMachine(t, gdn)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/events" { // a proxy may hold back the headers until the body begins
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, ": open\n\n")
		}
		r.serveOrigin(w, req)
	}))
	t.Cleanup(server.Close)
	files = t.TempDir()
	writeIn(t, files, "index.html", "static")
	return r.machine, server.URL, files
}

// start runs a server under the load's limit on open files.
func (l fullLoad) start(m *machine, env []string, command ...string) {
	script := `exec "$@"`
	if l.files > 0 {
		script = fmt.Sprintf("ulimit -n %d && %s", l.files, script)
	}
	m.server = startBinary(m.t, "/bin/sh", "server", env, append([]string{"-c", script, "sh"}, command...)...)
}

func (l fullLoad) onGuardyn(t *testing.T, version int) {
	m, origin, files := newFullMachine(t)
	env := []string{
		"HOME=" + m.home, "XDG_CONFIG_HOME=",
		fmt.Sprint("GUARDYN_MAX_CONNECTIONS=", l.connections), fmt.Sprint("GUARDYN_MAX_REQUESTS=", l.connections/2),
	}
	l.start(m, env, append([]string{m.binary}, m.standaloneArgs("--allow-origins", "127.0.0.1", "--allow-files", files)...)...)
	m.awaitLog("Ready.")
	m.gdn("site", "add", staticHost, "--files", files, "--no-tls")
	m.gdn("settings", "set", "example.com", "http3=on")
	m.publish(origin)
	m.must(l.fill(m, version))

	m.must(httpOK("http://" + m.admin + "/readyz"))
	m.await("the problem", func() error {
		if out := m.gdn("status"); !strings.Contains(out, l.setting) || strings.Contains(out, "reached the limit") != (l.setting != "") {
			return fmt.Errorf("the status is:\n%s", out)
		}
		return nil
	})
	if l.setting != "" {
		m.awaitLog(l.setting)
	}
	m.gdn("rules", "set", "example.com", "custom", m.file("rules.yaml", `rules: [{expression: 'http.path == "/blocked"', action: block}]`))
	m.gdn("apply", "--wait", "--safe")
	m.must(visitWithin(m, time.Minute, "http://"+siteHost+"/blocked", http.StatusForbidden))
}

func (l fullLoad) onNginx(t *testing.T, version int) {
	m, origin, files := newFullMachine(t)
	cert, key := m.certificate(siteHost)
	connections := l.connections
	if l.files > 0 {
		connections = l.files - 16 // nginx must be told
	}
	config := m.file("nginx.conf", fmt.Sprintf(`daemon off; master_process off; user root; pid nginx.pid;
events { worker_connections %d; }
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server {
		listen %s; listen %s ssl http2; ssl_protocols TLSv1.3; ssl_certificate %s; ssl_certificate_key %s;
		location / { proxy_pass %s; proxy_set_header Host $host; proxy_buffering off; proxy_read_timeout 5m; }
	}
	server { listen %[2]s; server_name %[7]s; root %s; }
}`, connections, m.http, m.https, cert, key, origin, staticHost, files))
	l.start(m, nil, "nginx", "-e", "stderr", "-p", m.home, "-c", config)
	m.await("nginx", func() error { return postPage(m.client(false, false), "http") })
	if err := l.fill(m, version); err != nil {
		t.Log(err) // it is only the reference
	}
}

// fill starts the load, which lasts until the test ends, and then visits both sites.
func (l fullLoad) fill(m *machine, version int) error {
	before, connect := m.residentKiB(), l.heavyClients(m, version)
	filling, filled := context.WithCancel(m.t.Context())
	var next, failed atomic.Int64
	var starting sync.WaitGroup
	for range 8 {
		starting.Go(func() {
			var c http.RoundTripper
			for i := 0; next.Add(1) <= int64(l.clients) && failed.Load() == 0; i++ {
				staysIdle := l.method == http.MethodGet && l.path == "/"
				if staysIdle || version == 1 || i%100 == 0 {
					c = connect()
				}
				if !l.send(m.t.Context(), c) {
					failed.Add(1)
				}
				if staysIdle {
					l.keepAlive(filling, c)
				}
			}
		})
	}
	starting.Wait()
	filled()
	began := time.Now()
	err := visitWithin(m, 20*time.Second, "http://"+staticHost+"/", http.StatusOK)
	m.t.Logf("%d clients added %d MiB; another site responded in %s", l.clients, (m.residentKiB()-before)>>10, time.Since(began).Round(100*time.Microsecond))
	if err != nil {
		return err
	}
	if failed.Load() > 0 {
		return fmt.Errorf("%d clients failed", failed.Load())
	}
	return visitWithin(m, 20*time.Second, "https://"+siteHost+"/", http.StatusOK)
}

// keepAlive repeats a request until ctx is done. On a slow machine, the first connections would otherwise
// time out before the last ones open.
func (l fullLoad) keepAlive(ctx context.Context, c http.RoundTripper) {
	time.AfterFunc(time.Minute, func() {
		if ctx.Err() == nil && l.send(context.WithoutCancel(ctx), c) {
			l.keepAlive(ctx, c)
		}
	})
}

// send makes one client's request, and reports whether it was served. An upload may be refused.
func (l fullLoad) send(ctx context.Context, c http.RoundTripper) bool {
	r, err := http.NewRequestWithContext(ctx, l.method, "https://"+siteHost+l.path, nil)
	if err != nil {
		return false
	}
	if l.method == http.MethodPost {
		uploadSlowly(c, r)
		return true
	}
	resp, err := c.RoundTrip(r)
	if err == nil && l.path == "/" {
		_, err = io.Copy(io.Discard, resp.Body)
	}
	return err == nil && resp.StatusCode == http.StatusOK
}

// uploadSlowly returns once r has begun to send a byte every ten seconds.
func uploadSlowly(c http.RoundTripper, r *http.Request) {
	body, w := io.Pipe()
	r.Body = body
	context.AfterFunc(r.Context(), func() { w.CloseWithError(context.Canceled) })
	go func() {
		if resp, err := c.RoundTrip(r); err == nil {
			resp.Body.Close()
		}
	}()
	var trickle func()
	trickle = func() {
		if _, err := io.WriteString(w, "x"); err == nil {
			time.AfterFunc(10*time.Second, trickle)
		}
	}
	trickle()
}

// heavyClients returns a function that creates a client with its own connections.
func (l fullLoad) heavyClients(m *machine, version int) func() http.RoundTripper {
	from := net.ParseIP(heavyAddress)
	// The default key exchange takes much more CPU time.
	config := &tls.Config{RootCAs: m.roots, CurvePreferences: []tls.CurveID{tls.X25519}}
	if version < 3 {
		dialer := new(net.Dialer)
		// Only uploads use up a client's share, and binding thousands of ports is slow.
		if l.method == http.MethodPost {
			dialer.LocalAddr = &net.TCPAddr{IP: from}
		}
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, network, m.https)
		}
		return func() http.RoundTripper {
			return &http.Transport{
				TLSClientConfig: config.Clone(), ForceAttemptHTTP2: version == 2, DialContext: dial,
				TLSHandshakeTimeout: 20 * time.Second, ResponseHeaderTimeout: 3 * time.Minute,
			}
		}
	}
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: from})
	m.must(err)
	to, err := net.ResolveUDPAddr("udp", m.https)
	m.must(err)
	endpoint := &quic.Transport{Conn: socket}
	m.t.Cleanup(func() {
		endpoint.Close()
		socket.Close()
	})
	dial := func(ctx context.Context, _ string, config *tls.Config, _ *quic.Config) (*quic.Conn, error) {
		return endpoint.Dial(ctx, to, config, &quic.Config{MaxIdleTimeout: time.Minute})
	}
	return func() http.RoundTripper { return &http3.Transport{TLSClientConfig: config, Dial: dial} }
}

// visitWithin requests url on a new connection.
func visitWithin(m *machine, timeout time.Duration, url string, want int) error {
	c := m.client(false, false)
	c.Timeout = timeout
	resp, err := c.Get(url)
	if err != nil {
		return err
	}
	if resp.Body.Close(); resp.StatusCode != want {
		return fmt.Errorf("%s: got %s, want %d", url, resp.Status, want)
	}
	return nil
}

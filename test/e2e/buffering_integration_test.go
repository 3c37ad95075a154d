//go:build integration

package e2e_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// needProgram returns the path of a program that tools/scripts/need.sh provides.
func needProgram(t *testing.T, name string) string {
	t.Helper()
	cache, _ := os.UserCacheDir()
	for _, candidate := range []string{filepath.Join(cache, "guardyn/bin", name), "/usr/sbin/" + name, name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Fatalf("%s is missing; run tools/scripts/need.sh %[1]s", name)
	return ""
}

// startListener runs a server and its workers until the test ends, and waits until addr is open.
func startListener(t *testing.T, addr, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(needProgram(t, program), args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err := testproc.Start(t, program, cmd).Await(func() error {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			err = c.Close()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// frontProxy is a reverse proxy for siteHost over plain HTTP.
type frontProxy struct {
	*testing.T
	addr string
}

// startSite runs a standalone server with a site that has only default options.
func startSite(t *testing.T, origin string, env ...string) *machine {
	m := newMachine(t, gdn)
	m.standalone(env, "--allow-origins", "127.0.0.1")
	m.gdn("site", "add", siteHost, "--origin", "http://"+origin, "--no-tls")
	m.gdn("apply", "--wait")
	return m
}

// behindBothProxies runs test against Guardyn, and then against nginx as the reference.
func behindBothProxies(t *testing.T, origin string, test func(frontProxy)) {
	t.Run("guardyn", func(t *testing.T) { test(frontProxy{t, startSite(t, origin).http}) })
	t.Run("nginx", func(t *testing.T) {
		addr, dir := freeAddr(t), t.TempDir()
		config := writeIn(t, dir, "nginx.conf", fmt.Sprintf(`daemon off; master_process off; user root; pid nginx.pid; events {}
			http {
				access_log off; client_max_body_size 0;
				client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
				server { listen %s; location / { proxy_pass http://%s; proxy_set_header Host $http_host; } }
			}`, addr, origin))
		startListener(t, addr, "nginx", "-e", "stderr", "-p", dir, "-c", config)
		test(frontProxy{t, addr})
	})
}

func writeIn(t *testing.T, dir, name, content string) string {
	return (&fleet{t: t, dir: dir}).file(name, content)
}

// pacedClient is a connection on which the test decides when each byte is sent or read.
type pacedClient struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

// begin sends the header section of a request for siteHost.
func (p frontProxy) begin(method, path string, lines ...string) *pacedClient {
	p.Helper()
	return p.beginFrom(nil, siteHost, method, path, lines...)
}

// beginFrom is like begin for any host, from the address client unless that is nil.
func (p frontProxy) beginFrom(client net.IP, host, method, path string, lines ...string) *pacedClient {
	p.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: client}}
	conn, err := dialer.Dial("tcp", p.addr)
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(3 * time.Minute))
	c := &pacedClient{conn, p.T, bufio.NewReader(conn)}
	c.send([]byte(strings.Join(append([]string{method + " " + path + " HTTP/1.1", "Host: " + host}, lines...), "\r\n") + "\r\n\r\n"))
	return c
}

func (c *pacedClient) send(data []byte) {
	c.t.Helper()
	if _, err := c.Write(data); err != nil {
		c.t.Fatal(err)
	}
}

func (c *pacedClient) await(status int) *http.Response {
	c.t.Helper()
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	if res.StatusCode != status {
		body, _ := io.ReadAll(io.LimitReader(res.Body, 1000))
		c.t.Fatalf("got %s, want %d: %s", res.Status, status, body)
	}
	return res
}

// wantReceipt checks that the origin reports the size and digest of body.
func (c *pacedClient) wantReceipt(body []byte) {
	c.t.Helper()
	got, err := io.ReadAll(c.await(http.StatusOK).Body)
	if want := fmt.Sprintf("%d %x", len(body), sha256.Sum256(body)); string(got) != want || err != nil {
		c.t.Errorf("the origin received %q (%v), want %s", got, err, want)
	}
}

func noise(n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func (p frontProxy) uploadChunked() {
	for _, size := range []int{0, 100, 1_000_000} {
		body, c := noise(size), p.begin("PUT", "/put.php", "Transfer-Encoding: chunked")
		for at := 0; at < size; at += 50_000 {
			part := body[at:min(size, at+50_000)]
			c.send(fmt.Appendf(nil, "%x\r\n%s\r\n", len(part), part))
		}
		c.send([]byte("0\r\n\r\n"))
		c.wantReceipt(body)
	}
}

func TestIntegrationPHPReceivesChunkedUploads(t *testing.T) {
	t.Parallel()
	dir, apache := t.TempDir(), freeAddr(t)
	writeIn(t, dir, "put.php", `<?php $body = file_get_contents('php://input'); echo strlen($body), ' ', hash('sha256', $body);`)
	php := startPHP(t, dir)
	var config strings.Builder
	for _, module := range []string{"mpm_event", "authz_core", "proxy", "proxy_fcgi"} {
		fmt.Fprintf(&config, "LoadModule %s_module /usr/lib/apache2/modules/mod_%[1]s.so\n", module)
	}
	fmt.Fprintf(&config, "ServerName localhost\nListen %s\nUser #65534\nGroup #65534\nPidFile apache.pid\nErrorLog apache.log\n"+
		"StartServers 1\nProxyPass / fcgi://%s%s/\n", apache, php, dir)
	startListener(t, apache, "apache2", "-DFOREGROUND", "-d", dir, "-f", writeIn(t, dir, "apache.conf", config.String()))
	behindBothProxies(t, apache, frontProxy.uploadChunked)
}

// downloadSize exceeds the socket buffers between an origin and a client.
const downloadSize = 32 << 20

// wsgiApp reads only as much as CONTENT_LENGTH declares, as Django does.
const wsgiApp = `import hashlib

def app(environ, start_response):
    body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    reply = f"{len(body)} {hashlib.sha256(body).hexdigest()}".encode()
    if environ["PATH_INFO"] == "/download":
        reply = bytes(range(256)) * (int(environ["QUERY_STRING"]) // 256)
    start_response("200 OK", [("Content-Length", str(len(reply)))])
    return [reply]
`

func TestIntegrationSlowClientsDoNotStallGunicorn(t *testing.T) {
	t.Parallel()
	dir, origin := t.TempDir(), freeAddr(t)
	writeIn(t, dir, "site_app.py", wsgiApp)
	startListener(t, origin, "gunicorn", "--workers", "2", "--timeout", "0", "--bind", origin, "--chdir", dir, "site_app:app")
	pattern := make([]byte, downloadSize)
	for i := range pattern {
		pattern[i] = byte(i)
	}
	behindBothProxies(t, origin, func(p frontProxy) {
		p.uploadChunked()

		body := noise(2_000_000)
		var uploads [2]*pacedClient
		var downloads [2]*http.Response
		for i := range 2 {
			uploads[i] = p.begin("PUT", "/", "Content-Length: "+strconv.Itoa(len(body)), "Expect: 100-continue")
			uploads[i].await(http.StatusContinue)
			uploads[i].send(body[:len(body)/2])
		}
		for i := range 2 {
			downloads[i] = p.begin("GET", "/download?"+strconv.Itoa(downloadSize)).await(http.StatusOK)
		}
		p.begin("GET", "/").wantReceipt(nil)
		// If the proxy had freed a worker by dropping a slow client, that client would fail now.
		for i := range 2 {
			uploads[i].send(body[len(body)/2:])
			uploads[i].wantReceipt(body)
			if got, err := io.ReadAll(downloads[i].Body); !bytes.Equal(got, pattern) || err != nil {
				p.Errorf("a slow download has %d bytes: %v", len(got), err)
			}
		}
	})
}

// writeImage writes an image with one layer of the given size in skopeo's "dir" format. It returns
// the directory and the layer's digest.
func writeImage(t *testing.T, size int) (dir, layerDigest string) {
	dir = t.TempDir()
	blob := func(mediaType string, data []byte) (descriptor, digest string) {
		digest = fmt.Sprintf("%x", sha256.Sum256(data))
		if err := os.WriteFile(filepath.Join(dir, digest), data, 0o600); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf(`{"mediaType":"application/vnd.docker.%s","size":%d,"digest":"sha256:%s"}`, mediaType, len(data), digest), digest
	}
	packed, content := bytes.NewBuffer(make([]byte, 0, size+size/100)), noise(size)
	w, _ := gzip.NewWriterLevel(packed, gzip.NoCompression)
	w.Write(content)
	w.Close()
	layer, layerDigest := blob("image.rootfs.diff.tar.gzip", packed.Bytes())
	config, _ := blob("container.image.v1+json", fmt.Appendf(nil,
		`{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:%x"]}}`, sha256.Sum256(content)))
	writeIn(t, dir, "manifest.json", `{"schemaVersion":2,"mediaType":"application/vnd.docker.distribution.manifest.v2+json",`+
		`"config":`+config+`,"layers":[`+layer+`]}`)
	return dir, layerDigest
}

func TestIntegrationRegistryAcceptsLargeLayersAgain(t *testing.T) {
	t.Parallel()
	dir, origin := t.TempDir(), freeAddr(t)
	config := writeIn(t, dir, "registry.yaml", fmt.Sprintf("version: 0.1\nlog: {level: error, accesslog: {disabled: true}}\nhttp: {addr: %q}\n"+
		"storage: {filesystem: {rootdirectory: %q}, delete: {enabled: true}}\n", origin, dir))
	startListener(t, origin, "docker-registry", "serve", config)
	image, layer := writeImage(t, 150<<20)
	stored := filepath.Join(dir, "docker/registry/v2/blobs/sha256", layer[:2], layer, "data")
	const remote = "docker://" + siteHost + "/app:1"
	behindBothProxies(t, origin, func(p frontProxy) {
		home := p.TempDir()
		run := func(program string, args ...string) {
			p.Helper()
			cmd := exec.Command(needProgram(p.T, program), args...)
			// The proxy variables send skopeo's requests to the front proxy without resolving siteHost.
			// The user ID keeps its cache in the home directory even when it runs as root.
			cmd.Env = []string{"HOME=" + home, "XDG_RUNTIME_DIR=" + home, "_CONTAINERS_ROOTLESS_UID=1", "HTTP_PROXY=" + p.addr, "HTTPS_PROXY=" + p.addr}
			if out, err := cmd.CombinedOutput(); err != nil {
				p.Fatalf("%s %s: %v\n%s", program, args, err, out)
			}
		}
		for push := range 2 {
			run("skopeo", "--insecure-policy", "copy", "--dest-tls-verify=false", "dir:"+image, remote)
			if info, err := os.Stat(stored); err != nil || info.Size() < 150<<20 {
				p.Fatalf("push %d did not store the layer: %v", push+1, err)
			}
			if push == 0 {
				run("skopeo", "--insecure-policy", "copy", "--src-tls-verify=false", remote, "dir:"+filepath.Join(home, "pulled"))
				p.begin("HEAD", "/v2/app/blobs/sha256:"+layer).await(http.StatusOK) // cacheable for a year
			}
			run("skopeo", "delete", "--tls-verify=false", remote)
			run("docker-registry", "garbage-collect", config)
			if _, err := os.Stat(stored); err == nil {
				p.Fatal("garbage collection kept the layer")
			}
		}
	})
}

// bufferUsage returns the memory and disk that a server reports for its buffers.
func (m *machine) bufferUsage() (memory, disk int64) {
	m.t.Helper()
	res, err := http.Get("http://" + m.admin + "/metrics")
	m.must(err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	m.must(err)
	value := func(medium string) int64 {
		var v float64
		_, rest, _ := strings.Cut(string(text), `guardyn_edge_buffer_bytes{medium="`+medium+`"} `)
		_, err := fmt.Sscan(rest, &v)
		m.must(err)
		return int64(v)
	}
	return value("memory"), value("disk")
}

// bufferFiles returns the size of the server's open files in its buffer directory.
func (m *machine) bufferFiles() (size int64) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", m.server.Cmd.Process.Pid))
	for _, link := range links {
		if target, _ := os.Readlink(link); strings.HasPrefix(target, m.data) && strings.Contains(target, "/buffers/") {
			if info, err := os.Stat(link); err == nil {
				size += info.Size()
			}
		}
	}
	return size
}

func TestIntegrationSlowUploadsStayWithinLimits(t *testing.T) {
	t.Parallel()
	const (
		uploads, sent, mib = 1000, 512 << 10, 1 << 20
		// A zone's shares of the documented memory and of the configured disk.
		memoryShare, diskShare = 48 * mib, 480 * mib
		// perUpload covers the copy buffer, the connection and the garbage collector's slack.
		perUpload = 128 << 10
		// Clients and sites have smaller shares than their zone, so filling it takes several of each.
		clients, otherSite = 10, "other.example.com"
	)
	origin := startOrigin(t)
	m := startSite(t, origin, "GUARDYN_BUFFER_DISK=640MiB")
	m.gdn("site", "add", otherSite, "--origin", "http://"+origin, "--no-tls")
	m.gdn("apply", "--wait")
	p, part, before := frontProxy{t, m.http}, noise(sent), m.residentKiB()
	for i := range uploads {
		p.beginFrom(clientAddress(i%clients), siteHost, "PUT", "/", "Content-Length: "+strconv.Itoa(sent+1)).send(part)
	}
	m.await("all uploads buffered", func() error {
		if memory, disk := m.bufferUsage(); memory != memoryShare || disk != uploads*sent-memory || disk != m.bufferFiles() {
			return fmt.Errorf("%d bytes in memory, %d on disk and %d in files", memory, disk, m.bufferFiles())
		}
		return nil
	})
	grown := (m.residentKiB() - before) << 10
	if t.Logf("resident memory grew by %d MiB", grown/mib); grown > memoryShare+uploads*perUpload {
		t.Error("that exceeds the limits")
	}

	rest := diskShare - int(m.bufferFiles())
	last := p.beginFrom(clientAddress(clients), otherSite, "PUT", "/", "Transfer-Encoding: chunked")
	last.send(fmt.Appendf(nil, "%x\r\n%s", rest+1, make([]byte, rest)))
	m.await("the share used up", func() error {
		if size := m.bufferFiles(); size != diskShare {
			return fmt.Errorf("the files hold %d bytes", size)
		}
		return nil
	})
	last.send([]byte("x"))
	last.await(http.StatusServiceUnavailable)
	m.awaitLog("raise GUARDYN_BUFFER_DISK")
	m.must(postPage(m.client(false, false), "http"))

	m.server.Kill()
	dirs, _ := filepath.Glob(filepath.Join(m.data, "*", "buffers"))
	if len(dirs) != 1 {
		t.Fatalf("the buffer directories are %q", dirs)
	}
	wantEmpty := func(when string) {
		if left, err := os.ReadDir(dirs[0]); len(left) > 0 || err != nil {
			t.Errorf("%d files are left %s: %v", len(left), when, err)
		}
	}
	wantEmpty("after SIGKILL")
	writeIn(t, dirs[0], "body-1", "") // as if the process had died before it could unlink the file
	m.standalone(nil, "--allow-origins", "127.0.0.1")
	wantEmpty("after the restart")
	again := p.begin("PUT", "/", "Content-Length: "+strconv.Itoa(sent))
	again.send(part)
	again.await(http.StatusOK)
}

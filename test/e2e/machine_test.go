package e2e_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

const siteHost = "www.example.com"

// machine is a home directory with a gdn binary and reserved ports. Its commands get no GUARDYN_
// variables.
type machine struct {
	t                            testing.TB
	binary, home, data           string
	http, https, dns, admin, api string
	roots                        *x509.CertPool
	server                       *process
}

func newMachine(t testing.TB, binary string) *machine {
	home := t.TempDir()
	m := &machine{
		t: t, home: home, binary: filepath.Join(home, "gdn"), data: filepath.Join(home, "data"), roots: x509.NewCertPool(),
		http: freeAddr(t), https: freeAddr(t), dns: freeAddr(t), admin: freeAddr(t), api: freeAddr(t),
	}
	m.must(os.Symlink(binary, m.binary))
	return m
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) await(what string, ok func() error) {
	m.t.Helper()
	testwait.Eventually(m.t, what, ok)
}

func (m *machine) awaitLog(text string) {
	m.t.Helper()
	m.await("log line", func() error {
		if !strings.Contains(m.server.Output.String(), text) {
			return fmt.Errorf("no %q", text)
		}
		return nil
	})
}

func (m *machine) file(name, content string) string {
	return (&fleet{t: m.t, dir: m.home}).file(name, content)
}

func (m *machine) standaloneArgs(flags ...string) []string {
	return append([]string{"standalone", "--data", m.data, "--http", m.http, "--https", m.https, "--admin", m.admin, "--api", m.api}, flags...)
}

func (m *machine) standalone(env []string, flags ...string) {
	m.t.Helper()
	m.server = startBinary(m.t, m.binary, "standalone", append(env, "HOME="+m.home, "XDG_CONFIG_HOME="), m.standaloneArgs(flags...)...)
	m.awaitLog("Ready.")
}

// join starts a node from an environment file, and returns its variables.
func (m *machine) join(file string, extra ...string) (env []string) {
	m.t.Helper()
	for line := range strings.Lines(file) {
		if line[0] != '#' {
			env = append(env, strings.TrimSpace(line))
		}
	}
	env = append(append(env, "GUARDYN_STATE_DIR="+m.data, "GUARDYN_HTTP_LISTEN="+m.http, "GUARDYN_HTTPS_LISTEN="+m.https,
		"GUARDYN_DNS_LISTEN="+m.dns, "GUARDYN_ADMIN_LISTEN="+m.admin), extra...)
	m.server = startBinary(m.t, m.binary, "node", env, "edge")
	m.await("node ready", func() error { return httpOK("http://" + m.admin + "/readyz") })
	return env
}

// residentKiB returns the resident memory of the server.
func (m *machine) residentKiB() (pages int) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", m.server.Cmd.Process.Pid))
	m.must(err)
	_, err = fmt.Sscan(string(text), new(int), &pages)
	m.must(err)
	return pages * os.Getpagesize() / 1024
}

func (m *machine) stop() {
	m.t.Helper()
	m.must(m.server.Cmd.Process.Signal(syscall.SIGTERM))
	if <-m.server.Ended; !m.server.Cmd.ProcessState.Success() {
		m.t.Errorf("the server ended with %s", m.server.Cmd.ProcessState)
	}
}

func (m *machine) try(env []string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(m.binary, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = m.home, append([]string{"HOME=" + m.home}, env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", args[0], err, &stderr)
	}
	return string(out), err
}

func (m *machine) gdn(args ...string) string {
	m.t.Helper()
	out, err := m.try(nil, args...)
	m.must(err)
	return out
}

func (m *machine) fails(want string, env []string, args ...string) {
	m.t.Helper()
	if _, err := m.try(env, args...); err == nil || !strings.Contains(err.Error(), want) {
		m.t.Errorf("gdn %s: got %v, want an error with %q", args, err, want)
	}
}

// restart runs gdn restart, with env as the new environment unless it is nil.
func (m *machine) restart(env []string) (*os.Process, error) {
	cmd := exec.Command(gdn, "restart", m.data, "--json", fmt.Sprintf("--update-env=%t", env != nil))
	cmd.Env = testproc.Environ(env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	var started struct{ PID int }
	m.must(json.Unmarshal(out, &started))
	return m.adopt(started.PID), nil
}

// adopt makes a replacement process end with the test.
func (m *machine) adopt(pid int) *os.Process {
	if pid <= 1 {
		m.t.Fatalf("invalid process ID %d", pid)
	}
	p, err := os.FindProcess(pid)
	m.must(err)
	m.t.Cleanup(func() { _ = p.Kill() })
	return p
}

// certificate writes a certificate for host that the machine's clients trust.
func (m *machine) certificate(host string) (certFile, keyFile string) {
	cert, key := selfSigned(host)
	m.roots.AppendCertsFromPEM(cert)
	return m.file(host+".pem", string(cert)), m.file(host+".key", string(key))
}

// publish serves siteHost with an uploaded certificate.
func (m *machine) publish(origin string) {
	m.t.Helper()
	cert, key := m.certificate(siteHost)
	m.gdn("site", "add", siteHost, "--origin", origin, "--no-tls")
	m.gdn("tls", "add", "example.com", siteHost, "--cert", cert, "--key", key)
	m.gdn("apply", "--wait")
	m.await("site served", func() error { return postPage(m.client(false, false), "https") })
}

// client returns a client that sends every request to this machine.
func (m *machine) client(h2, keepAlive bool) *http.Client {
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: m.roots}, ForceAttemptHTTP2: h2, DisableKeepAlives: !keepAlive,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			to := m.http
			if strings.HasSuffix(address, ":443") {
				to = m.https
			}
			return new(net.Dialer).DialContext(ctx, network, to)
		},
	}
	m.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: 3 * time.Minute}
}

// postPage requests the site's page with POST, which net/http does not retry on a broken connection.
func postPage(c *http.Client, scheme string) error {
	resp, err := c.Post(scheme+"://"+siteHost+"/", "text/plain", strings.NewReader("hello"))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || string(body) != "origin "+siteHost+" /\n") {
		err = fmt.Errorf("%s: %q", resp.Status, body)
	}
	return err
}

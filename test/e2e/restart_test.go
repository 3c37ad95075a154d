package e2e_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// restartRig is a node with a published site, whose streams stay open until finish is closed.
type restartRig struct {
	*machine
	control *machine
	env     []string
	finish  chan struct{}
}

func newRestartRig(t *testing.T, env ...string) *restartRig {
	r := &restartRig{machine: newMachine(t, gdn), control: newMachine(t, gdn), finish: make(chan struct{})}
	origin := httptest.NewServer(http.HandlerFunc(r.serveOrigin))
	t.Cleanup(origin.Close)
	r.control.standalone(nil, "--allow-origins", "127.0.0.1")
	r.control.publish(origin.URL)
	r.roots = r.control.roots
	r.env = r.join(r.control.gdn("node", "add", "edge", "--env", "--addresses", "127.0.0.1"),
		append(env, "GUARDYN_RATE_LIMIT_EXEMPT=127.0.0.1")...)
	return r
}

func (r *restartRig) serveOrigin(w http.ResponseWriter, req *http.Request) {
	switch req.URL.Path {
	case "/events":
		w.Header().Set("Content-Type", "text/event-stream")
		_ = http.NewResponseController(w).Flush()
		select {
		case <-r.finish:
			fmt.Fprint(w, "data: done\n\n")
		case <-req.Context().Done():
		}
	case "/socket":
		if c, err := websocket.Accept(w, req, nil); err == nil {
			defer c.CloseNow()
			_, _, _ = c.Read(r.t.Context()) // completes the closing handshake
		}
	default:
		_, _ = io.Copy(io.Discard, req.Body)
		fmt.Fprintf(w, "origin %s %s\n", req.Host, req.URL.Path)
	}
}

// openStream returns a function that reads an event stream to its end.
func (r *restartRig) openStream(h2 bool) func() error {
	resp, err := r.client(h2, true).Get("https://" + siteHost + "/events")
	r.must(err)
	return func() error {
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "data: done\n\n" {
			return fmt.Errorf("the stream ended with %q, %v", body, err)
		}
		return nil
	}
}

func (r *restartRig) query(network, name string) error {
	client := &dns.Client{Net: network, Timeout: 30 * time.Second}
	answer, _, err := client.Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeA), r.dns)
	if err == nil && len(answer.Answer) != 1 {
		err = fmt.Errorf("unexpected answer: %s", answer)
	}
	return err
}

// startLoad sends every kind of traffic until stop is called. Any error fails the test.
func (r *restartRig) startLoad() (stop func()) {
	clients := map[string]func() error{
		"DNS over UDP": func() error { return r.query("udp", siteHost) },
		"DNS over TCP": func() error { return r.query("tcp", siteHost) },
	}
	for _, keepAlive := range []bool{false, true} {
		for protocol, scheme := range map[string]string{"HTTP": "http", "HTTPS": "https", "HTTP/2": "https"} {
			c := r.client(protocol == "HTTP/2", keepAlive)
			clients[fmt.Sprint(protocol, ", keep-alive ", keepAlive)] = func() error { return postPage(c, scheme) }
		}
	}
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	for name, send := range clients {
		running.Go(func() {
			n := 0
			for tick := time.Tick(5 * time.Millisecond); n == 0 || ctx.Err() == nil; <-tick {
				n++
				if err := send(); err != nil {
					r.t.Errorf("%s: request %d: %v", name, n, err)
					return
				}
			}
			r.t.Logf("%s: %d requests", name, n)
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// wantUpdates checks that the node still follows the control plane.
func (r *restartRig) wantUpdates(label string) {
	r.control.gdn("record", "add", "example.com", label, "A", "127.0.0.1")
	r.control.gdn("apply")
	r.await("new record", func() error { return r.query("udp", label+".example.com") })
}

func TestRestartsUnderLoad(t *testing.T) {
	t.Parallel()
	r := newRestartRig(t)
	streams := []func() error{r.openStream(false), r.openStream(true)}
	stop := r.startLoad()
	defer stop()
	last, err := r.restart(nil)
	r.must(err)
	socket, _, err := websocket.Dial(t.Context(), "ws://"+siteHost+"/socket", &websocket.DialOptions{HTTPClient: r.client(false, true)})
	r.must(err)
	for range 19 {
		// The old process has accepted this connection, but its request arrives after the restart.
		early, err := net.Dial("tcp", r.http)
		r.must(err)
		last, err = r.restart(nil)
		r.must(err)
		r.must(httpOK("http://" + r.admin + "/readyz"))
		fmt.Fprintf(early, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", siteHost)
		if line, err := bufio.NewReader(early).ReadString('\n'); line != "HTTP/1.1 200 OK\r\n" {
			t.Fatalf("a late request got %q, %v", line, err)
		}
		r.must(early.Close())
	}
	r.wantUpdates("after")
	stop()
	close(r.finish)
	r.must(errors.Join(streams[0](), streams[1](), socket.Close(websocket.StatusNormalClosure, "")))
	r.must(last.Signal(syscall.SIGTERM))
	<-r.server.Ended // all 21 processes have closed the shared output
	if log := r.server.Output.String(); strings.Contains(log, "level=ERROR") || strings.Contains(log, "\nerror:") {
		t.Error("a process logged an error")
	}
}

func TestFailedRestartKeepsServing(t *testing.T) {
	t.Parallel()
	r := newRestartRig(t)
	stream := r.openStream(false)
	defer r.startLoad()()
	wantFailure := func(env []string, want string) {
		t.Helper()
		if _, err := r.restart(env); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want an error with %q", err, want)
		}
	}
	stranger, err := seal.GenerateSigningKey()
	r.must(err)
	wantFailure(append(r.env, "GUARDYN_CACHE_MEMORY=lots"), "GUARDYN_CACHE_MEMORY")
	wantFailure(append(r.env, "GUARDYN_CONFIG_PUBLIC_KEYS="+stranger.Public().String()), "cannot load the stored snapshot")
	wantFailure(append(r.env, "GUARDYN_ADMIN_LISTEN="+r.control.admin), "address already in use")
	r.must(os.Remove(r.binary))
	wantFailure(nil, "no such file")
	r.must(os.WriteFile(r.binary, []byte("#!/bin/sh\nexit 1\n"), 0o700))
	wantFailure(nil, "the new process failed")
	r.wantUpdates("resumed")

	r.must(errors.Join(os.Remove(r.binary), os.Symlink(gdn, r.binary)))
	moved := freeAddr(t)
	_, err = r.restart(append(r.env, "GUARDYN_ADMIN_LISTEN="+moved))
	r.must(err)
	r.must(httpOK("http://" + moved + "/readyz"))
	r.await("old address closed", func() error {
		l, err := net.Listen("tcp", r.admin)
		if err != nil {
			return err
		}
		return l.Close()
	})
	close(r.finish)
	r.must(stream())
}

func TestSignals(t *testing.T) {
	t.Parallel()
	log, address := filepath.Join(t.TempDir(), "access.log"), fmt.Sprint("@guardyn-test-notify-", os.Getpid())
	systemd, err := net.ListenPacket("unixgram", address)
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	r := newRestartRig(t, "NOTIFY_SOCKET="+address, "GUARDYN_ACCESS_LOG="+log, "GUARDYN_DRAIN_TIMEOUT=1s", "GUARDYN_SHUTDOWN_DELAY=1h")
	notified := func(format string, values ...any) {
		t.Helper()
		r.must(systemd.SetDeadline(time.Now().Add(time.Minute)))
		buf := make([]byte, 100)
		n, _, err := systemd.ReadFrom(buf)
		r.must(err)
		_, err = fmt.Sscanf(string(buf[:n]), format, values...)
		r.must(err)
	}
	notified("READY=1")

	r.must(os.Rename(log, log+".1"))
	r.must(r.server.Cmd.Process.Signal(syscall.SIGHUP))
	r.awaitLog("reopened log files")
	r.must(postPage(r.client(false, false), "http"))
	r.await("record in the new log", func() error {
		if text, err := os.ReadFile(log); !strings.Contains(string(text), siteHost) {
			return fmt.Errorf("%q, %v", text, err)
		}
		return nil
	})

	stream := r.openStream(false)
	r.must(r.server.Cmd.Process.Signal(syscall.SIGUSR2))
	var pid int
	notified("MAINPID=%d", &pid)
	next := r.adopt(pid)
	r.awaitLog("the drain timeout has passed")
	if stream() == nil {
		t.Error("the stream outlived the drain timeout")
	}

	r.must(next.Signal(syscall.SIGTERM))
	notified("STOPPING=1")
	resp, err := http.Get("http://" + r.admin + "/readyz")
	r.must(err)
	if resp.Body.Close(); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("/readyz returned %s during the shutdown delay", resp.Status)
	}
	r.must(errors.Join(postPage(r.client(false, false), "http"), r.query("udp", siteHost), httpOK("http://"+r.admin+"/healthz")))
}

// TestSocketActivation stops and starts a node while the test holds its sockets, as systemd would.
func TestSocketActivation(t *testing.T) {
	t.Parallel()
	r := newRestartRig(t)
	r.stop()
	var files []*os.File
	hold := func(socket io.Closer, err error) {
		r.must(err)
		f, err := socket.(interface{ File() (*os.File, error) }).File()
		r.must(errors.Join(err, socket.Close()))
		t.Cleanup(func() { f.Close() })
		files = append(files, f)
	}
	hold(net.ListenPacket("udp", r.dns))
	for _, address := range []string{r.https, r.dns, r.http} {
		hold(net.Listen("tcp", address))
	}
	stop := r.startLoad()
	defer stop()
	for i := range 4 {
		var output testproc.Output
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `LISTEN_PID=$$ LISTEN_FDS=4 exec "$0" edge`, gdn)
		cmd.Env, cmd.ExtraFiles, cmd.Stderr = r.env, files, &output
		r.must(cmd.Start())
		r.must(postPage(r.client(true, false), "https"))
		if i == 3 {
			stop()
		}
		if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
			t.Fatalf("%v\n%s", err, &output)
		}
	}
}

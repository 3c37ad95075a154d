//go:build integration && linux

package e2e_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/support/marks"
	"github.com/guardyn-edge/guardyn/test/support/testacme"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// lan is a bridge for 10.0.0.0/24 in the namespace of runIsolated, which has no route out. The test, with
// its visitors, origins and CA, is on the bridge. Each server has a network namespace of its own.
type lan struct {
	t       *testing.T
	ca      *testacme.CA
	servers int
}

// The test serves an origin at each of these addresses.
const (
	lanOrigin      = "10.0.0.1:3000"
	lanOtherOrigin = "10.0.0.9:3000"
)

func newLAN(t *testing.T) *lan {
	if os.Getenv(envIsolated) == "" {
		t.Fatal("a lan needs runIsolated")
	}
	l := &lan{t: t, ca: testacme.Start(t, testacme.Options{HTTPPort: 80})}
	l.shell(`ip link add lan address 02:00:00:00:00:01 type bridge; ip addr add 10.0.0.1/24 dev lan; ip addr add 10.0.0.9/24 dev lan; ip link set lan up`)
	listener, err := net.Listen("tcp", ":3000")
	if err != nil {
		t.Fatal(err)
	}
	origin := &http.Server{Handler: http.HandlerFunc(marks.Origin)}
	go func() { _ = origin.Serve(listener) }()
	t.Cleanup(func() { _ = origin.Close() })
	return l
}

func (l *lan) shell(format string, args ...any) {
	l.t.Helper()
	if out, err := exec.Command("sh", "-exc", fmt.Sprintf(format, args...)).CombinedOutput(); err != nil {
		l.t.Fatalf("%v\n%s", err, out)
	}
}

// lanServer is a machine whose gdn runs in its namespace, with the default ports.
type lanServer struct {
	*machine
	lan             *lan
	address         netip.Addr
	namespace, link string
}

// server adds the machine 10.0.0.host. Its gdn runs binary.
func (l *lan) server(host byte, binary string) *lanServer {
	l.servers++
	home, address := l.t.TempDir(), netip.AddrFrom4([4]byte{10, 0, 0, host})
	s := &lanServer{lan: l, address: address, link: fmt.Sprint("server", l.servers), machine: &machine{
		t: l.t, home: home, binary: filepath.Join(home, "gdn"), data: filepath.Join(home, "guardyn"), roots: l.ca.Roots,
		http: address.String() + ":80", https: address.String() + ":443",
	}}
	thread := s.createNamespace()
	s.namespace = fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), thread)
	// A replacement has the same MAC address, so that no neighbour cache is stale.
	l.shell(`ip link add %[1]s type veth peer name eth0 address 02:00:00:00:00:%02x netns %d; ip link set %[1]s master lan up`, s.link, host, thread)
	l.shell(`nsenter --net=%s sh -ec 'ip link set lo up; ip addr add %s/24 dev eth0; ip link set eth0 up'`, s.namespace, address)
	s.must(os.WriteFile(s.binary, fmt.Appendf(nil, "#!/bin/sh\nexec nsenter --net=%s %s \"$@\"\n", s.namespace, binary), 0o700))
	return s
}

// createNamespace returns the ID of a thread in a new namespace. The CA's certificate is only for loopback,
// so that thread accepts the connections to it.
func (s *lanServer) createNamespace() (thread int) {
	directory, err := url.Parse(s.lan.ca.Directory)
	s.must(err)
	var listener net.Listener
	created := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		thread = syscall.Gettid()
		err := syscall.Unshare(syscall.CLONE_NEWNET)
		if err == nil {
			listener, err = net.Listen("tcp4", ":"+directory.Port())
		}
		created <- err
		for err == nil {
			var conn net.Conn
			if conn, err = listener.Accept(); err == nil {
				go balance(s.t.Context(), conn, []string{directory.Host}, false)
			}
		}
	}()
	s.must(<-created)
	s.t.Cleanup(func() { _ = listener.Close() })
	return thread
}

// start runs a shell command that stays in the foreground, and waits until it prints a text.
func (s *lanServer) start(command, text string, env ...string) {
	s.t.Helper()
	env = append(env, "HOME="+s.home, "XDG_CONFIG_HOME=", "PATH="+s.home+":"+os.Getenv("PATH"))
	cmd := testproc.Command("sh", env, "-c", "exec "+command)
	cmd.Dir = s.home
	s.server = testproc.Start(s.t, s.address.String(), cmd)
	s.t.Cleanup(s.kill)
	s.awaitLog(text)
}

// kill ends the processes in the server's namespace, including those that gdn restart has started.
func (s *lanServer) kill() {
	own, err := os.Readlink(s.namespace)
	s.must(err)
	paths, _ := filepath.Glob("/proc/[0-9]*/ns/net")
	for _, path := range paths {
		var pid int
		_, _ = fmt.Sscanf(path, "/proc/%d/", &pid)
		if namespace, _ := os.Readlink(path); namespace == own && pid > 1 && pid != os.Getpid() {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	<-s.server.Ended
}

// destroy takes the server off the network without a last packet.
func (s *lanServer) destroy() {
	s.lan.shell("ip link del %s", s.link)
	s.kill()
}

// wantStatus requests the front page of a host over verified HTTPS, on a new connection.
func (s *lanServer) wantStatus(host string, want int) func() error {
	client := s.client(false, false)
	return func() error {
		resp, err := client.Get("https://" + host + "/")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != want {
			return fmt.Errorf("%s at %s: got %s, want %d", host, s.address, resp.Status, want)
		}
		return nil
	}
}

// keepChecking fails the test if check fails at any time before stop is called.
func (l *lan) keepChecking(check func() error) (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		passed := 0
		for ; wait.Sleep(ctx, 50*time.Millisecond); passed++ {
			if err := check(); err != nil {
				l.t.Errorf("at %s: %v", time.Now().Format(time.StampMilli), err)
				break
			}
		}
		l.t.Logf("%d requests passed", passed)
	})
	return func() {
		cancel()
		running.Wait()
	}
}

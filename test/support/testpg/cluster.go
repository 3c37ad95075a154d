package testpg

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/guardyn-edge/guardyn/test/support/suite"
)

// ErrNotInstalled means that the PostgreSQL server binaries were not found.
var ErrNotInstalled = errors.New("PostgreSQL is not installed: apt-get install postgresql (no initdb in PATH or under /usr/lib/postgresql)")

// Options configures a Cluster.
type Options struct {
	// Durable enables fsync, as in production. By default commits do not wait for the disk.
	Durable bool
	// StandbyOf makes the cluster an asynchronous streaming replica of another one.
	StandbyOf *Cluster
	// TLSPort adds a port on 127.0.0.1 that requires TLS and a password; see [Cluster.Certificate].
	TLSPort string
	// DefaultLimit keeps PostgreSQL's default max_connections. Otherwise it is 500.
	DefaultLimit bool
}

// Cluster is a private PostgreSQL server. By default it listens only on a Unix socket in its
// directory, so several can run at once.
type Cluster struct {
	dir    string
	port   string
	server *os.Process
	exited chan struct{} // closed when the server is gone
	log    *tail
	start  func(context.Context) error // runs the server on the existing data
}

// Start creates a cluster in a temporary directory and waits until it accepts connections. If the
// caller is root, the server runs as the postgres user. The caller must call Stop. On Linux the
// server also exits if this process dies.
func Start(ctx context.Context, o Options) (_ *Cluster, err error) {
	if err := suite.Require("PostgreSQL"); err != nil {
		return nil, err
	}
	bin, err := binaries()
	if err != nil {
		return nil, err
	}
	as, err := serverUser()
	if err != nil {
		return nil, err
	}
	base := os.TempDir()
	if as != nil && base != "/dev/shm" {
		base = "/tmp" // the postgres user may have no access to root's temporary directory
	}
	dir, err := os.MkdirTemp(base, "guardyn-postgres-")
	if err != nil {
		return nil, err
	}
	c := &Cluster{dir: dir, port: cmp.Or(o.TLSPort, "5432"), exited: make(chan struct{}), log: &tail{most: 16 << 10}}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	if as != nil {
		if err := os.Chown(dir, int(as.Uid), int(as.Gid)); err != nil {
			return nil, err
		}
	}
	initdb := exec.CommandContext(ctx, filepath.Join(bin, "initdb"), "-D", filepath.Join(dir, "data"), "-U", "postgres",
		"-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C")
	if o.StandbyOf != nil {
		initdb = exec.CommandContext(ctx, filepath.Join(bin, "pg_basebackup"), "-D", filepath.Join(dir, "data"), "-U", "postgres",
			"-h", o.StandbyOf.dir, "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
	}
	c.prepare(initdb, as)
	if out, err := initdb.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", filepath.Base(initdb.Path), err, out)
	}
	c.start = func(ctx context.Context) error { return c.serve(ctx, filepath.Join(bin, "postgres"), as, o) }
	return c, c.start(ctx)
}

// Halt shuts the server down and keeps its data for Resume.
func (c *Cluster) Halt() error {
	if err := c.server.Signal(syscall.SIGINT); err != nil {
		return err
	}
	<-c.exited
	return nil
}

// Kill ends the server and all its processes with SIGKILL, and keeps its data for Resume. It needs Linux.
func (c *Cluster) Kill() error {
	// A stopped server starts no process, and reaps none whose ID could then be reused.
	if err := c.server.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	statuses, _ := filepath.Glob("/proc/[0-9]*/status") // the pattern is valid
	for _, path := range statuses {
		status, _ := os.ReadFile(path) // a process can end at any time
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		if err == nil && bytes.Contains(status, fmt.Appendf(nil, "\nPPid:\t%d\n", c.server.Pid)) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	if err := c.server.Kill(); err != nil {
		return err
	}
	<-c.exited
	return nil
}

// Resume starts a halted server, and waits until it accepts connections.
func (c *Cluster) Resume(ctx context.Context) error {
	c.exited = make(chan struct{})
	return c.start(ctx)
}

func (c *Cluster) prepare(cmd *exec.Cmd, as *syscall.Credential) {
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "TZ=UTC"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: as}
}

// serve starts the server and waits until its log says that it is ready.
func (c *Cluster) serve(ctx context.Context, postgres string, as *syscall.Credential, o Options) error {
	args := []string{
		"-D", filepath.Join(c.dir, "data"), "-k", c.dir, "-p", c.port,
		"-c", "listen_addresses=", "-c", "log_destination=stderr", "-c", "logging_collector=off",
		"-c", "max_wal_size=256MB",
	}
	if !o.DefaultLimit {
		args = append(args, "-c", "max_connections=500")
	}
	if !o.Durable {
		args = append(args, "-c", "fsync=off", "-c", "full_page_writes=off")
	}
	if o.TLSPort != "" {
		if err := c.requireTLS(as); err != nil {
			return err
		}
		args = append(args, "-c", "listen_addresses=127.0.0.1", "-c", "ssl=on")
	}
	return c.run(ctx, exec.Command(postgres, args...), as, "database system is ready to accept")
}

// Certificate returns the path of the self-signed certificate for Options.TLSPort.
func (c *Cluster) Certificate() string { return filepath.Join(c.dir, "data", "server.crt") }

func (c *Cluster) requireTLS(as *syscall.Credential) error {
	cmd := exec.Command("openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
		"-subj", "/CN=127.0.0.1", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "data/server.key", "-out", c.Certificate())
	c.prepare(cmd, as)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("openssl: %w\n%s", err, out)
	}
	const rules = "local all all trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n"
	return os.WriteFile(filepath.Join(c.dir, "data", "pg_hba.conf"), []byte(rules), 0o600)
}

// run starts a server process and waits until it logs readyText.
func (c *Cluster) run(ctx context.Context, cmd *exec.Cmd, as *syscall.Credential, readyText string) error {
	c.prepare(cmd, as)
	endWithParent(cmd.SysProcAttr)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	ready := make(chan struct{})
	started := make(chan error, 1)
	go func() {
		// Pdeathsig fires when the starting thread exits, so keep this thread alive.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err != nil {
			return
		}
		c.log.follow(stderr, readyText, ready)
		_ = cmd.Wait() // the log explains any failure
		close(c.exited)
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("start %s: %w", cmd.Path, err)
	}
	c.server = cmd.Process
	select {
	case <-ready:
		return nil
	case <-c.exited:
		return fmt.Errorf("%s ended before it was ready:\n%s", cmd.Path, c.log)
	case <-ctx.Done():
		return errors.Join(fmt.Errorf("wait for postgres: %w\n%s", ctx.Err(), c.log), c.Stop())
	}
}

// Stop shuts the server down immediately and removes its directory.
func (c *Cluster) Stop() error {
	err := c.server.Signal(syscall.SIGQUIT) // immediate shutdown; the data is discarded anyway
	if errors.Is(err, os.ErrProcessDone) {
		err = nil
	}
	if err == nil {
		<-c.exited
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}

// URL returns a superuser connection URL for the named database.
func (c *Cluster) URL(database string) string {
	u := url.URL{Scheme: "postgres", Path: "/" + database, RawQuery: url.Values{"host": {c.dir}, "user": {"postgres"}}.Encode()}
	if c.port != "5432" {
		u.RawQuery += "&port=" + c.port
	}
	return u.String()
}

// binaries returns the directory of the server binaries: from PATH, or else the newest installed
// version.
func binaries() (string, error) {
	if initdb, err := exec.LookPath("initdb"); err == nil {
		if _, err := os.Stat(filepath.Join(filepath.Dir(initdb), "pg_basebackup")); err == nil {
			return filepath.Dir(initdb), nil
		}
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if err != nil || len(found) == 0 {
		return "", ErrNotInstalled
	}
	version := func(path string) int {
		n, _ := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(path)))) // non-numeric versions sort first
		return n
	}
	newest := slices.MaxFunc(found, func(a, b string) int { return version(a) - version(b) })
	return filepath.Dir(newest), nil
}

// serverUser returns the postgres user's credentials if this process is root, because PostgreSQL
// refuses to run as root. Otherwise it returns nil.
func serverUser() (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		return nil, fmt.Errorf("PostgreSQL does not run as root, and there is no user to run it as (apt-get install postgresql makes one): %w", err)
	}
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		return nil, err
	}
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	if err != nil {
		return nil, err
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, nil
}

// tail keeps the end of a log.
type tail struct {
	most int // bytes

	mu   sync.Mutex
	last []byte
}

// follow reads r until EOF and closes seen at the first line that contains text.
func (t *tail) follow(r io.Reader, text string, seen chan<- struct{}) {
	lines := bufio.NewReader(r)
	for {
		line, err := lines.ReadString('\n')
		t.mu.Lock()
		t.last = append(t.last, line...)
		if over := len(t.last) - t.most; over > 0 {
			t.last = bytes.Clone(t.last[over:])
		}
		t.mu.Unlock()
		if seen != nil && strings.Contains(line, text) {
			close(seen)
			seen = nil
		}
		if err != nil {
			return
		}
	}
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.last)
}

//go:build integration && realdrills

package realdrills

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

const (
	zoneName = "example.com"
	siteHost = "www.example.com"
	siteURL  = "https://" + siteHost
)

// A server is a gdn standalone with default settings, and the home directory of its operator.
type server struct {
	t            *testing.T
	binary, home string
	http, https  string // listener addresses
	roots        *x509.CertPool
	origins      *origins
	site         *origin // serves the site before the change
	// transcript receives every command with its output, and every failed visit.
	transcript *log.Logger
	trace      trace
}

func startServer(t *testing.T, binary string, origins *origins, flags ...string) *server {
	file, err := os.Create(filepath.Join(t.ArtifactDir(), "transcript.txt"))
	must(t, err)
	t.Cleanup(func() { must(t, file.Close()) })
	s := &server{
		t: t, binary: binary, home: t.TempDir(), http: testport.Addr(t), https: testport.Addr(t),
		roots: rootCA.Pool(), origins: origins, transcript: log.New(file, "", log.Ltime),
	}
	s.transcript.Print(t.Name())
	cmd := s.command("standalone", "--data", s.dataDir(), "--http", s.http, "--https", s.https,
		"--admin", testport.Addr(t), "--api", testport.Addr(t), "--allow-origins", "127.0.0.1")
	cmd.Args = append(cmd.Args, flags...)
	// The process that a restart starts joins this group, so the test's cleanup stops it too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	process := testproc.Start(t, "gdn standalone", cmd)
	must(t, process.Await(func() error {
		if !strings.Contains(process.Output.String(), "Ready.") {
			return errors.New("it has not logged that it is ready")
		}
		return nil
	}))
	return s
}

func (s *server) dataDir() string { return filepath.Join(s.home, "data") }

// restart replaces the server's process, and waits until its API responds again.
func (s *server) restart() {
	s.gdn("restart", s.dataDir())
	testwait.Eventually(s.t, "the API responds after the restart", func() error {
		if out := s.try("status", "--json"); out.exit != 0 {
			return errors.New(string(out.stderr))
		}
		return nil
	})
}

func (s *server) command(args ...string) *exec.Cmd {
	cmd := exec.Command(s.binary, args...)
	cmd.Dir = s.home
	cmd.Env = []string{"HOME=" + s.home}
	return cmd
}

// output is the result of a command.
type output struct {
	stdout, stderr []byte
	exit           int
}

func (s *server) try(args ...string) output {
	s.t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := s.command(args...)
	// A command is too short to need a garbage collector or a second processor, and both cost CPU time.
	cmd.Env = append(cmd.Env, "GOGC=off", "GOMAXPROCS=1")
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if cmd.ProcessState == nil {
		s.t.Fatal(err)
	}
	exit := cmd.ProcessState.ExitCode()
	s.transcript.Printf("$ gdn %s\n%s%s[exit %d]", strings.Join(args, " "), &stdout, &stderr, exit)
	return output{stdout.Bytes(), stderr.Bytes(), exit}
}

// gdn runs a command that must succeed, and returns its standard output.
func (s *server) gdn(args ...string) []byte {
	s.t.Helper()
	out := s.try(args...)
	if out.exit != 0 {
		s.t.Fatalf("gdn %s: exit code %d: %s", strings.Join(args, " "), out.exit, out.stderr)
	}
	return out.stdout
}

func (s *server) file(name, content string) string {
	return writeFile(s.t, filepath.Join(s.home, name), content)
}

func decode[T any](t *testing.T, text []byte) *T {
	t.Helper()
	value := new(T)
	if err := json.Unmarshal(text, value); err != nil {
		t.Fatalf("decode %s: %v", text, err)
	}
	return value
}

// writeFile creates a file with its directories, and returns its path.
func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

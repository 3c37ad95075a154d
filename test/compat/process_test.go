package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testbuild"
	"github.com/guardyn-edge/guardyn/test/support/testdynamo"
	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

const (
	moduleRoot = "../.."
	timeout    = 90 * time.Second
)

var buildDir string

func TestMain(m *testing.M) {
	var err error
	if buildDir, err = os.MkdirTemp("", "guardyn-compat-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(buildDir)
	testdynamo.Main(m)
}

var buildCurrent = sync.OnceValues(func() (string, error) {
	path := filepath.Join(buildDir, "gdn")
	return path, testbuild.Gdn(path)
})

// current returns the path of a binary built from the working tree.
func current(t testing.TB) string {
	t.Helper()
	path, err := buildCurrent()
	check(t, err)
	return path
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func output(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return string(out), err
}

func tool(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	return output(cmd)
}

// gdn is a binary with its working directory and environment.
type gdn struct {
	t           testing.TB
	binary, dir string
	env         []string
	pid         *int          // if set, start stores the process ID here
	limit       time.Duration // of one command
}

func newGDN(t testing.TB, binary string) gdn {
	return gdn{t: t, binary: binary, dir: t.TempDir(), env: []string{"PATH=" + os.Getenv("PATH")}, limit: timeout}
}

func (g gdn) with(env ...string) gdn {
	g.env = slices.Concat(g.env, env)
	return g
}

func (g gdn) command(ctx context.Context, args string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, g.binary, strings.Fields(args)...)
	cmd.Dir, cmd.Env = g.dir, g.env
	return cmd
}

func (g gdn) try(args string) (string, error) {
	ctx, cancel := context.WithTimeout(g.t.Context(), g.limit)
	defer cancel()
	return output(g.command(ctx, args))
}

func (g gdn) run(args string) string {
	g.t.Helper()
	out, err := g.try(args)
	check(g.t, err)
	return out
}

// start runs a server until the test ends or stop is called. It returns once url responds with 200.
func (g gdn) start(args, url string) (stop func()) {
	g.t.Helper()
	p := testproc.Start(g.t, g.binary+" "+args, g.command(context.Background(), args))
	if g.pid != nil {
		*g.pid = p.Cmd.Process.Pid
	}
	stop = func() { p.Stop(timeout) }
	g.t.Cleanup(stop)
	check(g.t, p.Await(func() error {
		_, err := request("GET", url, "", nil)
		return err
	}))
	return stop
}

// request returns the response body. Any status other than 200 is an error.
func request(method, url, body string, header http.Header) (string, error) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header, req.Host, req.Close = header, header.Get("Host"), true
	resp, err := (&http.Client{Timeout: timeout}).Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, data)
	}
	return string(data), err
}

func freeAddr(t testing.TB) string {
	t.Helper()
	addr, release, err := testport.Reserve()
	check(t, err)
	t.Cleanup(release)
	return addr
}

func readFile(t testing.TB, dir, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	check(t, err)
	return string(data)
}

func writeFile(t testing.TB, dir, name, text string) {
	t.Helper()
	check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
}

type object = map[string]any

func decode[T any](t testing.TB, text string) (v T) {
	t.Helper()
	check(t, json.Unmarshal([]byte(text), &v))
	return v
}

func encode(t testing.TB, v any) string {
	data, err := json.MarshalIndent(v, "", " ")
	check(t, err)
	return string(data)
}

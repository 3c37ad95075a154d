//go:build integration

package acceptance

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/provider"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// The programs and the OpenTofu configuration that all tests share.
var gdn, tofu, cliConfig string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "acceptance")
	if err == nil {
		defer os.RemoveAll(dir)
		err = install(dir)
	}
	if err != nil {
		log.Panic(err)
	}
	m.Run()
}

// install builds gdn and a mirror with the provider. GUARDYN_TEST_MIRROR names another mirror.
func install(dir string) (err error) {
	other := os.Getenv("GUARDYN_TEST_TERRAFORM")
	if tofu, err = exec.LookPath(cmp.Or(other, "tofu")); err != nil {
		if other != "" {
			return err
		}
		cache, _ := os.UserCacheDir()
		if tofu, err = exec.LookPath(filepath.Join(cache, "guardyn/tofu/bin/tofu")); err != nil {
			return errors.New("tofu is missing; install it with tools/scripts/need.sh tofu")
		}
	}
	gdn, cliConfig = filepath.Join(dir, "gdn"), filepath.Join(dir, "tofurc")
	// Unlike "go build", "go run" keeps the executable in the build cache.
	build := func(module, pkg, to string) error {
		if out, err := exec.Command("go", "run", "-C", module, "-exec", "cp", pkg, to).CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", to, err, out)
		}
		return nil
	}
	mirror := os.Getenv("GUARDYN_TEST_MIRROR")
	if mirror == "" {
		mirror = filepath.Join(dir, "mirror")
		target := filepath.Join(mirror, provider.Address, "0.0.1", runtime.GOOS+"_"+runtime.GOARCH)
		err = errors.Join(os.MkdirAll(target, 0o755), build("..", ".", filepath.Join(target, "terraform-provider-guardyn")))
	}
	config := fmt.Sprintf("provider_installation {\n  filesystem_mirror {\n    path = %q\n  }\n}\n", mirror)
	return errors.Join(err, build("../..", "./cmd/gdn", gdn), os.WriteFile(cliConfig, []byte(config), 0o644))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fleet is a running "gdn dev" with default settings.
type fleet struct {
	t       testing.TB
	process *testproc.Process
	env     map[string]string
	files   string         // a directory that sites may serve
	api     *client.Client // of the operator
}

func startFleet(t testing.TB) *fleet {
	dir, files := filepath.Join(t.TempDir(), "fleet"), t.TempDir()
	// The resolver is the discard port, so that no lookup of a DS record leaves the machine.
	args := []string{"dev", "--data", dir, "--alias-resolvers", "127.0.0.1:9", "--allow-files", files}
	for _, flag := range strings.Fields("api demo-origin demo-origin2 node1-admin node1-dns node1-http node1-https node2-admin node2-dns node2-http node2-https") {
		args = append(args, "--"+flag, "127.0.0.1:0")
	}
	f := &fleet{t: t, files: files, env: map[string]string{}, process: testproc.Start(t, "gdn dev", testproc.Command(gdn, nil, args...))}
	check(t, f.process.Await(func() error {
		text, err := os.ReadFile(filepath.Join(dir, "dev.env"))
		if err != nil {
			return err
		}
		for _, m := range regexp.MustCompile(`(GUARDYN_\w+)=['"]?([^'"\n]*)`).FindAllStringSubmatch(string(text), -1) {
			f.env[m[1]] = m[2]
		}
		if f.api, err = client.New(f.env["GUARDYN_API_URL"], f.env["GUARDYN_TOKEN"], nil); err != nil {
			return err
		}
		return f.api.Ready(t.Context())
	}))
	return f
}

func (f *fleet) credentials() []string {
	return []string{"GUARDYN_API_URL=" + f.env["GUARDYN_API_URL"], "GUARDYN_TOKEN=" + f.env["GUARDYN_TOKEN"]}
}

// gdn runs a command as the operator.
func (f *fleet) gdn(args ...string) string {
	f.t.Helper()
	out, err := testproc.Command(gdn, f.credentials(), args...).CombinedOutput()
	if err != nil {
		f.t.Fatalf("gdn %s: %v\n%s", args, err, out)
	}
	return string(out)
}

// visit requests a path of www.example.com from node 1 or 2.
func (f *fleet) visit(node int, path string) (status int, body string) {
	req, _ := http.NewRequest(http.MethodGet, "http://"+f.env[fmt.Sprintf("GUARDYN_NODE%d_HTTP", node)]+path, nil)
	req.Host = "www.example.com"
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

// module is a directory in which OpenTofu runs.
type module struct {
	t   testing.TB
	dir string
	env []string
}

const preamble = `
terraform {
  required_providers {
    guardyn = { source = "` + provider.Address + `" }
  }
}
variable "origin" {}
variable "hash" { default = "$2a$04$abcdefghijklmnopqrstuuJ1oVzlAvKXFZ0r1QvXqkqJ6s9sQ9F2e" }
`

func (f *fleet) module(config string) *module {
	m := &module{t: f.t, dir: f.t.TempDir(), env: append(f.credentials(),
		"TF_CLI_CONFIG_FILE="+cliConfig, "TF_INPUT=0", "TF_CLI_ARGS=-no-color", "CHECKPOINT_DISABLE=1", "TF_VAR_origin="+f.env["GUARDYN_DEMO_ORIGIN"])}
	m.write("provider.tf", preamble)
	m.write("main.tf", config)
	m.run(0, "init")
	return m
}

func (m *module) write(name, text string) {
	check(m.t, os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600))
}

// with returns m with more environment variables.
func (m *module) with(env ...string) *module {
	return &module{m.t, m.dir, slices.Concat(m.env, env)}
}

func (m *module) command(arguments string) *exec.Cmd {
	cmd := testproc.Command(tofu, m.env, strings.Fields(arguments)...)
	cmd.Dir = m.dir
	return cmd
}

// run checks the exit code of a command, and that its output has each phrase. It returns the output
// with single spaces, because OpenTofu wraps and aligns text.
func (m *module) run(code int, command string, phrases ...string) string {
	m.t.Helper()
	cmd := m.command(command)
	start := time.Now()
	raw, _ := cmd.CombinedOutput() // the exit code is checked
	m.t.Logf("tofu %.60s: %s", command, time.Since(start).Round(time.Millisecond))
	out := strings.Join(strings.Fields(string(raw)), " ")
	if got := cmd.ProcessState.ExitCode(); got != code {
		m.t.Fatalf("tofu %s: exit code %d, want %d\n%s", command, got, code, raw)
	}
	for _, phrase := range phrases {
		if !strings.Contains(out, phrase) {
			m.t.Fatalf("tofu %s: the output lacks %q\n%s", command, phrase, raw)
		}
	}
	return out
}

const (
	apply   = "apply -auto-approve"
	destroy = "destroy -auto-approve"
	plan    = "plan -detailed-exitcode" // exits with 0 if the plan is empty, and with 2 if it is not
)

func readFile(t testing.TB, path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(text)
}

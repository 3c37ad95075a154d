//go:build dist && linux

package e2e_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// containerTool returns a program that tools/scripts/need.sh has installed for "kubernetes".
func containerTool(t *testing.T, name string) string {
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(cache, "guardyn/kubernetes/bin", name)
}

// output runs a program in the repository root.
func output(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = "../..", &stderr
	out, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("%s %s: %v\n%s%s", program, strings.Join(args, " "), err, out, &stderr)
	}
	return out
}

func decodeInto(t *testing.T, text []byte, v any) {
	t.Helper()
	if err := json.Unmarshal(text, v); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
}

func distFile(t *testing.T, pattern string) string {
	found, _ := filepath.Glob("../../dist/" + pattern)
	if len(found) != 1 {
		t.Fatalf("dist/%s matches %v", pattern, found)
	}
	path, _ := filepath.Abs(found[0])
	return path
}

// composeVariables returns the variables that the Compose file gives the server, if Docker Compose has
// only the given ones.
func composeVariables(t *testing.T, environ ...string) map[string]string {
	var compose struct {
		Services map[string]struct{ Environment map[string]*string }
	}
	command := []string{containerTool(t, "docker-compose"), "-f", "packaging/compose/compose.yaml", "config", "--format", "json"}
	decodeInto(t, output(t, "env", slices.Concat([]string{"-i", "HOME=" + t.TempDir()}, environ, command)...), &compose)
	variables := map[string]string{}
	for name, value := range compose.Services["guardyn"].Environment {
		if value != nil { // Docker leaves a variable without a value unset
			variables[name] = *value
		}
	}
	return variables
}

func TestDistComposeKeepsRenewals(t *testing.T) {
	m := newMachine(t, gdn)
	data := filepath.Join(m.home, "data")
	for _, run := range []struct {
		environ []string
		renews  bool
	}{
		{[]string{"ACME_EMAIL=ops@example.com"}, true},
		{nil, true},
		{[]string{"ACME_EMAIL="}, false},
	} {
		variables := composeVariables(t, run.environ...)
		maps.Copy(variables, m.loopbackVariables())
		// No site needs a certificate, and the CA is the discard port.
		environ := []string{"GUARDYN_ACME_DIRECTORY=https://127.0.0.1:9/directory"}
		for name, value := range variables {
			environ = append(environ, name+"="+value)
		}
		m.server = testproc.Start(t, "container", testproc.Command(gdn, environ, "standalone", "--data", data))
		m.awaitLog("Ready.")
		m.server.Stop(time.Minute)
		saved, err := os.ReadFile(filepath.Join(data, "settings.env"))
		m.must(err)
		if strings.Contains(string(saved), "ops@example.com") != run.renews {
			t.Errorf("after a start with %v, the saved settings are:\n%s", run.environ, saved)
		}
	}
}

// loopbackVariables replaces the addresses of the Compose file with those of the machine.
func (m *machine) loopbackVariables() map[string]string {
	return map[string]string{
		"GUARDYN_LISTEN": m.api, "GUARDYN_CONSOLE_URL": "http://" + m.api, "GUARDYN_ALLOWED_ORIGINS": "127.0.0.1",
		"GUARDYN_HTTP_LISTEN": m.http, "GUARDYN_HTTPS_LISTEN": m.https, "GUARDYN_ADMIN_LISTEN": m.admin,
	}
}

// TestDistImage unpacks the image with skopeo, and runs it in a chroot with the Compose file's variables.
func TestDistImage(t *testing.T) {
	root, image := t.TempDir(), "oci-archive:"+distFile(t, "guardyn_*_oci.tar")
	installScript(t, root, `
		skopeo copy --quiet --insecure-policy '`+image+`' "dir:$ROOT/image"
		tar -xzpf "$ROOT/image/$(ls -S "$ROOT/image" | head -n 1)" -C "$ROOT"
		chmod 755 "$ROOT"
		grep -q BEGIN.CERTIFICATE "$ROOT/etc/ssl/certs/ca-certificates.crt"`)
	var described struct {
		Config struct {
			User, WorkingDir     string
			Entrypoint, Cmd, Env []string
			Healthcheck          struct{ Test []string }
		}
	}
	decodeInto(t, output(t, "skopeo", "inspect", "--config", "--raw", image), &described)
	config := described.Config
	var id uint32
	if _, err := fmt.Sscanf(config.User, "%d:", &id); err != nil || id == 0 {
		t.Fatalf("the image runs as %q", config.User)
	}

	m := newMachine(t, gdn)
	variables := composeVariables(t)
	console := variables["GUARDYN_CONSOLE_URL"]
	if !strings.HasSuffix(console, variables["GUARDYN_LISTEN"]) {
		t.Errorf("the console's URL does not name the API's port: %v", variables)
	}
	maps.Copy(variables, m.loopbackVariables())
	inside := func(command []string, args ...string) *exec.Cmd {
		cmd := &exec.Cmd{Path: command[0], Args: slices.Concat(command, args), Dir: config.WorkingDir, Env: slices.Clone(config.Env)}
		for name, value := range variables {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: id, Gid: id, NoSetGroups: true}, Pdeathsig: syscall.SIGKILL}
		if os.Getuid() != 0 {
			cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
			cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: int(id), HostID: os.Getuid(), Size: 1}}
			cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: int(id), HostID: os.Getgid(), Size: 1}}
		}
		return cmd
	}
	run := func(args ...string) string {
		t.Helper()
		out, err := inside(config.Entrypoint, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("gdn %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	healthy := func() error {
		if out, err := inside(config.Healthcheck.Test[1:]).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	if err := healthy(); err == nil || !strings.Contains(err.Error(), "no server listens") {
		t.Errorf("the health check without a server: %v", err)
	}
	m.server = testproc.Start(t, "container", inside(config.Entrypoint, config.Cmd...))
	m.await("a healthy container", healthy)
	m.awaitLog("Ready.")
	run("site", "add", siteHost, "--origin", "http://"+startOrigin(t), "--no-tls")
	run("apply", "--wait")
	m.must(postPage(m.client(false, false), "http"))
	link, _, _ := strings.Cut(run("console"), "\n")
	if !strings.HasPrefix(link, "http://"+m.api+"/") {
		t.Errorf("the console's link is %s", link)
	}
	m.must(httpOK(link))
}

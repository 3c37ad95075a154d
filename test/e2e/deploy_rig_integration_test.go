//go:build integration

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// Exit codes of examples/deploy.sh.
const (
	scriptDeployed    = 0
	scriptNotDeployed = 1
	scriptKeptBoth    = 3
)

// A deployment is a fleet with a shop, for which a test runs examples/deploy.sh.
//
// The script's START and STOP call the test, which runs the releases. So does its gdn before it waits
// for an origin, so that the test can act between the move and that wait, however busy the machine is.
type deployment struct {
	*fleet
	t         *testing.T
	old, next *runningShop
	env       []string
	// files is the guide's directory of assets, if the site has one.
	files string
	// beforeWait, if set, runs before the script waits for an origin.
	beforeWait func()
	// hosts are the script's arguments before the origin. The token has their zones.
	hosts []string

	visitors  []*shopVisitor
	endVisits func()
}

func newDeployment(t *testing.T, nodes int, next shopRelease) *deployment {
	allowed := t.TempDir()
	f := newFleet(t, "", nodes, func(f *fleet) {
		f.cohort = true
		f.nodeEnv = []string{"GUARDYN_ALLOWED_FILES=" + allowed}
	})
	d := &deployment{fleet: f, t: t, files: allowed, endVisits: func() {}, hosts: []string{deployedHost}}
	d.old = &runningShop{address: freeAddr(t)}
	d.next = &runningShop{address: freeAddr(t), shopRelease: next}
	t.Cleanup(func() { _ = errors.Join(d.old.server.Close(), d.next.server.Close()) })
	hooks := httptest.NewServer(http.HandlerFunc(d.serveHook))
	t.Cleanup(hooks.Close)

	call := `curl -fsS -d "origin=$1" ` + hooks.URL
	for name, line := range map[string]string{
		"start": call + "/start",
		"stop":  call + "/stop",
		"gdn":   `case "$*" in *--unknown-timeout*) ` + call + `/wait;; esac; exec ` + gdn + ` "$@"`,
	} {
		d.must(os.Chmod(f.file(name, "#!/bin/sh\n"+line+"\n"), 0o700))
	}
	d.env = []string{
		"PATH=" + f.dir + ":" + os.Getenv("PATH"), "GUARDYN_API_URL=http://" + f.apiAddr,
		"START=start", "STOP=stop", "READY_TIMEOUT=600",
	}
	return d
}

func (d *deployment) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// open publishes the old release, and gives it visitors.
func (d *deployment) open(visitors int, siteOptions ...string) {
	d.must(d.start(d.old))
	d.gdn("site", "add", deployedHost, "--no-tls", "--origin", d.old.url())
	for _, host := range d.hosts[1:] {
		d.gdn("site", "add", host, "--no-tls", "--origin", d.old.url())
	}
	if siteOptions != nil {
		d.gdn(append([]string{"site", "set", deployedHost}, siteOptions...)...)
	}
	d.gdn("apply", "--safe")
	d.serving(1)
	create := []string{"token", "create", "deploy", "--allow", "edit,publish"}
	for _, host := range d.hosts {
		create = append(create, "--zone", strings.TrimPrefix(host, "shop."))
	}
	token := d.gdn(create...)
	d.env = append(d.env, "GUARDYN_TOKEN="+regexp.MustCompile(`gdn_\S+`).FindString(token))

	ctx, cancel := context.WithCancel(context.Background())
	var browsing sync.WaitGroup
	for i := range visitors {
		// The last of three nodes gets none, so that a test can kill it.
		v := newShopVisitor(i, d.nodes[i%min(len(d.nodes), 2)])
		d.visitors = append(d.visitors, v)
		browsing.Go(func() { v.browse(ctx) })
	}
	d.endVisits = func() {
		cancel()
		browsing.Wait()
	}
	d.t.Cleanup(d.endVisits)
	d.must(d.awaitRounds(4))
}

// start copies the release's assets beside those of earlier ones, as the guide says, and starts it.
func (d *deployment) start(s *runningShop) error {
	err := os.MkdirAll(filepath.Join(d.files, "assets"), 0o700)
	for name, content := range s.assets() {
		if _, missing := os.Stat(filepath.Join(d.files, name)); missing != nil {
			err = errors.Join(err, os.WriteFile(filepath.Join(d.files, name), []byte(content), 0o600))
		}
	}
	return errors.Join(err, s.start())
}

func (d *deployment) serveHook(w http.ResponseWriter, r *http.Request) {
	var err error
	s := map[string]*runningShop{d.old.url(): d.old, d.next.url(): d.next}[r.FormValue("origin")]
	switch {
	case r.URL.Path == "/wait":
		if d.beforeWait != nil {
			d.beforeWait()
		}
		err = d.awaitRounds(2)
	case s == nil:
		err = fmt.Errorf("unknown release %q", r.FormValue("origin"))
	case r.URL.Path == "/start":
		err = d.start(s)
	default:
		s.stopped.Store(true)
		err = s.server.Close() // no request may depend on a graceful stop
	}
	if err != nil {
		d.t.Errorf("%s: %v", r.URL.Path, err)
		w.WriteHeader(http.StatusInternalServerError)
	}
}

// awaitRounds waits until each visitor has finished n more rounds.
func (d *deployment) awaitRounds(n int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	defer cancel()
	var goals []int64
	for _, v := range d.visitors {
		goals = append(goals, v.rounds.Load()+n)
	}
	return testwait.Poll(ctx, func() error {
		for i, v := range d.visitors {
			if v.rounds.Load() < goals[i] {
				return errors.New("a visitor is stuck")
			}
		}
		return nil
	})
}

// launch starts the script. wait returns its exit code and output, and kill ends it as a CI runner does.
func (d *deployment) launch(env ...string) (wait func() (int, string), kill func()) {
	var output strings.Builder
	cmd := testproc.Command("../../examples/deploy.sh", []string{"TMPDIR=" + d.dir}, append(slices.Clone(d.hosts), d.next.url())...)
	cmd.Env = append(append(cmd.Env, d.env...), env...)
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	d.must(cmd.Start())
	kill = func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	hang := time.AfterFunc(3*testwait.Timeout, kill)
	wait = sync.OnceValues(func() (int, string) {
		_ = cmd.Wait() // the exit code is the result
		hang.Stop()
		d.t.Logf("deploy.sh: exit code %d\n%s", cmd.ProcessState.ExitCode(), &output)
		return cmd.ProcessState.ExitCode(), output.String()
	})
	d.t.Cleanup(func() {
		if cmd.ProcessState == nil {
			kill()
			wait()
		}
	})
	return wait, kill
}

// deploy runs the script, which must end with an exit code.
func (d *deployment) deploy(want int, env ...string) string {
	d.t.Helper()
	wait, _ := d.launch(env...)
	exit, output := wait()
	if exit != want {
		d.t.Fatalf("the script exits with %d, want %d", exit, want)
	}
	return output
}

// wantServing checks which release gets new requests, and which one, if any, the script has stopped.
func (d *deployment) wantServing(serving, stopped *runningShop) {
	d.t.Helper()
	v := newShopVisitor(99, d.nodes[0])
	defer v.client.CloseIdleConnections()
	_, header, err := v.request(http.MethodGet, "/api/items", "application/json", nil)
	if got := header.Get("X-Release"); got != serving.address {
		d.t.Errorf("visitors get the release %q (%v), want %s", got, err, serving.address)
	}
	for _, s := range []*runningShop{d.old, d.next} {
		if s.stopped.Load() != (s == stopped) {
			d.t.Errorf("has the script stopped %s? got %t", s.address, s.stopped.Load())
		}
	}
}

// failedRequests ends the visits after one more round.
func (d *deployment) failedRequests() (failures []string) {
	d.must(d.awaitRounds(1))
	d.endVisits()
	for _, v := range d.visitors {
		failures = append(failures, v.failures...)
	}
	d.t.Logf("%d requests failed", len(failures))
	return failures
}

func (d *deployment) wantNoFailedRequest() {
	d.t.Helper()
	if failures := d.failedRequests(); len(failures) > 0 {
		d.t.Errorf("requests have failed:\n%s", strings.Join(failures, "\n"))
	}
}

// follow finds the gdn command that comes after the given text in the script's output, and runs it as an operator.
func (d *deployment) follow(output, after string, more ...string) string {
	d.t.Helper()
	_, rest, found := strings.Cut(output, after+": gdn ")
	if !found {
		d.t.Fatalf("the script prints no command after %q", after)
	}
	line, _, _ := strings.Cut(rest, "\n")
	cmd := testproc.Command("bash", nil, "-c", "gdn "+line+" "+strings.Join(more, " "))
	cmd.Env = append(append(cmd.Env, d.env...), "GUARDYN_TOKEN="+d.token)
	out, err := cmd.CombinedOutput()
	d.t.Logf("gdn %s: %v\n%s", line, err, out)
	return string(out)
}

//go:build integration

package compat

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// installed is a standalone server whose package is installed below its own directory. It begins as
// fifthRelease, which knows nothing of downgrades.
type installed struct {
	standalone
	server *testproc.Process
}

// prelude stands in for root and systemd. After dpkg, it runs the installed unit's ExecReload, as postinst does.
const prelude = `
	PATH=$PWD/usr/bin:$PATH:/usr/sbin:/sbin
	sudo() { [ "$1" != -u ] || shift 2; "$@"; }
	dpkg() {
		command dpkg --root="$PWD" --log=/dev/null --force-not-root,script-chrootless,unsafe-io "$@"
		[ -e serving ] || return 0
		reload=$(sed -n "s|^ExecReload=/usr/bin/||p" usr/lib/systemd/system/guardyn-standalone.service)
		started=$(${reload% *} "$PWD/data" --json)
		echo "$started" >serving
	}
	pack() {
		install -D "$3/packaging/scripts/postinstall.sh" stage/DEBIAN/postinst
		install -D "$3/packaging/scripts/preremove.sh" stage/DEBIAN/prerm
		install -D "$3/packaging/scripts/postremove.sh" stage/DEBIAN/postrm
		install -D "$3/packaging/sysusers.conf" stage/usr/lib/sysusers.d/guardyn.conf
		install -Dt stage/usr/lib/systemd/system "$3"/packaging/systemd/*
		install -D "$4" stage/usr/bin/gdn
		printf 'Package: guardyn\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: test\n' "$2" >stage/DEBIAN/control
		dpkg-deb -Znone --build stage "$1"
		rm -r stage
	}
`

func (s *installed) tryShell(script string) (string, error) {
	cmd := exec.CommandContext(s.t.Context(), "sh", "-ec", prelude+script)
	cmd.Dir, cmd.Env = s.dir, s.env
	return output(cmd)
}

func (s *installed) shell(script string) string {
	s.t.Helper()
	out, err := s.tryShell(script)
	check(s.t, err)
	return out
}

// install returns a running server with the site www.example.com.
func install(t *testing.T) *installed {
	g := newGDN(t, "").with("GUARDYN_ALIAS_RESOLVERS=127.0.0.1:1") // lookups must stay on this machine
	g.binary = filepath.Join(g.dir, "usr/bin/gdn")
	s := &installed{standalone: newStandalone(g)}
	released, errSource := fifthRelease.source()
	tree, errTree := filepath.Abs(moduleRoot)
	check(t, errors.Join(errSource, errTree))
	s.shell(fmt.Sprintf("pack EARLIER.deb 1 %q %q; pack NEWER.deb 2 %q %q", released, fifthRelease.binary(t), tree, current(t)))
	s.shell("mkdir -p etc var/lib/dpkg; dpkg -i EARLIER.deb")
	s.launch()
	s.awaitAPI()
	s.publish("www.example.com")
	return s
}

// launch starts the installed binary, inside the given command if there is one.
func (s *installed) launch(wrapper ...string) {
	args := append(wrapper, s.binary, "standalone", "--data", filepath.Join(s.dir, "data"), "--allow-origins", "127.0.0.1",
		"--api", s.api, "--http", s.http, "--https", "off", "--admin", s.admin)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = s.dir, s.env
	s.server = testproc.Start(s.t, "standalone", cmd)
	writeFile(s.t, s.dir, "serving", fmt.Sprintf(`{"pid":%d}`, cmd.Process.Pid))
	s.t.Cleanup(func() { s.signal(os.Kill) })
}

// signal ends the process that serves now, which may have replaced the one that launch started.
func (s *installed) signal(sig os.Signal) {
	path := filepath.Join(s.dir, "serving")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	pid := decode[struct{ PID int }](s.t, string(text)).PID
	if pid <= 1 {
		s.t.Fatalf("no process ID in %s", text)
	}
	p, err := os.FindProcess(pid)
	check(s.t, errors.Join(err, os.Remove(path)))
	_ = p.Signal(sig) // it may have failed already
	<-s.server.Ended  // all of them have closed the shared output
}

func (s *installed) awaitAPI() {
	s.t.Helper()
	check(s.t, s.server.Await(func() error {
		// Without the server's context, a command would try the default address.
		if _, err := os.Stat(filepath.Join(s.dir, contextsFile)); err != nil {
			return err
		}
		_, err := s.try("zone list")
		return err
	}))
}

func (s *installed) publish(host string) {
	origin := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.t.Cleanup(origin.Close)
	s.run("site add " + host + " --no-tls --origin " + origin.URL)
	s.run("apply --direct --accept-disruption --wait")
	s.awaitSite(host)
}

func (s *installed) visit(host string) error {
	_, err := request("GET", "http://"+s.http, "", http.Header{"Host": {host}})
	return err
}

func (s *installed) awaitSite(host string) {
	s.t.Helper()
	check(s.t, s.server.Await(func() error { return s.visit(host) }))
}

// keepVisiting fails the test if a request fails before stop is called.
func (s *installed) keepVisiting(host string) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var visitor sync.WaitGroup
	visitor.Go(func() {
		requests := 0
		for ; wait.Sleep(ctx, 20*time.Millisecond); requests++ {
			if err := s.visit(host); err != nil {
				s.t.Errorf("%s: %v", host, err)
				return
			}
		}
		s.t.Logf("%s answered %d requests", host, requests)
	})
	return func() {
		cancel()
		visitor.Wait()
	}
}

// says checks the output of a script, and whether it succeeds.
func (s *installed) says(succeeds bool, script string, texts ...string) {
	s.t.Helper()
	out, err := s.tryShell("exec 2>&1; " + script)
	if (err == nil) != succeeds || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		s.t.Fatalf("%s: want success %t with %q, got:\n%s", script, succeeds, texts, out)
	}
}

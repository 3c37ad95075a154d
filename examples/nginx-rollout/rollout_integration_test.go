//go:build integration

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// server is one nginx and its agent.
type server struct {
	name, dir, digest, site string
	kill                    func() // ends the agent, which cleans nothing up
}

func (s *server) start(t *testing.T, store string) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := run(ctx, barrier.Proposal{}, store, "agent", s.name, s.dir, "http://"+s.digest, "http://"+s.site); err != nil {
			t.Error(err)
		}
	}()
	s.kill = func() { cancel(); <-ended }
	t.Cleanup(s.kill)
}

func TestIntegrationStagedRollout(t *testing.T) {
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin")
	ctx, store := t.Context(), "sqlite:"+filepath.Join(t.TempDir(), "rollout.db")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	template, err := os.ReadFile("nginx.conf")
	check(err)
	check(run(ctx, barrier.Proposal{}, store, "init", "a", "b", "c"))
	cohort, err := sqlstore.Open(ctx, store, "nginx")
	check(err)
	defer cohort.Close()
	var servers []*server
	for _, name := range []string{"a", "b", "c"} {
		s := &server{name: name, dir: t.TempDir(), digest: testport.Addr(t), site: testport.Addr(t)}
		own := strings.NewReplacer("127.0.0.1:8091", s.digest, "127.0.0.1:8081", s.site).Replace(string(template))
		check(os.WriteFile(filepath.Join(s.dir, "nginx.conf"), []byte(own), 0o600))
		t.Cleanup(func() {
			check((&nginx{dir: s.dir}).command(context.Background(), filepath.Join(s.dir, "current"), "-s", "stop"))
			testwait.Until(t, "nginx has stopped", func() bool { _, err := os.Stat(filepath.Join(s.dir, "nginx.pid")); return err != nil })
		})
		s.start(t, store)
		testwait.Until(t, "the agent has joined", func() bool {
			v, _ := cohort.Look(ctx, barrier.MemberID(name))
			return v.Registration.Incarnation > 0
		})
		servers = append(servers, s)
	}
	push := func(config string, soak time.Duration) error {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "site.conf"), []byte(config), 0o600); err != nil {
			return err
		}
		return run(ctx, barrier.Proposal{Proposer: "test", Window: time.Hour, Soak: soak}, store, "push", dir, "a", "b,c")
	}
	serve := func(want ...string) {
		t.Helper()
		testwait.Eventually(t, "the servers respond", func() error {
			for i, s := range servers {
				if got, err := get(ctx, "http://"+s.site); got != want[i] {
					return fmt.Errorf("%s serves %q, want %q: %v", s.name, got, want[i], err)
				}
			}
			return nil
		})
	}
	const soak = 200 * time.Millisecond
	check(push("return 200 one;", soak))
	serve("one", "one", "one")
	check(push("return 200 two;", soak))
	serve("two", "two", "two")

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer taken.Close()
	untouched, err := os.Readlink(filepath.Join(servers[1].dir, "current"))
	check(err)
	for config, want := range map[string]string{
		"retrun 200;": `aborted: refused by`,
		"return 503;": "reverted: stage 1 of 2: failed on a: http://" + servers[0].site + " returns 503",
		fmt.Sprintf("listen %s; return 200 three;", taken.Addr()): "reverted: stage 1 of 2: failed on a: the reload had no effect",
	} {
		if err := push(config, soak); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", config, err, want)
		}
		serve("two", "two", "two")
	}
	if now, _ := os.Readlink(filepath.Join(servers[1].dir, "current")); now != untouched {
		t.Error("a failed change reached the second stage")
	}

	outcome := make(chan error, 1)
	go func() { outcome <- push("return 200 four;", 10*time.Minute) }()
	testwait.Until(t, "the trial is healthy", func() bool {
		v, _ := cohort.Look(ctx, "a")
		return v.Rollout != nil && v.Rollout.OnTrial() && !v.Ballot.RenewedAt.IsZero()
	})
	servers[0].kill()
	serve("four", "two", "two")
	servers[0].start(t, store)
	if err := <-outcome; !strings.HasPrefix(fmt.Sprint(err), "reverted") {
		t.Errorf("after the agent's restart: %v", err)
	}
	serve("two", "two", "two")
}

//go:build integration && linux

package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	privateHost = "private.example.com"
	// laterHost is added after the backup.
	laterHost = "later.example.com"
)

// follow runs a command as the server's administrator, and returns all that it prints.
func (s *lanServer) follow(succeeds bool, command string, texts ...string) string {
	s.t.Helper()
	out, err := (&procedure{dir: s.home, blocks: []string{command}}).try(0, nil)
	s.t.Logf("on %s:\n%s", s.address, out)
	if (err == nil) != succeeds {
		s.t.Fatalf("%s: %v", command, err)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			s.t.Errorf("%s does not print %q", command, text)
		}
	}
	return out
}

func (s *lanServer) awaitOutput(text string, args ...string) {
	s.t.Helper()
	s.await(text, func() error {
		if out, err := s.try(nil, args...); !strings.Contains(out, text) {
			return fmt.Errorf("got %s (%v)", out, err)
		}
		return nil
	})
}

func (l *lan) firstServer(host byte) *lanServer {
	s := l.server(host, gdn)
	l.ca.Resolve(s.address)
	s.start("gdn standalone --allow-origins 10.0.0.1", "Ready.", l.ca.Environ()...)
	return s
}

func (s *lanServer) addSite(host string) {
	s.t.Helper()
	s.gdn("site", "add", host, "--origin", lanOrigin)
	s.gdn("apply", "--wait")
	s.await(host, s.wantStatus(host, http.StatusOK))
}

var joinCommand = regexp.MustCompile(`gdn join (\S+) (gdnjoin_\S+)`)

func (s *lanServer) joinFleetOf(first *lanServer) {
	s.start(joinCommand.FindString(first.gdn("join-token", "create"))+" --name second", "passed the check")
}

// TestIntegrationFirstServerIsGone follows that procedure of the incident page.
func TestIntegrationFirstServerIsGone(t *testing.T) {
	runIsolated(t, []string{"same_address", "new_address", "joined_later", "no_backup"}, loseFirstServer)
}

func loseFirstServer(t *testing.T, way string) {
	l, archive := newLAN(t), filepath.Join(t.TempDir(), "monday.tar.gz")
	first, node := l.firstServer(11), l.server(12, gdn)
	first.addSite(privateHost)
	if way != "joined_later" {
		node.joinFleetOf(first)
	}
	first.gdn("backup", archive)
	if way == "joined_later" {
		node.joinFleetOf(first)
	}
	first.addSite(laterHost)
	first.follow(true, "echo 'a long password' | gdn site set "+privateHost+" --user ada; gdn apply --accept-disruption --wait")
	statuses := map[string]int{privateHost: http.StatusUnauthorized, laterHost: http.StatusOK}
	for host, status := range statuses {
		node.await(host, node.wantStatus(host, status))
		defer l.keepChecking(node.wantStatus(host, status))()
	}
	l.ca.Resolve(node.address)
	first.destroy()
	node.follow(false, "gdn doctor", "cannot be reached", "gdn join ADDRESS", "2 sites passed")

	var next *lanServer
	switch way {
	case "no_backup":
		next = l.firstServer(13)
	case "new_address":
		next = l.server(13, gdn)
	default:
		next = l.server(11, gdn)
	}
	isPublic := next.wantStatus(privateHost, http.StatusOK)
	defer l.keepChecking(func() error {
		if isPublic() == nil {
			return fmt.Errorf("%s is public on the new server", privateHost)
		}
		return nil
	})()
	if way == "no_backup" {
		rebuildFromNode(next, node)
	} else {
		next.must(os.Rename(archive, filepath.Join(next.home, "monday.tar.gz")))
		restoreFirstServer(next, node, way)
	}
	for host, status := range statuses {
		next.await(host, next.wantStatus(host, status))
	}
	next.await("the password", next.wantStatus("ada:a%20long%20password@"+privateHost, http.StatusOK))
}

func (l *lan) procedure(heading string, blocks int) []string {
	steps := readProcedures(l.t)[heading]
	if len(steps) != blocks {
		l.t.Fatalf("%q has %d blocks of commands, but the test runs %d", heading, len(steps), blocks)
	}
	return steps
}

func restoreFirstServer(next, node *lanServer, way string) {
	steps := next.lan.procedure("The first server is gone", 5)
	restore, start, _ := strings.Cut(steps[0], "\n")
	next.follow(true, restore, "--visitors off")
	next.start(start, "closed to visitors")
	switch way {
	case "joined_later":
		next.awaitLog("the node listener opens")
		next.awaitOutput("unknown node at 10.0.0.12", "status")
		node.follow(true, "gdn status", "does not know this node")
		node.follow(false, "gdn join", "gdn join-token create")
	case "new_address":
		node.follow(true, "gdn join 10.0.0.13 --dry-run", "→ https://10.0.0.13:7443")
	}
	next.follow(false, steps[4], "stays closed")

	printed := joinCommand.FindStringSubmatch(next.follow(true, strings.Replace(steps[1], "NODES", "1", 1)))
	node.follow(true, strings.NewReplacer("ADDRESS", printed[1], "TOKEN", printed[2]).Replace(steps[2]))
	(&procedure{t: next.lan.t, dir: next.home, blocks: steps}).adopt(3, nil)
	next.follow(true, steps[4])

	next.follow(true, "gdn record add example.com note TXT recovered; gdn apply --wait", "2 nodes")
	next.awaitOutput("Everything you have saved is live", "status")
	node.follow(true, "gdn doctor")
}

func rebuildFromNode(next, node *lanServer) {
	steps := next.lan.procedure("Without a backup", 2)
	node.follow(false, joinCommand.FindString(next.gdn("join-token", "create")), "another fleet", "gdn export")
	node.follow(false, "gdn join 10.0.0.13", "not from a trusted signing key")
	node.follow(true, steps[0], "The files lack")
	node.follow(true, "gdn sync -f zones --offline", "read 1 zone")
	node.follow(false, "echo 'zone: example.com\nrecrods: []' > typo.yaml; gdn sync -f typo.yaml --offline")
	node.must(os.Rename(filepath.Join(node.home, "zones"), filepath.Join(next.home, "zones")))
	next.follow(true, steps[1])
}

// Each command after the first of a task is one that an earlier command has printed.
func TestIntegrationSettingsOfTwoServers(t *testing.T) {
	runIsolated(t, []string{"origin_and_key"}, func(t *testing.T, _ string) {
		l := newLAN(t)
		first, node := l.firstServer(11), l.server(12, gdn)
		first.addSite(siteHost)
		node.joinFleetOf(first)
		defer l.keepChecking(first.wantStatus(siteHost, http.StatusOK))()
		defer l.keepChecking(node.wantStatus(siteHost, http.StatusOK))()

		add := "gdn site add " + laterHost + " --origin " + lanOtherOrigin + " --now"
		advice := regexp.MustCompile(`gdn restart --allow-origins \S+`).FindString(first.follow(false, add))
		first.follow(true, advice, "remove --allow-origins=10.0.0.1", "gdn join")
		first.follow(false, add, "node second", "gdn join")
		node.follow(true, "gdn status", "GUARDYN_ALLOWED_ORIGINS")
		node.follow(true, "gdn join", "10.0.0.9")
		first.follow(true, add)
		node.await(laterHost, node.wantStatus(laterHost, http.StatusOK))
		node.follow(false, "GUARDYN_ALLOWED_ORIGINS=10.0.0.9 gdn join", "✗ "+siteHost, "nothing was changed")

		old := strings.Fields(first.gdn("keys", "show"))[2]
		first.follow(false, "gdn keys rotate", "gdn join on node second")
		node.follow(true, "gdn join")
		first.follow(true, "gdn keys rotate", "last step: run gdn join on node second")
		first.follow(false, "gdn keys rotate", "unfinished")
		node.follow(true, "gdn join")
		node.follow(true, "gdn join", "up to date")
		first.follow(true, "gdn record add example.com note TXT rotated; gdn apply --wait", "2 nodes")
		if out := first.follow(true, "gdn keys check; gdn keys show; gdn doctor"); strings.Contains(out, old) {
			t.Errorf("the old key %s is still in use", old)
		}
	})
}

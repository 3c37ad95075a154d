//go:build integration && realdrills

package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// TestIntegrationBridgeDrillsOfFailedChanges aborts a change through one member, removes its cause, and fails
// two more through another. The store then no longer has the first outcome.
func TestIntegrationBridgeDrillsOfFailedChanges(t *testing.T) {
	t.Parallel()
	s := newBridgeSite(t, "deadline: 80s", "", current(t), current(t), current(t))
	s.awaitSessions()
	aborts := func(m *bridgeMember, replace ...string) {
		if out, code := s.put(m, "--wait --timeout 2m --if-match *", replace...); code != 3 {
			t.Fatalf("exit code %d: %s", code, out)
		}
	}
	aborts(s.members[0], "file:reader", "file:late")
	for _, m := range s.members {
		writeFile(t, m.dir, "late", "username: reader\npassword: right")
	}
	aborts(s.members[1], "TARGET", "CLOSED")
	aborts(s.members[1], "file:reader", "file:missing")
	aborts(s.members[2], "TARGET", "CLOSED")
	<-time.After(20 * time.Second)
	for _, m := range s.members {
		if status := m.status(); status.Version != 1 || status.Rollout.Generation != 4 {
			t.Errorf("%s runs version %d after %d rollouts", status.Member, status.Version, status.Rollout.Generation)
		}
	}
}

// TestIntegrationBridgeDrillsOfAnUpgrade upgrades a document that omits clean_start, under traffic.
func TestIntegrationBridgeDrillsOfAnUpgrade(t *testing.T) {
	old := lastRelease.binary(t)
	for cluster, binaries := range map[string][]string{"": {old}, "deadline: 80s": {old, old, old}} {
		t.Run(fmt.Sprint(len(binaries), " members"), func(t *testing.T) {
			t.Parallel()
			s := &bridgeSite{t: t, dir: t.TempDir(), body: strings.ReplaceAll(drillDocument, ", DURABLE", "")}
			s.startMembers(s.startBrokers(), cluster, binaries...)
			s.awaitSessions()
			committed, stop := s.members[0].status().Digest, s.publish(20)
			for _, m := range s.members {
				m.stop()
				m.binary = current(t)
				m.launch()
			}
			if cluster != "" {
				<-time.After(10 * time.Second)
				for _, m := range s.members {
					if status := m.status(); status.Digest != committed || status.Rollout.Generation != 0 {
						t.Fatalf("the upgrade has changed the document: %+v", status)
					}
				}
				t.Log(s.members[0].run("bridge put bridge.yaml --wait"))
			}
			s.awaitSessions()
			stop()

			<-time.After(time.Second) // the next messages repeat the numbers of those in flight
			watcher := testmosquitto.Dial(t, s.target.Addr, "t/temp/#", "t/door")
			stop = s.publish(20)
			for _, m := range s.members {
				m.stop()
			}
			<-time.After(3 * time.Second)
			for _, m := range s.members {
				m.launch()
			}
			missing := stop()
			testwait.Until(t, "every message arrives", func() bool {
				for _, p := range watcher.Got() {
					delete(missing, string(p.Payload))
				}
				return len(missing) == 0
			})
		})
	}
}

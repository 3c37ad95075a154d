//go:build integration && realdrills

package compat

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

var slowSensors = flag.Bool("slow-sensors", false, "in the bridge drills, publish one round of readings a minute")

// A reaction is what gdn bridge put --wait made of an edit, from the weakest to the strongest.
type reaction int

const (
	silent reaction = iota
	noted           // it printed the result of the replay, or that a route is untested
	warned
	stopped
)

type editResult struct {
	reaction    reaction
	lost        int
	overwritten bool // a retained value that another writer had set or cleared
}

func (r editResult) String() string {
	text := []string{"silent", "noted", "warned", "stopped"}[r.reaction]
	if r.lost > 0 {
		text += fmt.Sprintf(", %d lost", r.lost)
	}
	if r.overwritten {
		text += ", overwrote"
	}
	return text
}

// TestIntegrationBridgeDrills saves each edit under traffic, on one bridge and on three members, with this
// build and with the last release. Its cases mostly wait, so run it with -parallel 12.
func TestIntegrationBridgeDrills(t *testing.T) {
	builds := []struct{ name, binary string }{
		{"this build", current(t)}, {lastRelease.String(), lastRelease.binary(t)},
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "EDIT\tMEMBERS\t%s\t%s\n", builds[0].name, builds[1].name)
	var rows []func()
	for i, e := range slices.Concat(harmfulEdits, ordinaryEdits) {
		for _, size := range []int{1, 3} {
			results := make([]*editResult, len(builds)) // nil for a case that did not run
			for j, build := range builds {
				t.Run(fmt.Sprintf("%s on %d of %s", e.name, size, build.name), func(t *testing.T) {
					t.Parallel()
					results[j] = e.drill(t, slices.Repeat([]string{build.binary}, size))
				})
			}
			rows = append(rows, func() {
				if results[0] == nil {
					return
				}
				fmt.Fprintf(table, "%s\t%d\t%v\t%v\n", e.name, size, results[0], results[1])
				if !results[0].acceptable(i < len(harmfulEdits), results[1:]) {
					t.Errorf("%s on %d: %v", e.name, size, results)
				}
			})
		}
	}
	t.Cleanup(func() {
		for _, row := range rows {
			row()
		}
		check(t, table.Flush())
	})
}

// acceptable reports whether an ordinary edit went through unharmed, or a harmful one was not silent and
// fared no worse than in the releases. A loss that goes on grows with the duration of the command, so
// only its presence is compared.
func (r editResult) acceptable(harmful bool, releases []*editResult) bool {
	if !harmful {
		return r.reaction <= noted && r.lost == 0 && !r.overwritten
	}
	return r.reaction > silent && !slices.ContainsFunc(releases, func(old *editResult) bool {
		return old != nil && (r.reaction < old.reaction || (r.lost > 0 && old.lost == 0) || (r.overwritten && !old.overwritten))
	})
}

func (e bridgeEdit) drill(t *testing.T, binaries []string) *editResult {
	const (
		startUp   = 30 * time.Second // until a new cohort has a coordinator, and its first restores are over
		aftermath = 5 * time.Second  // of traffic before and after the edit, and of silence at the end
	)
	cluster, rate := "", 20
	if len(binaries) > 1 {
		cluster = "confirm_window: 90s"
	}
	if e.busy {
		rate = 250
	}
	s := newBridgeSite(t, cluster, e.down, binaries...)
	watcher := testmosquitto.Dial(t, s.target.Addr, "t/temp/#", "t/door")
	if e.down != "" {
		s.broken.Refuse(false)
	}
	s.awaitSessions()
	values := s.overrideRetained()
	if e.down != "" {
		s.restartWithoutBroker()
	}
	if cluster != "" {
		<-time.After(startUp)
	}
	stop := s.publish(rate)
	nextRound := time.After(time.Minute)
	<-time.After(aftermath)
	if e.quiet {
		stop()
	}
	out, code := s.put(s.members[len(binaries)-1], "--wait --timeout 3m", e.replace...)
	t.Logf("exit code %d: %s", code, out)
	if e.down != "" {
		s.broken.Refuse(false)
		s.awaitSessions()
	}
	if *slowSensors {
		<-nextRound
	}
	<-time.After(aftermath)
	missing := stop()
	maps.DeleteFunc(missing, func(_, topic string) bool { return e.drops != "" && strings.HasPrefix(topic, e.drops) })
	for before := -1; len(missing) > 0 && len(missing) != before; {
		before = len(missing)
		<-time.After(aftermath)
		for _, p := range watcher.Got() {
			delete(missing, string(p.Payload))
		}
	}
	if len(missing) > 0 {
		const overflow = "being dropped"
		t.Logf("%d missing; overflows at the source: %q, at the target: %q", len(missing), s.source.Lines(0, overflow), s.target.Lines(0, overflow))
	}
	return &editResult{reactionOf(out, code), len(missing), len(values.Got()) > overrideMessages}
}

func reactionOf(out string, code int) reaction {
	switch {
	case code != 0:
		return stopped
	case strings.Contains(out, "warning: "):
		return warned
	case strings.Contains(out, "recent messages"), strings.Contains(out, "untested"):
		return noted
	}
	return silent
}

// overrideMessages is how many messages the client of overrideRetained receives if the bridge repeats none.
const overrideMessages = 4

// overrideRetained forwards two retained values, and then sets one and clears the other at the target.
func (s *bridgeSite) overrideRetained() *testmosquitto.Client {
	source, target := testmosquitto.Dial(s.t, s.source.Addr), testmosquitto.Dial(s.t, s.target.Addr, "out/#")
	retain := func(c *testmosquitto.Client, topic, value string) {
		c.Send(&paho.Publish{Topic: topic, Payload: []byte(value), QoS: 1, Retain: true})
	}
	<-time.After(5 * time.Second) // for a restore that the first connections may cause
	retain(source, "in/set", "19")
	retain(source, "in/cmd", "reboot")
	target.AwaitCount(2)
	retain(target, "out/set", "22")
	retain(target, "out/cmd", "")
	return target
}

// restartWithoutBroker leaves the broker a durable session, and the members no recent messages.
func (s *bridgeSite) restartWithoutBroker() {
	for _, m := range slices.Backward(s.members) {
		m.stop()
	}
	s.broken.Refuse(true)
	for _, m := range s.members {
		m.launch()
	}
}

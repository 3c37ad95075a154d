//go:build integration

package run_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// TestIntegrationHarmfulChangeLosesNothing checks at the target broker. It logs how long after each
// decision the backlog had arrived.
func TestIntegrationHarmfulChangeLosesNothing(t *testing.T) {
	t.Parallel()
	acl := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(acl, []byte("topic readwrite out/#\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	a, b := testmosquitto.Start(t, "max_queued_messages 0"), testmosquitto.Start(t, "max_queued_messages 0", "acl_file "+acl)
	c := startCohort(t, cohortDocument(a.URL(), b.URL()), nil)
	in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "out/#")
	var want []string
	publish := func() {
		want = append(want, numbered(len(want)))
		in.Publish("in/x", want[len(want)-1])
	}
	for range 20 {
		publish()
	}
	out.AwaitCount(len(want))
	for i, tt := range []struct {
		name  string
		edits []string
		want  barrier.State
	}{
		{"filter typo", []string{"payload.n", "payload.N"}, barrier.Aborted},
		{"denied topic", []string{"out/", "forbidden/"}, barrier.Reverted},
		{"stalled target", []string{b.Addr, muteBroker(t)}, barrier.Reverted},
	} {
		if _, err := c.put(0, uint64(i+1), tt.edits...); err != nil {
			t.Fatal(err)
		}
		c.await("a decision", func() bool {
			publish()
			return !c.rollout().Open()
		})
		c.decided(tt.want, "route r")
		got := out.Await("every message", func(got []*paho.Publish) bool { return len(firsts(payloads(got, "out/x"))) == len(want) })
		t.Logf("%s: %d messages, complete %s after the decision: %s", tt.name, len(want), time.Since(c.rollout().DecidedAt), c.rollout().Reason)
		if got := firsts(payloads(got, "out/x")); !slices.Equal(got, want) {
			t.Errorf("%s: messages are out of order: %v", tt.name, got)
		}
	}
}

// The new route's in_flight also makes the source reconnect, which must not fail the trial.
func TestIntegrationNewTopicOnDurableSourceRollsOut(t *testing.T) {
	t.Parallel()
	b := testmosquitto.Start(t, "persistence false")
	c := startCohort(t, strings.Replace(cohortDocument(b.URL(), b.URL()), "soak: 10s", "soak: 1s", 1), nil)
	client := testmosquitto.Dial(t, b.Addr, "out/#")
	const added = "routes:\n  - {id: s, from: {session: a, topic: more}, to: {session: b, topic: out/more}, in_flight: 500}"
	if _, err := c.put(0, 1, "routes:", added); err != nil {
		t.Fatal(err)
	}
	var want []string
	c.await("a decision", func() bool {
		want = append(want, numbered(len(want)))
		client.Publish("in/x", want[len(want)-1])
		return c.rollout() != nil && !c.rollout().Open()
	})
	c.decided(barrier.Confirmed, "")
	client.Publish("more", "new")
	client.Await("every message", func(got []*paho.Publish) bool {
		return slices.Equal(firsts(payloads(got, "out/x")), want) && len(payloads(got, "out/more")) == 1
	})
}

// muteBroker accepts MQTT 5 connections and then never responds or closes them.
func muteBroker(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = conn.Close() })
			_, _ = conn.Write([]byte{0x20, 3, 0, 0, 0}) // CONNACK
		}
	}()
	return l.Addr().String()
}

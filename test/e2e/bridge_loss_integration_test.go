//go:build integration

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// TestIntegrationBridgeLosesNothing resets a bridge's connections and kills its process while it
// forwards a backlog between Mosquitto brokers. With GUARDYN_TEST_SOAK, each case sends 22,000
// messages through 200 resets and 20 kills.
func TestIntegrationBridgeLosesNothing(t *testing.T) {
	t.Parallel()
	kills, resetsPerKill := 2, 4
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		kills, resetsPerKill = 20, 10
	}
	for _, protocol := range []string{"5.0", "3.1.1"} {
		for _, c := range []lossCase{{protocol, 1, false}, {protocol, 2, false}, {protocol, 2, true}} {
			t.Run(fmt.Sprintf("%s QoS %d two-way %v", protocol, c.qos, c.twoWay), func(t *testing.T) {
				t.Parallel()
				c.run(t, kills, resetsPerKill)
			})
		}
	}
}

type lossCase struct {
	protocol string
	qos      byte
	twoWay   bool // the target session is also a source, so its state cannot be discarded
}

func (c lossCase) document(source, target string) string {
	options := fmt.Sprintf("kind: mqtt, clean_start: false, protocol: %q", c.protocol)
	if c.protocol == "5.0" {
		options += ", session_expiry: 1h"
	}
	text := fmt.Sprintf(`sessions: [{id: a, url: %q, %s}, {id: b, url: %q, %s}]
routes:
  - {id: r, from: {session: a, topic: in, qos: %d}, to: {session: b, topic: out, qos: %d}}
`, source, options, target, options, c.qos, c.qos)
	if c.twoWay {
		text += "  - {id: back, from: {session: b, topic: command}, to: {session: a, topic: command}}\n"
	}
	return text
}

func (c lossCase) run(t *testing.T, kills, resetsPerKill int) {
	const batch = 100
	source := testmosquitto.Start(t, "persistence false", "set_tcp_nodelay true")
	// Do not log each packet: a restarted two-way session sends 65,535 PUBRELs.
	target := testmosquitto.Start(t, "persistence false", "set_tcp_nodelay true", "max_inflight_messages 10",
		"log_type none", "log_type information", "log_type subscribe")
	proxies := []*testmosquitto.Proxy{testmosquitto.NewProxy(t, source.Addr), testmosquitto.NewProxy(t, target.Addr)}
	in, out := testmosquitto.Dial(t, source.Addr, "command"), testmosquitto.Dial(t, target.Addr, "out")
	dir := t.TempDir()
	path := filepath.Join(dir, "bridge.yaml")
	if err := os.WriteFile(path, []byte(c.document(proxies[0].URL(), proxies[1].URL())), 0o600); err != nil {
		t.Fatal(err)
	}
	start := func() *process {
		return startProcess(t, "bridge", nil, "bridge", "--source", "file:"+path, "--listen", "127.0.0.1:0", "--state-dir", dir)
	}
	bridge := start()
	source.Await(t, 0, "Sending SUBACK to gdn-a")
	if c.twoWay {
		target.Await(t, 0, " command") // the bridge's subscription
	}
	faults := kills * (resetsPerKill + 1)
	sent, resets := 0, 0
	var forward, back sequence
	for fault := 1; fault <= faults; fault++ {
		// Build a backlog, so that the fault hits a bridge with messages in flight.
		proxies[0].Pause(func() {
			for ; sent < fault*batch; sent++ {
				in.Send(&paho.Publish{Topic: "in", QoS: c.qos, Payload: []byte(strconv.Itoa(sent))})
			}
		})
		forward.await(t, out, sent-batch+1+fault%20)
		if fault%(resetsPerKill+1) != 0 {
			testwait.Until(t, "there is a connection to reset", proxies[resets%2].Reset)
			resets++
			continue
		}
		bridge.Kill()
		out.Publish("command", strconv.Itoa(fault/(resetsPerKill+1)-1))
		bridge = start()
	}
	forward.await(t, out, sent)
	if c.twoWay {
		back.await(t, in, kills)
	}
	t.Logf("%d messages, %d resets, %d kills: %d arrived in order, %d duplicates",
		sent, resets, kills, forward.next, forward.seen-forward.next)
}

// sequence checks that numbered messages first arrive in order and without gaps.
type sequence struct{ seen, next int }

func (s *sequence) await(t *testing.T, c *testmosquitto.Client, count int) {
	t.Helper()
	c.Await(fmt.Sprintf("%d distinct messages", count), func(got []*paho.Publish) bool {
		for ; s.seen < len(got); s.seen++ {
			n, err := strconv.Atoi(string(got[s.seen].Payload))
			if err != nil || n > s.next {
				t.Fatalf("message %d was lost or overtaken by %s", s.next, got[s.seen].Payload)
			}
			s.next = max(s.next, n+1)
		}
		return s.next >= count
	})
}

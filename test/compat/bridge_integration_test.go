//go:build integration

package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// runBridge starts a bridge process, and returns a function that reads its status.
func runBridge(t *testing.T, binary, document, flags string) (status func() host.Status, stop func()) {
	g, addr := newGDN(t, binary), freeAddr(t)
	writeFile(t, g.dir, "bridge.yaml", document)
	stop = g.start("bridge --source file:bridge.yaml --listen "+addr+" "+flags, "http://"+addr+"/readyz")
	status = func() host.Status {
		body, err := request("GET", "http://"+addr+"/deephealth", "", nil)
		check(t, err)
		return decode[host.Status](t, body)
	}
	testwait.Until(t, "the bridge is healthy", func() bool { return len(status().Degraded) == 0 })
	return status, stop
}

func TestIntegrationLoopWithAReleasedBridgeEnds(t *testing.T) {
	t.Parallel()
	a, b := testmosquitto.Start(t, "persistence false"), testmosquitto.Start(t, "persistence false")
	const document = `sessions:
  - {id: from, kind: mqtt, url: %q}
  - {id: to, kind: mqtt, url: %q}
routes: [{id: r, from: {session: from, topic: "x/#"}, to: {session: to, topic: "{topic}"}}]`
	released, _ := runBridge(t, lastRelease.binary(t), fmt.Sprintf(document, a.URL(), b.URL()), "--name old")
	upgraded, _ := runBridge(t, current(t), fmt.Sprintf(document, b.URL(), a.URL()), "--name new")
	onA, onB := testmosquitto.Dial(t, a.Addr, "#"), testmosquitto.Dial(t, b.Addr, "#")
	onA.Publish("x/a", "from a")
	onB.Publish("x/b", "from b")
	testwait.Until(t, "both loops end", func() bool {
		return released().Routes[0].Looped == 1 && upgraded().Routes[0].Looped == 1
	})
	// Each message returns to its own broker once.
	if atA, atB := len(onA.AwaitCount(3)), len(onB.AwaitCount(3)); atA != 3 || atB != 3 {
		t.Errorf("the brokers have %d and %d messages, want 3 each", atA, atB)
	}
}

func TestIntegrationExclusiveSessionDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	broker, g := testmosquitto.Start(t, "persistence false"), newGDN(t, lastRelease.binary(t))
	store := "--lease-store sqlite:" + g.dir + "/leases.db"
	g.run("bridge migrate " + store)
	g.binary = current(t)
	g.run("bridge migrate " + store)
	document := fmt.Sprintf(`bridge: {deployment_mode: clustered, cluster: {members: [m0, m1]}}
sessions: [{id: plant, kind: mqtt, url: %q, clean_start: false, session_expiry: 1h, exclusive: true}]`, broker.URL())
	_, stopHolder := runBridge(t, lastRelease.binary(t), document, store+" --member-id m0")
	// The session passes to the new build, and back.
	for i, binary := range []string{current(t), lastRelease.binary(t)} {
		status, stop := runBridge(t, binary, document, fmt.Sprintf("%s --member-id m%d", store, 1-i))
		if s := status().Sessions[0]; s.State != "standby" || s.Holder != fmt.Sprint("m", i) {
			t.Fatalf("while m%d holds the session, the other member's is %+v", i, s)
		}
		stopHolder()
		testwait.Until(t, "the other member connects", func() bool { return status().Sessions[0].State == "connected" })
		stopHolder = stop
	}
	if taken := broker.Lines(0, "already connected"); len(taken) > 0 {
		t.Errorf("two members took the session: %s", strings.Join(taken, "\n"))
	}
}

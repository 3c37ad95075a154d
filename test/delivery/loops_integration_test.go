//go:build integration

package delivery

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// oneAddress returns an address that leads each new connection to the broker stored in the result,
// as one host name does at different sites.
func oneAddress(t *testing.T) (string, *atomic.Value) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	to := new(atomic.Value)
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if server, err := net.Dial("tcp", to.Load().(string)); err == nil {
				go func() { _, _ = io.Copy(server, client); _ = server.Close() }()
				go func() { _, _ = io.Copy(client, server); _ = client.Close() }()
			}
		}
	}()
	return listener.Addr().String(), to
}

func TestIntegrationSitesFromOneTemplate(t *testing.T) {
	t.Parallel()
	const template = `sessions: [{id: local, %s}, {id: hub, %s}]
routes:
  - {id: up, from: {session: local, topic: "to/#"}, to: {session: hub, topic: "{topic}"}}
  - {id: down, from: {session: hub, topic: "to/#"}, to: {session: local, topic: "{topic}"}}`
	hub := mosquitto(t)
	address, leadsTo := oneAddress(t)
	var clients []*testmosquitto.Client
	for _, name := range []string{"north", "south"} {
		local := mosquitto(t)
		leadsTo.Store(local.Addr)
		newSite(t, run.Options{}).apply(template, durableAt(address, "bridge"), durableAt(hub.Addr, name)).connect()
		clients = append(clients, testmosquitto.Dial(t, local.Addr, "#"))
	}
	north, south := clients[0], clients[1]
	for i := range 20 {
		north.Publish("to/south/x", fmt.Sprint(i))
	}
	south.AwaitCount(20)
	south.Publish("to/north/x", "last") // follows any echoes
	until(t, "the last message arrives", func() bool { return copies(north)["last"] > 0 })
	if n := len(north.Got()); n != 21 {
		t.Errorf("north has %d messages, want 21", n)
	}
}

func TestIntegrationDeadLettersPublishedAgain(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
	apply := func(filter string) {
		l.forward(mqttAt(a.Addr), mqttAt(b.Addr), "topic: in", "topic: out", "filter: "+filter, `dead_letter: {session: a, topic: dead}`).connect()
	}
	client, target := testmosquitto.Dial(t, a.Addr, "dead"), testmosquitto.Dial(t, b.Addr, "out")
	apply("payload.typo > 0.0")
	for i := range 10 {
		client.Publish("in", fmt.Sprintf(`{"n": %d}`, i+1))
	}
	letters := client.AwaitCount(10)
	apply("payload.n > 0.0")
	for _, letter := range letters {
		publishWith(client, letter.Properties.User.Get("gdn-topic"), string(letter.Payload), letter)
	}
	target.AwaitCount(10)
}

func TestIntegrationRepeatedRequestWithCopiedProperties(t *testing.T) {
	t.Parallel()
	for _, filters := range [][2]string{{"cmd/#", "reply/#"}, {"#", "#"}} {
		a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
		l.apply(`sessions: [{id: a, %s}, {id: b, %s}]
routes:
  - {id: commands, from: {session: a, topic: %q}, to: {session: b, topic: "{topic}"}, %s}
  - {id: replies, from: {session: b, topic: %q}, to: {session: a, topic: "{topic}"}, %[4]s}`,
			durableAt(a.Addr, "a"), durableAt(b.Addr, "b"), filters[0], deadLetters, filters[1]).connect()
		client, service := testmosquitto.Dial(t, a.Addr, "reply/x"), testmosquitto.Dial(t, b.Addr, "cmd/x")
		client.Publish("cmd/x", "status")
		for i := range 8 {
			publishWith(service, "reply/x", "ok", service.AwaitCount(i + 1)[i])
			publishWith(client, "cmd/x", "status", client.AwaitCount(i + 1)[i])
		}
		// The ninth reply has passed 17 routes.
		publishWith(service, "reply/x", "too far", service.AwaitCount(9)[8])
		l.degrades("more than 16 routes")
		until(t, "it is a dead letter", func() bool { return len(l.letters()) > 0 })
	}
}

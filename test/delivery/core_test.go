package delivery

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

func coreAt(addr string) string { return natsAt(addr) + ", mode: core" }

// betweenSubjects returns a ledger that sends to in.x and watches out.x without JetStream.
func betweenSubjects(t *testing.T, s *natsServer) (*ledger, *nats.Conn) {
	nc := dialNATS(t, s.addr).Conn()
	l := newLedger(t)
	l.publish = func(payload string) { check(t, nc.Publish("in.x", []byte(payload))) }
	l.watchSubject(nc, "out.x")
	return l, nc
}

func TestCoreNATS(t *testing.T) {
	s := startNATS(t, `no_auth_user: u
authorization {users: [{user: u, password: p, permissions: {publish: {deny: "out.*.secret"}, subscribe: {deny: "secret"}}}]}`)
	source, target := testmosquitto.NewProxy(t, s.addr), testmosquitto.NewProxy(t, s.addr)
	l, nc := betweenSubjects(t, s)
	l.forward(coreAt(source.Addr), coreAt(target.Addr), "topic: secret", "topic: out.x").reports("Permissions Violation")
	l.forward(coreAt(source.Addr), coreAt(target.Addr), `topic: "in.>"`, `topic: "out.{1}"`, deadLetters).connect()
	l.send(100)
	l.balance(outcome{})
	source.Reset()
	until(t, "the source reconnects", func() bool { return l.Status().Sessions[0].Connects == 2 })
	l.connect()
	target.Pause(func() {
		l.send(10)
		until(t, "the messages are in flight", func() bool { return l.route().InFlight == 10 })
		target.Reset()
	})
	l.balance(outcome{})
	if got := l.arrivals(); !slices.Equal(got, l.sent) {
		t.Errorf("messages arrived as %v", got)
	}
	for i := range 10 {
		check(t, nc.Publish(fmt.Sprintf(`in."%d".secret`, i), []byte(l.next())))
		l.send(1)
	}
	l.balance(outcome{deadLetters: 10})
	if text := l.route().LastError; !strings.Contains(text, "lacks publish permission") {
		t.Errorf("the reason is %q", text)
	}
}

func TestCoreNATSMembersShareMessages(t *testing.T) {
	s := startNATS(t, "")
	l, _ := betweenSubjects(t, s)
	other := newLedger(t)
	for _, member := range []*ledger{l, other} {
		member.apply(`bridge: {deployment_mode: clustered}
sessions: [{id: a, %s}]
routes: [{id: r, from: {session: a, topic: in.x}, to: {session: a, topic: out.x}}]`, coreAt(s.addr)).connect()
	}
	l.send(100)
	l.balance(outcome{})
	if a, b := l.route().Taken, other.route().Taken; a == 0 || b == 0 || a+b != 100 {
		t.Errorf("the members took %d and %d of 100 messages", a, b)
	}
}

//go:build integration

package delivery

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// newSite is like newLedger, for one of several bridges.
func newSite(t *testing.T, o run.Options) *ledger {
	l := newLedger(t)
	l.restart(o)
	return l
}

// restart replaces the bridge with an idle one that has only its files, as a new process does.
func (l *ledger) restart(o run.Options) {
	check(l.t, l.Stop(context.Background()))
	o.Secrets, o.StateDir = session.Secrets(l.dir), filepath.Join(l.dir, "state")
	o.Backoff = session.Backoff{Min: 10 * time.Millisecond, Max: 100 * time.Millisecond}
	l.Runner = run.New(o)
}

func (l *ledger) applyOnTrial(text string) {
	next, err := document.Parse([]byte(text))
	check(l.t, err)
	p, err := l.Prepare(l.t.Context(), next)
	check(l.t, err)
	check(l.t, p.SwapOnTrial(l.t.Context()))
}

// problems returns what would make the bridge degraded.
func (l *ledger) problems() string {
	status := l.Status()
	all := []string{status.Loss}
	for _, s := range status.Sessions {
		all = append(all, s.Detail, s.Loss)
	}
	for _, r := range status.Routes {
		all = append(all, r.Detail)
	}
	return strings.Join(slices.DeleteFunc(all, func(s string) bool { return s == "" }), "; ")
}

func (l *ledger) degrades(reason string) {
	l.t.Helper()
	until(l.t, "health reports "+reason, func() bool { return strings.Contains(l.problems(), reason) })
}

func (l *ledger) recovers() {
	l.t.Helper()
	until(l.t, "health is good", func() bool { return l.problems() == "" })
}

// durableAt returns the fields of a durable session.
func durableAt(addr, client string) string {
	return fmt.Sprintf("%s, client_id: %s, %s", mqttAt(addr), client, mqtt5)
}

// publishWith sends a message with the user properties of another.
func publishWith(c *testmosquitto.Client, topic, payload string, other *paho.Publish) {
	c.Send(&paho.Publish{Topic: topic, QoS: 1, Payload: []byte(payload), Properties: &paho.PublishProperties{User: other.Properties.User}})
}

// copies counts the messages that a client has received, by payload.
func copies(c *testmosquitto.Client) map[string]int {
	n := map[string]int{}
	for _, p := range c.Got() {
		n[string(p.Payload)]++
	}
	return n
}

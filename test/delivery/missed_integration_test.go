//go:build integration

package delivery

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// A clean session gets each retained value again when it reconnects. A durable one must look for them.
func TestIntegrationSourceFindsEachMissedUpdate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		protocol      string
		before, later byte // the QoS of the two values
		overwritten   bool // by another client of the target, before the outage
	}{
		"the first at QoS 0":     {protocol: "5.0", before: 1, later: 0},
		"the first that is kept": {protocol: "3.1.1", before: 1, later: 1},
		"after another's, QoS 0": {protocol: "5.0", overwritten: true},
		"after another's, 3.1.1": {protocol: "3.1.1", before: 1, later: 1, overwritten: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
			link, atA := testmosquitto.NewProxy(t, a.Addr), testmosquitto.Dial(t, a.Addr)
			source := fmt.Sprintf("%s, protocol: %q", mqttAt(link.Addr), c.protocol)
			l.forward(source, mqttAt(b.Addr), `topic: "state/+"`, `topic: "out/{1}"`).connect()
			retainAt(atA, "state/door", "closed", c.before)
			until(t, "the value arrives", func() bool { return l.route().Delivered == 1 })
			if c.overwritten {
				retainAt(testmosquitto.Dial(t, b.Addr), "out/door", "manual", 1)
			}

			link.Refuse(true)
			link.Cut()
			l.reports("not connected")
			retainAt(atA, "state/door", "open", c.later)
			link.Refuse(false)
			until(t, "the update arrives", func() bool { return retainedAt(t, b.Addr, "out")["out/door"] == "open" })
		})
	}
}

func TestIntegrationUpdatesThatAnACLHidesAreReported(t *testing.T) {
	t.Parallel()
	rights := filepath.Join(t.TempDir(), "acl")
	check(t, os.WriteFile(rights, []byte("topic write #\ntopic read elsewhere\npattern read state/%c/#\n"), 0o644))
	a, b, l := mosquitto(t, "acl_file "+rights), mosquitto(t), newLedger(t)
	link := testmosquitto.NewProxy(t, a.Addr)
	l.forward(mqttAt(link.Addr)+", client_id: site", mqttAt(b.Addr), `topic: "state/site/+"`, `topic: "out/{1}"`).connect()
	retainAt(testmosquitto.Dial(t, a.Addr), "state/site/door", "closed", 0)
	until(t, "the value arrives", func() bool { return l.route().Delivered == 1 })
	link.Cut()
	l.degrades("not depend on the client ID")
}

func TestIntegrationRetainedUpdatesOfAnOutageArrive(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"5.0", "3.1.1"} {
		for _, outage := range []string{"disconnect", "restart", "failover"} {
			t.Run(outage+" "+protocol, func(t *testing.T) {
				t.Parallel()
				a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
				toA, log := testmosquitto.NewProxy(t, a.Addr), new(restoreLog)
				atA, atB := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr)
				start := func() {
					l.restart(run.Options{Leases: &leaseStore{}, Logger: slog.New(slog.NewTextHandler(log, nil))})
					l.forward(fmt.Sprintf("%s, exclusive: %t", mqttAt(toA.Addr), outage == "failover"),
						fmt.Sprintf("%s, protocol: %q", mqttAt(b.Addr), protocol), `topic: "state/+"`, `topic: "out/{1}"`).connect()
				}
				// interrupt runs during while the source is disconnected, and waits for the restore.
				interrupt := func(outage string, during func()) {
					restores := log.finished.Load()
					if outage == "disconnect" {
						toA.Refuse(true)
						toA.Cut()
						l.reports("not connected")
						during()
						toA.Refuse(false)
					} else {
						l.stop()
						during()
						start()
					}
					until(t, "the restore ends", func() bool { return log.finished.Load() > restores })
				}
				start()
				retainAt(atA, "state/queued", "cleared", 1)
				for _, name := range []string{"cleared", "manual", "door", "gate"} {
					retainAt(atA, "state/"+name, "closed", 0)
				}
				until(t, "the values arrive", func() bool { return l.route().Delivered == 5 })
				retainAt(atB, "out/queued", "", 1)
				retainAt(atB, "out/cleared", "", 1)
				retainAt(atB, "out/manual", "manual", 1)
				retainAt(atB, "out/gate", "manual", 1)

				interrupt(outage, func() {
					for _, name := range []string{"door", "gate", "window"} {
						retainAt(atA, "state/"+name, "open", 0)
					}
				})
				want := map[string]string{"out/manual": "manual", "out/door": "open", "out/gate": "open", "out/window": "open"}
				// A standby does not know the earlier values, so it corrects only those that the route has marked as its own.
				if outage == "failover" {
					want["out/gate"] = "manual"
					delete(want, "out/window")
				}
				if outage == "failover" && protocol == "3.1.1" {
					want["out/door"] = "closed"
				}
				if have := retainedAt(t, b.Addr, "out"); !maps.Equal(have, want) {
					t.Errorf("the target has %v, want %v", have, want)
				}

				// An update that has been restored is no news at the next outage.
				retainAt(atB, "out/door", "", 1)
				retainAt(atB, "out/window", "", 1)
				interrupt("disconnect", func() { retainAt(atA, "state/gate", "ajar", 0) })
				want = map[string]string{"out/manual": "manual", "out/gate": "ajar"}
				if have := retainedAt(t, b.Addr, "out"); !maps.Equal(have, want) {
					t.Errorf("after a second outage, the target has %v, want %v", have, want)
				}
			})
		}
	}
}

// A container without a volume loses its record at each start, and its routes may have been edited.
func TestIntegrationSourceWithoutItsRecordCorrectsAnOldTarget(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
	start := func() {
		l.restart(run.Options{})
		l.forward(mqttAt(a.Addr), mqttAt(b.Addr)+`, protocol: "3.1.1"`, `topic: "state/+"`, `topic: "out/{1}"`).connect()
	}
	start()
	atA := testmosquitto.Dial(t, a.Addr)
	retainAt(atA, "state/door", "closed", 0)
	until(t, "the value arrives", func() bool { return l.route().Delivered == 1 })
	l.stop()
	check(t, os.RemoveAll(filepath.Join(l.dir, "state")))
	retainAt(atA, "state/door", "open", 0)
	start()
	until(t, "the update arrives", func() bool { return retainedAt(t, b.Addr, "out")["out/door"] == "open" })
}

// restoreLog counts the restores that a bridge logs.
type restoreLog struct{ finished, abandoned atomic.Int64 }

func (l *restoreLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("finished restoring")) {
		l.finished.Add(1)
	}
	if bytes.Contains(line, []byte("cannot look for missed")) {
		l.abandoned.Add(1)
	}
	return len(line), nil
}

func TestIntegrationBrokerWithOneConnectionPerUserIsInterruptedOnce(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t, "use_username_as_clientid true"), mosquitto(t), newLedger(t)
	check(t, os.WriteFile(filepath.Join(l.dir, "login"), []byte("username: site\npassword: x"), 0o600))
	log := new(restoreLog)
	start := func() {
		l.restart(run.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
		l.forward(mqttAt(a.Addr)+", credentials: file:login", mqttAt(b.Addr), `topic: "state/+"`, `topic: "out/{1}"`).connect()
	}
	start()
	for restarts, want := range []uint64{2, 1, 1} {
		abandoned := log.abandoned.Load()
		start()
		until(t, "the session gives up", func() bool { return log.abandoned.Load() > abandoned })
		until(t, "the session reconnects", func() bool { return l.Status().Sessions[0].Connects >= want })
		l.recovers()
		if got := l.Status().Sessions[0].Connects; got != want {
			t.Errorf("%d connections after restart %d, want %d", got, restarts+1, want)
		}
	}
}

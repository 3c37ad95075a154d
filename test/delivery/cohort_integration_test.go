//go:build integration

package delivery

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/barrier/slotfile"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/source/filesource"
	"github.com/guardyn-edge/guardyn/internal/testing/testcert"
	"github.com/guardyn-edge/guardyn/internal/testing/testmosquitto"
	"github.com/guardyn-edge/guardyn/internal/testing/testwait"
)

// layout is the part of a cohort's document that the tests change.
type layout struct {
	readings      string // the filter of the first route
	states        string // the target prefix of retained values
	alarms        string // the filter of an optional route
	site          bool   // a further durable source
	tls           bool   // towards the target
	wrongPassword bool
	dead          bool // a durable source whose broker is down
}

// cohort is three members between real brokers at their default limits. Each broker is behind a proxy.
type cohort struct {
	t       *testing.T
	dir     string // for secrets and dead letters
	store   *memory.Store
	leases  leaseStore
	log     logFile
	members [3]*member

	source, target             *testmosquitto.Broker
	stream                     *natsServer
	toSource, toTarget, toNATS *testmosquitto.Proxy
	toTLS                      *testmosquitto.Proxy
	deadAddr                   string

	first, running layout
}

type member struct {
	id, dir string
	stop    func()

	mu     sync.Mutex
	host   *host.Host
	runner *run.Runner
}

func (m *member) current() (*host.Host, *run.Runner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.host, m.runner
}

func (m *member) status() host.Status {
	h, _ := m.current()
	return h.Status()
}

func startCohort(t *testing.T, first layout) *cohort {
	c := &cohort{t: t, dir: t.TempDir(), store: memory.New(memory.Options{}), first: first, running: first, deadAddr: testmosquitto.FreeAddr(t)}
	passwords := filepath.Join(c.dir, "passwords")
	check(t, exec.Command("mosquitto_passwd", "-b", "-c", passwords, "bridge", "right").Run())
	for _, password := range []string{"right", "wrong"} {
		check(t, os.WriteFile(filepath.Join(c.dir, password), []byte("username: bridge\npassword: "+password), 0o600))
	}
	certificate, key := testcert.SelfSigned("127.0.0.1").Write(c.dir, "target")
	tlsAddr := testmosquitto.FreeAddr(t)
	_, tlsPort, _ := net.SplitHostPort(tlsAddr)
	c.source = mosquitto(t, defaultQueue, "password_file "+passwords)
	c.target = mosquitto(t, defaultQueue, "listener "+tlsPort+" 127.0.0.1", "certfile "+certificate, "keyfile "+key)
	c.stream = startNATS(t, "jetstream {}")
	createStream(t, dialNATS(t, c.stream.addr), "in", 1)
	c.toSource, c.toTarget = testmosquitto.NewProxy(t, c.source.Addr), testmosquitto.NewProxy(t, c.target.Addr)
	c.toNATS, c.toTLS = testmosquitto.NewProxy(t, c.stream.addr), testmosquitto.NewProxy(t, tlsAddr)
	for i := range c.members {
		c.members[i] = &member{id: fmt.Sprint("m", i), dir: t.TempDir()}
		c.start(c.members[i])
	}
	t.Cleanup(func() {
		if t.Failed() {
			c.log.mu.Lock()
			t.Log(c.log.text.String())
			c.log.mu.Unlock()
		}
		for _, m := range c.members {
			m.stop()
		}
	})
	c.settle()
	return c
}

func (c *cohort) text(l layout) []byte {
	const durable = "exclusive: true, " + mqtt5
	target, password := mqttAt(c.toTarget.Addr), "right"
	if l.tls {
		target = fmt.Sprintf(`kind: mqtt, url: "mqtts://%s", tls: {ca: "file:target.pem"}`, c.toTLS.Addr)
	}
	if l.wrongPassword {
		password = "wrong"
	}
	sessions := []string{
		fmt.Sprintf("{id: plant, %s, %s, credentials: file:%s}", mqttAt(c.toSource.Addr), durable, password),
		fmt.Sprintf("{id: cloud, %s, %s}", target, mqtt5),
		fmt.Sprintf("{id: stream, %s}", natsAt(c.toNATS.Addr)),
	}
	var routes []string
	route := func(id, from, filter, to string) {
		routes = append(routes, fmt.Sprintf("{id: %s, from: {session: %s, topic: %q}, to: {session: cloud, topic: %q}, %s}", id, from, filter, to, deadLetters))
	}
	route("readings", "plant", l.readings, "out/readings")
	route("states", "plant", "state/+", l.states+"/{1}")
	route("events", "stream", "in.x", "out/events")
	if l.alarms != "" {
		route("alarms", "plant", l.alarms, "out/alarms")
	}
	if l.site {
		sessions = append(sessions, fmt.Sprintf("{id: site, %s, %s}", mqttAt(c.toSource.Addr), durable))
		route("site", "site", "site/#", "out/site")
	}
	if l.dead {
		sessions = append(sessions, fmt.Sprintf("{id: dead, %s, %s}", mqttAt(c.deadAddr), durable))
		route("dead", "dead", "dead/#", "out/dead")
	}
	return fmt.Appendf(nil, `bridge:
  deployment_mode: clustered
  drain_timeout: 2s
  cluster: {rollout: coordinated, members: [m0, m1, m2], confirm_window: 90s, soak: 1s}
sessions: [%s]
routes: [%s]`, strings.Join(sessions, ",\n"), strings.Join(routes, ",\n"))
}

// start runs a new process of m.
func (c *cohort) start(m *member) {
	const poll = 200 * time.Millisecond
	slots, err := slotfile.Open(filepath.Join(m.dir, "slots"))
	check(c.t, err)
	logger := slog.New(slog.NewTextHandler(&c.log, nil)).With("on", m.id)
	runner := run.New(run.Options{
		Member: m.id, Leases: &c.leases, Lease: 6 * time.Second, Secrets: session.Secrets(c.dir), StateDir: m.dir, Logger: logger,
		Backoff: session.Backoff{Min: 50 * time.Millisecond, Max: 300 * time.Millisecond},
	})
	h, err := host.New(host.Config{
		Source: filesource.New(filepath.Join(m.dir, "bridge.yaml"), time.Millisecond), Initial: c.text(c.first), Runner: runner,
		Process: document.Process{MemberID: m.id, LeaseStore: true}, StateDir: m.dir, Poll: poll, Logger: logger,
		Rollouts: &host.Rollouts{Store: c.store, Leases: c.store, Artefacts: c.store, Slots: slots, Lease: time.Second, Timing: barrier.Timing{Poll: poll}},
	})
	check(c.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- h.Run(ctx) }()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.host, m.runner = h, runner
	m.stop = func() {
		cancel()
		check(c.t, <-ended)
		check(c.t, slots.Close())
	}
}

func (c *cohort) restart(m *member) {
	m.stop()
	c.start(m)
	until(c.t, m.id+" is ready", func() bool { return m.status().Ready })
}

func (c *cohort) row() barrier.Row {
	row, err := c.store.Current(c.t.Context())
	check(c.t, err)
	return row
}

// put saves a document through m, and returns its version.
func (c *cohort) put(m *member, l layout) uint64 {
	h, _ := m.current()
	stored, err := h.Current(c.t.Context())
	check(c.t, err)
	out, err := h.Put(c.t.Context(), c.text(l), host.PutOptions{IfVersion: &stored.Version})
	check(c.t, err)
	return out.Version
}

func (c *cohort) undo(m *member) uint64 {
	h, _ := m.current()
	out, err := h.Undo(c.t.Context())
	check(c.t, err)
	return out.Version
}

// decision waits for the end of a version's rollout, and until every member has applied its outcome.
func (c *cohort) decision(version uint64, l layout) barrier.Rollout {
	var ro *barrier.Rollout
	until(c.t, "the rollout ends", func() bool {
		ro = c.row().Rollout
		return ro != nil && ro.Version == version && !ro.Open()
	})
	if ro.State == barrier.Confirmed {
		c.running = l
	}
	c.awaitCommitted()
	return *ro
}

func (c *cohort) awaitCommitted() {
	want, err := document.Parse(c.text(c.running))
	check(c.t, err)
	testwait.Eventually(c.t, "all members run only the committed document", func() error {
		for _, m := range c.members {
			s := m.status()
			applied := s.Ready && s.Digest == want.Digest() && s.Rollout.Confirmed == c.row().Committed
			if !applied || len(s.Routes) != len(want.Routes) {
				return fmt.Errorf("%+v", s)
			}
		}
		return nil
	})
}

// settle waits until some member has connected every session whose broker is up.
func (c *cohort) settle() {
	c.awaitCommitted()
	testwait.Eventually(c.t, "the sessions converge", func() error {
		connected := map[string]bool{}
		for _, m := range c.members {
			for _, s := range m.status().Sessions {
				if s.ID == "dead" {
					continue
				}
				if !s.Converged {
					return fmt.Errorf("%s: session %s: %s", m.id, s.ID, s.Detail)
				}
				connected[s.ID] = connected[s.ID] || s.State == "connected"
			}
		}
		for id, is := range connected {
			if !is {
				return fmt.Errorf("no member runs session %s", id)
			}
		}
		return nil
	})
}

// change rolls out a document under traffic, and checks the outcome.
func (c *cohort) change(f *traffic, l layout, want barrier.State) barrier.Rollout {
	c.t.Helper()
	var ro barrier.Rollout
	f.during(func() { ro = c.decision(c.put(c.members[0], l), l) })
	if ro.State != want {
		c.t.Fatalf("%+v was %s: %s", l, ro.State, ro.Reason)
	}
	c.settle()
	f.owe(c.running)
	return ro
}

var plainLayout = layout{readings: "in/+", states: "kept"}

func TestIntegrationWrongSourcePasswordLosesNothing(t *testing.T) {
	t.Parallel()
	c := startCohort(t, plainLayout)
	f := startTraffic(c)
	wrong := plainLayout
	wrong.wrongPassword = true
	ro := c.change(f, wrong, barrier.Reverted)
	t.Logf("reverted after %s: %s", ro.DecidedAt.Sub(ro.ProposedAt), ro.Reason)
	if !strings.Contains(ro.Reason, "session plant: not connected") || ro.Cause != barrier.ReasonFailed {
		t.Errorf("the reason is %s", ro.Reason)
	}
	f.check(0)
}

func TestIntegrationEverydayEditsBesideADeadBroker(t *testing.T) {
	t.Parallel()
	l := plainLayout
	l.dead = true
	c := startCohort(t, l)
	until(t, "the dead broker is noticed", func() bool {
		return slices.ContainsFunc(c.members[:], func(m *member) bool {
			return strings.Contains(fmt.Sprint(m.status().Degraded), "session dead: not connected")
		})
	})
	f := startTraffic(c)
	for _, edit := range []func(){
		func() { l.alarms = "alrm/#" },
		func() { l.alarms = "alarm/#" },
		func() { l.site = true },
		func() { l.tls = true },
		func() { l.alarms, l.site = "", false },
	} {
		edit()
		c.change(f, l, barrier.Confirmed)
		until(t, "the result names the dead session", func() bool {
			return strings.Contains(fmt.Sprint(c.members[1].status().Notes), "already down: dead")
		})
	}
	f.check(0)
	l.dead = false
	c.change(f, l, barrier.Confirmed)
	until(t, "the unreachable queue is reported", func() bool { return c.log.has("removed the durable session dead") })
}

func TestIntegrationRevertedRemovalLosesNothing(t *testing.T) {
	t.Parallel()
	l := plainLayout
	l.alarms, l.site = "alarm/#", true
	c := startCohort(t, l)
	f := startTraffic(c)
	typos := layout{readings: "inn/+", states: "kept"}
	version := c.put(c.members[0], typos)
	until(t, "all members run the trial", func() bool {
		return !slices.ContainsFunc(c.members[:], func(m *member) bool { return m.status().Version != version })
	})
	f.publishAll()
	c.undo(c.members[0])
	c.decision(version, typos)
	c.settle()
	f.check(0)
}

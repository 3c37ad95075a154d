//go:build integration

package delivery

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// traffic publishes to a cohort's sources, and accounts for every message that they accept.
type traffic struct {
	c         *cohort
	publisher *testmosquitto.Client
	stream    jetstream.JetStream
	watchers  []*testmosquitto.Client // one for each life of the target

	mu       sync.Mutex
	count    int
	sent     []sentMessage
	owed     map[string]bool   // the optional topics that have a subscription
	retained map[string]string // the last value, by the last level of its topic
	reports  map[string]period // of possible losses, by text
}

type sentMessage struct {
	id, topic string
	at        time.Time
	owed      bool
}

// period is when messages may have been lost. from is zero if it has no known start.
type period struct{ from, until time.Time }

func startTraffic(c *cohort) *traffic {
	f := &traffic{
		c: c, publisher: testmosquitto.Dial(c.t, c.source.Addr), stream: dialNATS(c.t, c.stream.addr),
		retained: map[string]string{}, reports: map[string]period{},
	}
	f.watch()
	// With QoS 0, and once the target has confirmed it, no outage can deliver it again.
	f.publisher.Send(&paho.Publish{Topic: "setting", Payload: []byte("from the source"), Retain: true})
	until(c.t, "the setting is forwarded", func() bool {
		return slices.ContainsFunc(c.members[:], func(m *member) bool {
			return slices.ContainsFunc(m.status().Routes, func(r bridge.RouteStatus) bool { return r.Delivered > 0 })
		})
	})
	f.override()
	f.owe(c.running)
	ctx, cancel := context.WithCancel(context.Background())
	var publishing sync.WaitGroup
	publishing.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			f.publishAll()
			f.collectReports()
		}
	})
	c.t.Cleanup(func() { cancel(); publishing.Wait() })
	return f
}

func (f *traffic) watch() {
	f.watchers = append(f.watchers, testmosquitto.Dial(f.c.t, f.c.target.Addr, "#"))
}

// overridden is the value that another writer gives a forwarded topic. No edit may replace it.
const overridden = "from another writer"

func (f *traffic) override() { retain(f.watchers[len(f.watchers)-1], "panel/setting", overridden) }

func (f *traffic) publishAll() {
	for _, topic := range []string{"in/x", "in.x", "state/", "alarm/x", "site/x"} {
		f.publish(topic)
	}
}

func (f *traffic) publish(topic string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count++
	id := fmt.Sprint("m", f.count)
	switch topic {
	case "in.x":
		_, err := f.stream.Publish(context.Background(), topic, []byte(id)) // traffic outlives the test's context
		check(f.c.t, err)
	case "state/":
		name := fmt.Sprint(rand.N(20))
		retain(f.publisher, topic+name, id)
		f.retained[name] = id
	default:
		f.publisher.Publish(topic, id)
	}
	owed, optional := f.owed[topic]
	f.sent = append(f.sent, sentMessage{id, topic, time.Now(), owed || !optional})
}

// owe records which optional routes run and have subscribed.
func (f *traffic) owe(l layout) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.owed = map[string]bool{"alarm/x": l.alarms == "alarm/#", "site/x": l.site}
}

// during runs a rollout. If that removes a route for good, its messages from then on are not owed.
func (f *traffic) during(rollout func()) {
	f.mu.Lock()
	first := len(f.sent)
	f.mu.Unlock()
	rollout()
	f.mu.Lock()
	defer f.mu.Unlock()
	l := f.c.running
	for topic, stays := range map[string]bool{"alarm/x": l.alarms == "alarm/#", "site/x": l.site} {
		f.owed[topic] = f.owed[topic] && stays
		for i := first; i < len(f.sent) && !stays; i++ {
			f.sent[i].owed = f.sent[i].owed && f.sent[i].topic != topic
		}
	}
}

var reportedPeriod = regexp.MustCompile(`(?:between (\S+Z) and|before) (\S+Z)`)

// collectReports records the members' losses. One without a period covers the time until now.
func (f *traffic) collectReports() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.c.members {
		_, runner := m.current()
		status := runner.Status()
		texts := []string{status.Loss}
		for _, s := range status.Sessions {
			texts = append(texts, s.Loss)
		}
		for _, text := range texts {
			if _, known := f.reports[text]; known || text == "" {
				continue
			}
			p := period{until: time.Now()}
			if times := reportedPeriod.FindStringSubmatch(text); times != nil {
				p.from, _ = time.Parse(time.RFC3339, times[1])
				p.until, _ = time.Parse(time.RFC3339, times[2])
			}
			f.reports[text] = p
		}
	}
}

// check waits until every message so far is accounted for, and the target retains the last values.
func (f *traffic) check(outages int) {
	t := f.c.t
	t.Helper()
	f.mu.Lock()
	sent := f.sent
	f.mu.Unlock()
	var letters []string
	var excused int
	testwait.Eventually(t, "every message is accounted for", func() error {
		found := map[string]bool{}
		for _, watcher := range f.watchers {
			for _, p := range watcher.Got() {
				found[string(p.Payload)] = true
			}
		}
		letters, excused = (&ledger{dir: f.c.dir}).letters(), 0
		for _, m := range f.c.members {
			kept, _ := os.ReadFile(filepath.Join(m.dir, "removed-routes.jsonl")) // absent until the first letter
			letters = append(letters, messageID.FindAllString(string(kept), -1)...)
		}
		for _, id := range letters {
			found[id] = true
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, m := range sent {
			if !m.owed || found[m.id] {
				continue
			}
			if excused++; !f.covers(m.at) {
				return fmt.Errorf("%+v is missing, and the reports are %v", m, f.reports)
			}
		}
		return nil
	})
	f.mu.Lock() // this stops the traffic
	defer f.mu.Unlock()
	want := map[string]string{}
	for name, value := range f.retained {
		want[f.c.running.states+"/"+name] = value
	}
	testwait.Eventually(t, "the target retains the last values", func() error {
		if got := retainedAt(t, f.c.target.Addr, f.c.running.states); !maps.Equal(got, want) {
			return fmt.Errorf("it has %v, want %v", got, want)
		}
		return nil
	})
	if got := retainedAt(t, f.c.target.Addr, "panel")["panel/setting"]; got != overridden {
		t.Errorf("the other writer's value has become %q", got)
	}
	for text := range f.reports {
		if keptLetters := strings.Contains(text, "are dead letters in"); outages == 0 && !keptLetters {
			t.Errorf("without an outage, a member reported: %s", text)
		}
	}
	t.Logf("%d messages, %d dead letters, %d missing in %d reported periods", len(sent), len(letters), excused, len(f.reports))
}

var messageID = regexp.MustCompile(`\bm\d+\b`)

func (f *traffic) covers(at time.Time) bool {
	for _, p := range f.reports {
		if !at.Before(p.from) && !at.After(p.until) {
			return true
		}
	}
	return false
}

// mixer chooses a cohort's troubles at random.
type mixer struct {
	*cohort
	*rand.Rand
	f          *traffic
	previous   *layout // what an undo restores; nil if there is nothing
	targetDown bool
}

// TestIntegrationMixedChanges mixes edits, silencing edits, undos by two responders and restarts, beside
// another writer at the target. An odd seed adds outages. With GUARDYN_TEST_SOAK, it runs 12 seeds of 12 steps.
func TestIntegrationMixedChanges(t *testing.T) {
	t.Parallel()
	seeds, steps := 2, 5
	if soak {
		seeds, steps = 12, 12
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			c := startCohort(t, layout{readings: "in/+", states: "kept", alarms: "alarm/#", site: true})
			m := &mixer{cohort: c, Rand: rand.New(rand.NewPCG(seed, 0)), f: startTraffic(c)}
			outages, offset := 0, m.IntN(5)
			for step := range steps {
				action := []func(){m.edit, m.undoLast, m.failedEdit, m.restartOne, m.silence}[(step+offset)%5]
				if step >= 5 { // the first steps cover every kind
					action = []func(){m.edit, m.edit, m.undoLast, m.failedEdit, m.restartOne, m.silence}[m.IntN(6)]
				}
				if seed%2 == 1 && (step == 0 || m.IntN(3) > 0) {
					outages++
					m.withOutage(action)
				} else {
					action()
				}
				c.settle()
				m.f.owe(c.running)
			}
			m.f.check(outages)
		})
	}
}

func (m *mixer) anyMember() *member { return m.members[m.IntN(len(m.members))] }

// edited returns the running layout with two or three changes.
func (m *mixer) edited() layout {
	l := m.running
	l.filtered = !l.filtered
	other := func(now, a, b string) string {
		if now == a {
			return b
		}
		return a
	}
	edits := []func(){
		func() { l.readings = other(l.readings, "in/+", "in/#") },
		func() { l.states = other(l.states, "kept", "moved") },
		func() { l.alarms = other(l.alarms, "alarm/#", []string{"", "alrm/#"}[m.IntN(2)]) },
		func() { l.site = !l.site },
		func() { l.tls = !l.tls },
	}
	for _, i := range m.Perm(len(edits))[:1+m.IntN(2)] {
		edits[i]()
	}
	return l
}

// roll follows the rollout that start begins through one member, and cleans up after a failure.
func (m *mixer) roll(what string, l layout, start func(*member) uint64) {
	before, through := m.running, m.anyMember()
	m.f.during(func() {
		ro := m.decision(start(through), l)
		m.t.Logf("%s through %s, %+v: %s %s", what, through.id, l, ro.State, ro.Reason)
		if ro.Pointer() == m.row().Committed {
			m.previous = &before
		} else {
			m.undo(through)
		}
	})
}

func (m *mixer) edit() {
	l := m.edited()
	m.roll("edit", l, func(through *member) uint64 { return m.put(through, l) })
}

func (m *mixer) undoLast() {
	ro := m.row().Rollout
	if m.previous == nil || ro.State != barrier.Confirmed {
		m.edit()
	}
	if m.row().Rollout.State == barrier.Confirmed {
		m.roll("undo", *m.previous, m.undoTwice)
	}
}

// undoTwice lets a second responder follow the first at once.
func (m *mixer) undoTwice(first *member) uint64 {
	version := m.undo(first)
	second, _ := m.anyMember().current()
	if out, err := second.UndoWith(m.t.Context(), host.UndoOptions{}); err != nil || !out.Repeated || out.Version != version {
		m.t.Errorf("after the undo with version %d, a second one gives %+v, %v", version, out, err)
	}
	return version
}

// silence tries a typo in from.topic. Only a route that its target blocks may be short of evidence.
func (m *mixer) silence() {
	if m.targetDown {
		m.edit()
		return
	}
	for range 10 {
		m.f.publish("in/x")
	}
	l := m.edited()
	l.readings = "inn/+"
	m.roll("silencing edit", l, func(through *member) uint64 { return m.put(through, l) })
	if m.running == l {
		m.t.Fatal("the typo was confirmed")
	}
}

// failedEdit has a wrong password, or is interrupted during its trial.
func (m *mixer) failedEdit() {
	l, how := m.edited(), m.IntN(3)
	l.wrongPassword = how == 0
	m.roll(fmt.Sprint("failed edit ", how), l, func(through *member) uint64 {
		version := m.put(through, l)
		until(m.t, "the trial begins", func() bool {
			ro := m.row().Rollout
			return through.status().Version == version || ro != nil && ro.Version == version && !ro.Open()
		})
		switch h, _ := m.anyMember().current(); how {
		case 1:
			_, _ = h.Abort(m.t.Context(), "") // the trial may have ended already
		case 2:
			m.restart(m.anyMember())
		}
		return version
	})
}

func (m *mixer) restartOne() {
	one := m.anyMember()
	m.t.Log("restart of ", one.id)
	m.restart(one)
}

// withOutage runs an action while a broker is unreachable.
func (m *mixer) withOutage(action func()) {
	kind := m.IntN(5)
	links := [][]*testmosquitto.Proxy{{m.toSource}, {m.toSource}, {m.toTarget, m.toTLS}, {m.toTarget, m.toTLS}, {m.toNATS}}[kind]
	m.t.Log("outage: ", []string{"source", "source, with a full queue", "target", "target, which loses its data", "stream"}[kind])
	for _, link := range links {
		link.Refuse(true)
		link.Cut()
	}
	switch kind {
	case 1:
		for range 1050 {
			m.f.publish("in/x")
		}
	case 3:
		watcher := m.f.watchers[len(m.f.watchers)-1]
		retainedAt(m.t, m.target.Addr, "nothing") // its last message follows all that the target has confirmed
		watcher.Await("the watcher is up to date", func(got []*paho.Publish) bool { return len(got) > 0 && got[len(got)-1].Topic == "end-of-list" })
		m.target.Kill()
		m.target.Restart(m.t)
		m.f.watch()
		m.f.override()
	}
	m.targetDown = links[0] == m.toTarget
	action()
	m.targetDown = false
	for _, link := range links {
		link.Refuse(false)
	}
	m.settle()
	m.f.check(1)
}

package run_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// readingAhead returns a network whose source has a large window.
func readingAhead() *network {
	n := newNetwork()
	n.window = 30_000
	return n
}

// try saves an edit, and publishes numbered messages during its trial. It returns how many, and the
// resulting status.
func (c *cohort) try(n *network, perSecond int, accept []string, edits ...string) (sent int, s host.Status) {
	c.t.Helper()
	h := c.hosts[0]
	version := h.Status().Source.Version
	text := strings.NewReplacer(edits...).Replace(c.text)
	options := host.PutOptions{IfVersion: &version, Accept: document.List(strings.Join(accept, "\n"))}
	if _, err := h.Put(c.t.Context(), []byte(text), options); err != nil {
		c.t.Fatal(err)
	}
	c.await("the vote", func() bool { return !c.rollout().Voting() })
	for ; c.rollout().Open(); sent++ {
		<-time.After(time.Second / time.Duration(perSecond))
		synctest.Wait()
		n.publish("in/x", numbered(sent))
		n.flush()
	}
	<-time.After(3 * time.Second)
	n.flush()
	return sent, h.Status()
}

func deadLetterFile(t *testing.T) string {
	return fmt.Sprintf(`id: r, dead_letter: {file: "file:%s"}`, filepath.Join(t.TempDir(), "dead.jsonl"))
}

func TestFailuresDuringATrial(t *testing.T) {
	const oneOdd, aFifth = "payload.n != 3.0 || payload.c", "int(payload.n) % 5 != 2 || payload.c"
	file := deadLetterFile(t)
	for name, tt := range map[string]struct {
		route, filter string
		rate          int
		want          barrier.State
		report        string
		undelivered   int
	}{
		"one":                            {file, oneOdd, 100, barrier.Confirmed, "left 1 dead letter", 1},
		"one on a quiet route":           {file, oneOdd, 1, barrier.Confirmed, "left 1 dead letter", 1},
		"one without dead_letter":        {"id: r", oneOdd, 100, barrier.Reverted, "give the route dead_letter", 0},
		"one, quiet, no dead_letter":     {"id: r", oneOdd, 1, barrier.Reverted, "give the route dead_letter", 0},
		"a letter is rejected":           {"id: r, dead_letter: {session: b, topic: denied}", aFifth, 100, barrier.Reverted, "no such key", 0},
		"the first":                      {file, "payload.n > 0.0 || payload.c", 100, barrier.Reverted, "with a health_margin", 0},
		"a fifth":                        {file, aFifth, 100, barrier.Reverted, "left 1 dead letter", 1},
		"a fifth on a quiet route":       {file, aFifth, 1, barrier.Reverted, "left 1 dead letter", 1},
		"a fifth, quiet, no dead_letter": {"id: r", aFifth, 1, barrier.Reverted, "no such key", 0},
		"all":                            {file, "payload.c", 100, barrier.Reverted, "no such key", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := readingAhead()
				c := startCohort(t, strings.Replace(cohortDocument("mqtt://source", "mqtt://target"), "id: r", tt.route, 1), n)
				sent, s := c.try(n, tt.rate, nil, "payload.n >= 0.0", tt.filter)
				c.decided(tt.want, "")
				if result := fmt.Sprint(s.Source.Reason, s.Notes); strings.Count(result, tt.report) != 1 {
					t.Errorf("the result is %q, want %q once", result, tt.report)
				}
				if got := len(n.delivered()); got != sent-tt.undelivered || n.acked != sent {
					t.Errorf("of %d messages, %d were delivered and %d acknowledged", sent, got, n.acked)
				}
			})
		})
	}
}

func TestAdviceOfAnEarlyRevertWorks(t *testing.T) {
	for name, tt := range map[string]struct{ filter, route string }{
		"rare events": {"payload.n > 6000.0", "id: r"},
		"odd message": {"payload.n != 3.0 || payload.c", deadLetterFile(t)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := readingAhead()
				c := startCohort(t, cohortDocument("mqtt://source", "mqtt://target"), n)
				_, s := c.try(n, 100, nil, "payload.n >= 0.0", tt.filter)
				c.decided(barrier.Reverted, "ends early")
				c.try(n, 100, s.Acceptable, "payload.n >= 0.0", tt.filter, "id: r", tt.route)
				c.decided(barrier.Confirmed, "")
			})
		})
	}
}

func TestAbortedTrialCountsARefusedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := readingAhead()
		c := startCohort(t, strings.Replace(cohortDocument("mqtt://source", "mqtt://target"), "id: r", deadLetterFile(t), 1), n)
		if _, err := c.put(0, 1, "out/", "new/"); err != nil {
			t.Fatal(err)
		}
		<-time.After(3 * time.Second)
		n.send(200)
		n.publish("in/denied", numbered(0))
		n.flush()
		<-time.After(3 * time.Second)
		if _, err := c.hosts[0].Abort(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		<-time.After(3 * time.Second)
		for _, report := range []string{fmt.Sprint(c.hosts[0].Status().Notes), c.problems()} {
			if !strings.Contains(report, "left 1 dead letter") {
				t.Errorf("%q does not count the letter", report)
			}
		}
	})
}

func (c *cohort) problems() (all string) {
	for _, h := range c.hosts {
		all += strings.Join(h.Status().Degraded, "; ")
	}
	return all
}

// The slow target takes 64 messages a second.
func TestBacklogDegradesHealthButFailsNoTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := readingAhead()
		c := startCohort(t, cohortDocument("mqtt://source", "mqtt://slow"), n)
		n.send(4000)
		<-time.After(25 * time.Second)
		if problems := c.problems(); problems != "" {
			t.Errorf("before any message is late: %s", problems)
		}
		_, s := c.try(n, 100, nil, "out/", "new/")
		c.decided(barrier.Confirmed, "")
		if !strings.Contains(fmt.Sprint(s.Notes), "backlog has grown") {
			t.Errorf("the notes are %q", s.Notes)
		}
		if problems := c.problems(); !strings.Contains(problems, "a backlog of") { // the edit has not reset its age
			t.Errorf("the problems are %q", problems)
		}
		c.try(n, 1, nil, "slow", "target")
		c.decided(barrier.Confirmed, "")
		if problems := c.problems(); problems != "" {
			t.Errorf("after the repair: %s", problems)
		}
	})
}

func TestDrainForwardsWhatAStopWouldLose(t *testing.T) {
	for name, tt := range map[string]struct {
		source          string
		sent, delivered int
	}{
		"not durable":        {"clean_start: true", 1000, 1000},
		"beyond the timeout": {"clean_start: true", 3000, 30 * 64},
		"durable":            {"clean_start: false, session_expiry: 1h", 1000, 64},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, m := readingAhead(), &member{run.New(run.Options{}), t}
				m.SetSessions(n.session)
				defer m.stop()
				text := doc("mqtt://source", "mqtt://slow", "{id: r, from: {session: a, topic: in/x}, to: {session: b, topic: out}}")
				m.swap(strings.Replace(text, "clean_start: false, session_expiry: 1h", tt.source, 1))
				synctest.Wait()
				n.send(tt.sent)
				ctx, cancel := context.WithTimeout(t.Context(), 30500*time.Millisecond)
				defer cancel()
				if err := m.Drain(ctx); err != nil || len(n.delivered()) != tt.delivered {
					t.Errorf("%d messages were delivered: %v", len(n.delivered()), err)
				}
			})
		})
	}
}

func TestSessionsShareOneBudget(t *testing.T) {
	broker, m := testmosquitto.StartInProcess(t), &member{run.New(run.Options{Backoff: quick}), t}
	dead := testmosquitto.NewProxy(t, broker.Addr)
	m.SetBudget(3 * 100_000)
	defer m.stop()
	m.swap(fmt.Sprintf(`sessions:
  - {id: a, kind: mqtt, url: %[1]q}
  - {id: b, kind: mqtt, url: %[1]q, protocol: "3.1.1"}
  - {id: c, kind: mqtt, url: %[1]q}
  - {id: dead, kind: mqtt, url: %[2]q}
  - {id: live, kind: mqtt, url: %[1]q}
routes:
  - {id: a, from: {session: a, topic: in}, to: {session: dead, topic: out/a}}
  - {id: b, from: {session: b, topic: in}, to: {session: dead, topic: out/b}}
  - {id: c, from: {session: c, topic: large}, to: {session: live, topic: out/c}}`, broker.URL(), dead.URL()))
	m.converge()
	client := testmosquitto.Dial(t, broker.Addr, "out/#")
	dead.Refuse(true)
	dead.Cut()
	const sent, fitting = 14, 10
	for range sent {
		client.Publish("in", strings.Repeat("x", 10_000))
	}
	testwait.Until(t, "both shares are full", func() bool { return min(m.route("a").Taken, m.route("b").Taken) >= fitting })
	client.Publish("large", strings.Repeat("x", 1<<20)) // more than the whole budget
	client.AwaitCount(1)
	if a, b := m.route("a").Taken, m.route("b").Taken; a != fitting || b != fitting {
		t.Errorf("the blocked sessions have read %d and %d messages, want %d", a, b, fitting)
	}
	dead.Refuse(false)
	client.AwaitCount(1 + 2*sent)
}

func TestBusyRouteBorrowsTheQueuesOfIdleOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers, size, fitting = 10, 10_000, 200
		n, m := newNetwork(), &member{run.New(run.Options{}), t}
		var source *simulated
		m.SetSessions(func(cfg session.Config) (session.Session, error) {
			s, err := n.session(cfg)
			if cfg.Session.ID == "a" {
				source = s.(*simulated)
			}
			return s, err
		})
		m.SetBudget(2 * fitting * size)
		defer m.stop()
		routes := []string{"{id: back, from: {session: b, topic: commands}, to: {session: a, topic: local}}"}
		for i := range readers {
			routes = append(routes, fmt.Sprintf("{id: r%[1]d, from: {session: a, topic: r%[1]d}, to: {session: b, topic: out}}", i))
		}
		text := doc("mqtt://source", "mqtt://slow", routes...)
		m.swap(text)
		synctest.Wait()
		flood := func(id string) (waiting int) {
			for range 2 * fitting {
				source.sinks[id](session.NewDelivery(session.Message{Topic: id, Payload: make([]byte, size)}, func() {}))
			}
			return m.route(id).Waiting
		}

		first := flood("r0")
		if first < fitting/2 {
			t.Errorf("the only busy route queues %d messages of its session's %d", first, fitting)
		}
		total := first
		for i := 1; i < readers; i++ {
			waiting := flood(fmt.Sprint("r", i))
			if waiting < fitting/readers/2 {
				t.Errorf("route %d has room for only %d messages", i, waiting)
			}
			total += waiting
		}
		if total > fitting {
			t.Errorf("%d messages wait, but only %d fit", total, fitting)
		}

		m.swap(strings.ReplaceAll(text, "topic: out", "topic: new")) // the new routes inherit the queues
		<-time.After(time.Minute)
		if again := flood("r0"); again != first {
			t.Errorf("after catching up, the route queues %d messages instead of %d", again, first)
		}
	})
}

func TestRevertHasOneRemedy(t *testing.T) {
	file := deadLetterFile(t)
	for name, tt := range map[string]struct{ route, filter, remedy string }{
		"one odd message":    {"id: r", "payload.n != 3.0 || payload.c", "dead_letter"},
		"three odd in a row": {file, "payload.n < 50.0 || payload.n > 52.0 || payload.c", "has()"},
		"all fail":           {file, "payload.c", "has()"},
		"none passes":        {file, "payload.n < 0.0", "save it again"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := readingAhead()
				c := startCohort(t, strings.Replace(cohortDocument("mqtt://source", "mqtt://target"), "id: r", tt.route, 1), n)
				_, s := c.try(n, 100, nil, "payload.n >= 0.0", tt.filter)
				c.decided(barrier.Reverted, "")
				for _, advice := range []string{"dead_letter", "has()", "health_margin", "save it again"} {
					if strings.Contains(s.Source.Reason, advice) != (advice == tt.remedy) {
						t.Errorf("want only the remedy %q, got %q", tt.remedy, s.Source.Reason)
						return
					}
				}
			})
		})
	}
}

func TestRevertWarnsOfAPlausibleOverflow(t *testing.T) {
	for name, tt := range map[string]struct {
		source, route string
		warns         bool
	}{
		"reads ahead":  {"id: a", "id: r", false},
		"small window": {"id: a", "id: r, in_flight: 100", true},
		"MQTT 3.1.1":   {"id: a, protocol: 3.1.1", "id: r", true},
		"raised queue": {"id: a, queue_limit: 100000", "id: r, in_flight: 100", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := readingAhead()
				text := strings.NewReplacer("id: a", tt.source, "id: r", tt.route).Replace(cohortDocument("mqtt://source", "mqtt://target"))
				if name == "MQTT 3.1.1" {
					text = strings.Replace(text, ", session_expiry: 1h", "", 1)
				}
				c := startCohort(t, text, n)
				_, s := c.try(n, 40, nil, "out/", "silent/")
				c.decided(barrier.Reverted, "")
				if strings.Contains(s.Source.Reason, "overflow") != tt.warns {
					t.Errorf("the reason is %q", s.Source.Reason)
				}
			})
		})
	}
}

//go:build integration

package delivery

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// retainMany gives a broker n retained topics, whose payloads are their numbers.
func retainMany(c *testmosquitto.Client, n int) {
	for i := range n {
		retain(c, fmt.Sprint("state/", i), fmt.Sprint(i))
	}
}

func TestIntegrationRetainedMessagesBeyondTheQueueLimit(t *testing.T) {
	t.Parallel()
	const topics = 1300
	for name, protocol := range map[string]string{"5.0": mqtt5, "3.1.1": mqtt311} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, l := mosquitto(t, "max_queued_messages 1000"), mosquitto(t), newLedger(t)
			link := testmosquitto.NewProxy(t, b.Addr)
			retainMany(testmosquitto.Dial(t, a.Addr), topics)
			l.apply(`sessions: [{id: a, %s, %s}, {id: b, %s}]
routes:
  - {id: live, from: {session: a, topic: in}, to: {session: b, topic: out}, in_flight: 60}
  - {id: state, from: {session: a, topic: "state/#"}, to: {session: b, topic: "{topic}"}, in_flight: 60}`, mqttAt(a.Addr), protocol, mqttAt(link.Addr))
			l.degrades("to a new subscription")
			testmosquitto.Dial(t, b.Addr, "state/#").AwaitCount(topics)

			link.Refuse(true)
			b.Kill()
			b.Restart(t)
			l.fromMQTT(a.Addr, "in")
			l.watchMQTT(b.Addr, "out")
			link.Refuse(false)
			until(t, "the restore begins", func() bool { return l.Status().Routes[1].Taken > topics })
			l.send(100)
			l.degrades("cannot confirm that the broker sent all")
			l.balance(outcome{})
			testmosquitto.Dial(t, b.Addr, "state/#").AwaitCount(topics)
		})
	}
}

func TestIntegrationRestoreSkipsSupersededValuesAndSurvivesARestart(t *testing.T) {
	t.Parallel()
	const topics = 20
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restart), func(t *testing.T) {
			t.Parallel()
			a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
			link, publisher, log := testmosquitto.NewProxy(t, b.Addr), testmosquitto.Dial(t, a.Addr), new(logFile)
			start := func() {
				l.restart(run.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
				l.forward(durableAt(a.Addr, "a"), durableAt(link.Addr, "b")+", publish_rate: 20",
					`topic: "state/#"`, `topic: "{topic}"`, "in_flight: 2")
			}
			retainMany(publisher, topics)
			start()
			until(t, "all are forwarded", func() bool { return l.route().Delivered == topics })
			b.Kill()
			b.Restart(t)
			until(t, "the restore begins", func() bool { return l.route().Taken > topics })
			retain(publisher, fmt.Sprint("state/", topics-1), "new")
			if restart {
				start()
			}
			until(t, "the restore ends", func() bool { return log.has("finished restoring") })
			watcher := testmosquitto.Dial(t, b.Addr, "state/#")
			watcher.AwaitCount(topics)
			if got := copies(watcher); got["new"] != 1 {
				t.Errorf("the target retains %v", got)
			}
			l.recovers()
		})
	}
}

func TestIntegrationResumedSourceRestoresWhatItsBrokerDidNotQueue(t *testing.T) {
	t.Parallel()
	for name, losesState := range map[string]bool{"update at QoS 0": false, "edit without state": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
			publisher, prefix := testmosquitto.Dial(t, a.Addr), "out"
			forwards := func(value string) {
				l.forward(mqttAt(a.Addr), mqttAt(b.Addr), `topic: "state/+"`, `topic: "`+prefix+`/{1}"`)
				until(t, "the target retains "+value, func() bool { return retainedAt(t, b.Addr, prefix)[prefix+"/door"] == value })
				l.restart(run.Options{})
			}
			set := func(value string) {
				publisher.Send(&paho.Publish{Topic: "state/door", Retain: true, Payload: []byte(value)})
				publisher.Publish("elsewhere", "") // its acknowledgement follows the update
			}
			set("closed")
			forwards("closed")
			set("open")
			if losesState {
				check(t, os.RemoveAll(filepath.Join(l.dir, "state")))
				prefix = "moved"
			}
			forwards("open")
		})
	}
}

func TestIntegrationRestoreReportsTheTargetsOwnTopics(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
	l.apply(`sessions: [{id: a, %s}, {id: b, %s}]
routes:
  - {id: r1, from: {session: a, topic: "state/#"}, to: {session: b, topic: "{topic}"}}
  - {id: r2, from: {session: b, topic: "state/#"}, to: {session: a, topic: "{topic}"}}`, mqttAt(a.Addr), mqttAt(b.Addr)).connect()
	retain(testmosquitto.Dial(t, a.Addr), "state/a", "a")
	retain(testmosquitto.Dial(t, b.Addr), "state/b", "b")
	testmosquitto.Dial(t, a.Addr, "state/#").AwaitCount(2)
	b.Kill()
	b.Restart(t)
	l.degrades("1 of 2 retained messages were not restored: they were first published at the target")
}

func TestIntegrationRestoreWithoutASecondClientID(t *testing.T) {
	t.Parallel()
	for want, setting := range map[string]string{
		"when a second one opens":     "use_username_as_clientid true",
		"not depend on the client ID": "acl_file ",
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			l := newLedger(t)
			if setting == "acl_file " {
				setting += filepath.Join(l.dir, "acl")
			}
			check(t, os.WriteFile(filepath.Join(l.dir, "acl"), []byte("pattern read %c/#\npattern write #\n"), 0o644))
			check(t, os.WriteFile(filepath.Join(l.dir, "login"), []byte("username: state\npassword: x"), 0o600))
			a, b := mosquitto(t, setting), mosquitto(t)
			check(t, exec.Command("mosquitto_pub", "-L", "mqtt://other@"+a.Addr+"/state/x", "-r", "-q", "1", "-m", "x").Run())
			l.forward(durableAt(a.Addr, "state")+", credentials: file:login", mqttAt(b.Addr), `topic: "state/#"`, "topic: out")
			until(t, "it is forwarded", func() bool { return l.route().Delivered == 1 })
			b.Kill()
			b.Restart(t)
			l.degrades(want)
			if n := l.Status().Sessions[0].Lost; n > 0 {
				t.Errorf("the durable session was lost %d times", n)
			}
		})
	}
}

func TestIntegrationFailedRestoreIsRepeated(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t, "max_connections 2"), mosquitto(t), newLedger(t)
	// The publisher holds the connection that the restore needs, until its link is cut.
	publisherLink := testmosquitto.NewProxy(t, a.Addr)
	retainMany(testmosquitto.Dial(t, publisherLink.Addr), 3)
	l.forward(durableAt(a.Addr, "a"), durableAt(b.Addr, "b"), `topic: "state/#"`, `topic: "{topic}"`)
	until(t, "all are forwarded", func() bool { return l.route().Delivered == 3 })
	b.Kill()
	b.Restart(t)
	l.degrades("cannot read the retained messages")
	publisherLink.Cut()
	testmosquitto.Dial(t, b.Addr, "state/#").AwaitCount(3)
}

// retainedAt returns the values that a broker retains below a prefix. It ends the list with a message
// of its own.
func retainedAt(t *testing.T, addr, prefix string) map[string]string {
	c := testmosquitto.Dial(t, addr, prefix+"/#", "end-of-list")
	c.Publish("end-of-list", "")
	values := map[string]string{}
	for _, p := range c.Await("the end of the list", func(got []*paho.Publish) bool {
		return slices.ContainsFunc(got, func(p *paho.Publish) bool { return p.Topic == "end-of-list" })
	}) {
		if p.Retain {
			values[p.Topic] = string(p.Payload)
		}
	}
	return values
}

// restoring is a bridge with a durable source and a default target, whose restores a test can await.
type restoring struct {
	*ledger
	source, target *testmosquitto.Broker
	link           *testmosquitto.Proxy // to the target
	publisher      *testmosquitto.Client
	log            *logFile
}

func newRestoring(t *testing.T) *restoring {
	r := &restoring{ledger: newLedger(t), source: mosquitto(t), target: mosquitto(t), log: new(logFile)}
	r.link, r.publisher = testmosquitto.NewProxy(t, r.target.Addr), testmosquitto.Dial(t, r.source.Addr)
	r.newProcess()
	return r
}

func (r *restoring) newProcess() {
	r.restart(run.Options{Logger: slog.New(slog.NewTextHandler(r.log, nil))})
}

func (r *restoring) run(routes string) {
	r.apply("sessions: [{id: a, %s}, {id: b, %s}]\nroutes: [%s]", durableAt(r.source.Addr, "a"), cleanAt(r.link.Addr), routes).connect()
}

// after runs f, and waits for the end of the restore that it causes.
func (r *restoring) after(f func()) {
	r.t.Helper()
	r.log.clear()
	f()
	until(r.t, "a restore ends", func() bool { return r.log.has("finished restoring") })
}

func (r *restoring) loseTarget() {
	r.target.Kill()
	r.target.Restart(r.t)
}

func (r *restoring) expect(prefix string, want map[string]string) {
	r.t.Helper()
	if got := retainedAt(r.t, r.target.Addr, prefix); !maps.Equal(got, want) {
		r.t.Fatalf("the target retains %v, want %v", got, want)
	}
}

func TestIntegrationRestoreKeepsTheNewestOfMergedTopics(t *testing.T) {
	t.Parallel()
	const route = `{id: r, from: {session: a, topic: panel/+/set}, to: {session: b, topic: boiler/set}}`
	r, newest := newRestoring(t), map[string]string{"boiler/set": "16"}
	r.run(route)
	retain(r.publisher, "panel/hall/set", "19")
	retain(r.publisher, "panel/office/set", "25")
	retain(r.publisher, "panel/hall/set", "16")
	until(t, "all are forwarded", func() bool { return r.route().Delivered == 3 })
	r.after(r.link.Cut)
	r.expect("boiler", newest)
	r.after(r.loseTarget)
	r.expect("boiler", newest)

	// A new process does not know the order, so it can only leave the value, or report its lack.
	r.newProcess()
	r.after(func() { r.run(route) })
	r.expect("boiler", newest)
	r.recovers()
	r.after(r.loseTarget)
	r.expect("boiler", nil)
	r.degrades("the newest is not known")
}

func TestIntegrationReconnectRepeatsNothingThatTheTargetHas(t *testing.T) {
	t.Parallel()
	const topics = 1200
	const route = `{id: r, from: {session: a, topic: "state/#"}, to: {session: b, topic: "{topic}"}}`
	r := newRestoring(t)
	retainMany(r.publisher, topics)
	r.after(func() { r.run(route) })
	retain(testmosquitto.Dial(t, r.target.Addr), "state/7", "set at the target")
	r.newProcess()
	r.after(func() { r.run(route) })
	r.after(r.link.Cut)
	if n, problems := r.route().Taken, r.problems(); n > 0 || problems != "" {
		t.Errorf("%d messages were repeated, and the problems are %q", n, problems)
	}
}

func TestIntegrationEditedRoutesGetRetainedMessages(t *testing.T) {
	t.Parallel()
	route := func(id, to, more string) string {
		return fmt.Sprintf(`{id: %s, from: {session: a, topic: state/+}, to: {session: b, topic: "%s/{1}"}, %s},`, id, to, more)
	}
	r := newRestoring(t)
	retainMany(r.publisher, 2)
	r.run(route("r", "out", ""))
	r.after(func() { r.run(route("r", "new", "") + route("second", "copy", "")) })
	r.expect("new", map[string]string{"new/0": "0", "new/1": "1"})
	r.expect("copy", map[string]string{"copy/0": "0", "copy/1": "1"})

	r.newProcess() // the document changes while the bridge is stopped
	r.after(func() { r.run(route("r", "new", `transform: {payload: 'text + "!"'}`)) })
	r.expect("new", map[string]string{"new/0": "0!", "new/1": "1!"})
	r.recovers()
}

func TestIntegrationEditTouchesOnlyChangedRetainedValues(t *testing.T) {
	t.Parallel()
	const route = `{id: r, from: {session: a, topic: in/+}, to: {session: b, topic: "out/{1}"}}`
	filter := []string{"id: r", `id: r, filter: '!topic.endsWith("debug")'`}
	wider := []string{"in/+", `"in/#"`}
	for name, tt := range map[string]struct {
		edit              []string
		stopped, reverted bool
		gains             map[string]string
	}{
		"filter":                {edit: filter},
		"filter, while stopped": {edit: filter, stopped: true},
		"filter and new name":   {edit: []string{"id: r", `id: s, filter: 'topic != ""'`}},
		"wider":                 {edit: wider, gains: map[string]string{"out/deep/x": "1"}},
		"wider, while stopped":  {edit: wider, stopped: true, gains: map[string]string{"out/deep/x": "1"}},
		"reverted":              {edit: []string{"out/", "wrong/"}, reverted: true, gains: map[string]string{"out/new": "2"}},
		"one payload": {
			edit:  []string{"id: r", `id: r, transform: {payload: 'text == "19" ? "20" : text'}`},
			gains: map[string]string{"out/set": "20"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRestoring(t)
			first := fmt.Sprintf("sessions: [{id: a, %s}, {id: b, %s}]\nroutes: [%s]", durableAt(r.source.Addr, "a"), durableAt(r.target.Addr, "b"), route)
			edited := strings.NewReplacer(tt.edit...).Replace(first)
			for topic, value := range map[string]string{"in/set": "19", "in/cmd": "reboot", "in/deep/x": "1"} {
				retain(r.publisher, topic, value)
			}
			r.apply("sessions: [{id: b, %s}]", durableAt(r.target.Addr, "b")).connect() // a new session would cause its own restore
			r.newProcess()
			r.apply("%s", first)
			until(t, "both are forwarded", func() bool { return r.route().Delivered == 2 })
			other := testmosquitto.Dial(t, r.target.Addr)
			retain(other, "out/set", "22")
			retain(other, "out/cmd", "")
			if tt.stopped {
				r.newProcess()
			}
			if tt.reverted {
				r.applyOnTrial(edited)
				retain(r.publisher, "in/new", "2")
				until(t, "the trial forwards it", func() bool { return r.route().Delivered == 3 })
				edited = first
			}
			r.after(func() { r.apply("%s", edited) })
			want := map[string]string{"out/set": "22"}
			maps.Copy(want, tt.gains)
			r.expect("out", want)
		})
	}
}

// retainAt publishes a retained value, and returns once the broker has it.
func retainAt(c *testmosquitto.Client, topic, value string, qos byte) {
	c.Send(&paho.Publish{Topic: topic, QoS: qos, Retain: true, Payload: []byte(value)})
	c.Publish("elsewhere", "")
}

// An MQTT 3.1.1 source receives a queued update without its retain flag.
func TestIntegrationOldSourceCorrectsRetainedValuesAfterAnOutage(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
	link, atA := testmosquitto.NewProxy(t, a.Addr), testmosquitto.Dial(t, a.Addr)
	retainAt(atA, "state/cleared", "set", 1)
	retainAt(atA, "state/door", "closed", 1)
	l.forward(mqttAt(link.Addr)+`, protocol: "3.1.1"`, mqttAt(b.Addr), `topic: "state/+"`, `topic: "out/{1}"`).connect()
	until(t, "the values arrive", func() bool { return l.route().Delivered == 2 })
	retainAt(testmosquitto.Dial(t, b.Addr), "out/cleared", "", 1)
	link.Refuse(true)
	link.Cut()
	retainAt(atA, "state/door", "open", 1)
	link.Refuse(false)
	until(t, "the update arrives", func() bool { return retainedAt(t, b.Addr, "out")["out/door"] == "open" })
	if have := retainedAt(t, b.Addr, "out"); len(have) != 1 {
		t.Errorf("a cleared value has returned: %v", have)
	}
}

// onLog calls do while the bridge logs a line with the given text.
type onLog struct {
	text string
	do   func()
}

func (o onLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), o.text) {
		o.do()
	}
	return len(line), nil
}

func TestIntegrationRestoreThatFailsOnceReportsNoLoss(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
	retainMany(testmosquitto.Dial(t, a.Addr), 3)
	link := testmosquitto.NewProxy(t, a.Addr)
	repair := onLog{"cannot read the retained messages", func() { link.Refuse(false) }}
	l.restart(run.Options{Logger: slog.New(slog.NewTextHandler(repair, nil))})
	l.forward(durableAt(link.Addr, "a"), durableAt(b.Addr, "b"), `topic: "state/#"`, `topic: "{topic}"`)
	until(t, "all are forwarded", func() bool { return l.route().Delivered == 3 })
	link.Refuse(true) // the session keeps its own connection
	b.Kill()
	b.Restart(t)
	testmosquitto.Dial(t, b.Addr, "state/#").AwaitCount(3)
	if loss := l.Status().Sessions[0].Loss; loss != "" {
		t.Errorf("every value was restored, but the source reports: %s", loss)
	}
}

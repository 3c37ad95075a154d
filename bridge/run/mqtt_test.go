package run_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// testMoves: filter, captures, properties, payload, QoS and retain, on both versions.
func testMoves(t *testing.T, broker startBroker) {
	a, b := broker(t), broker(t)
	in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "#")
	text := doc(a.URL(), b.URL(),
		`{id: temps, from: {session: a, topic: plant/+/temp/#}, filter: "payload.c > 0.0", to: {session: b, topic: "t/{1}/{2}"}, transform: {properties: {set: {site: "{1}"}, remove: [debug]}, payload: '{"celsius": payload.c}'}}`,
		`{id: zero, from: {session: a, topic: zero/+, qos: 0}, to: {session: b, topic: "{topic}", qos: 0}}`,
		`{id: twice, from: {session: a, topic: two/+, qos: 2}, to: {session: b, topic: "{topic}", qos: 2}}`,
		`{id: kept, from: {session: a, topic: kept/+}, to: {session: b, topic: "{topic}", retain: keep}}`,
		`{id: set, from: {session: a, topic: set/+}, to: {session: b, topic: "{topic}", retain: set}}`,
		`{id: cleared, from: {session: a, topic: cleared/+}, to: {session: b, topic: "{topic}", retain: clear}}`,
	)
	for _, version := range []string{"5.0", "3.1.1"} {
		t.Run(version, func(t *testing.T) {
			text := text
			if version == "3.1.1" {
				text = strings.NewReplacer(", session_expiry: 1h", `, protocol: "3.1.1"`, "client_id: bridge-b", `client_id: bridge-b, protocol: "3.1.1"`,
					"set: {site: \"{1}\"}, ", "", "bridge-a", "old-a").Replace(text)
			}
			m := start(t, run.Options{}, text).converge()
			before := len(out.Got())
			in.Publish("plant/x/temp/hall/1", `{"c": 21.5}`, "debug", "y", "keep", "z")
			in.Publish("plant/x/temp", `{"c": -1}`)
			for i, topic := range []string{"zero/1", "two/1", "kept/1", "set/1", "cleared/1"} {
				in.Send(&paho.Publish{Topic: topic, Payload: []byte("x"), QoS: byte(min(i, 2)), Retain: topic == "kept/1" || topic == "cleared/1"})
			}
			got := map[string]*paho.Publish{}
			for _, p := range out.AwaitCount(before + 6)[before:] {
				got[p.Topic] = p
			}
			temp := got["t/x/hall/1"]
			if temp == nil || string(temp.Payload) != `{"celsius":21.5}` {
				t.Fatalf("the reading is %v", temp)
			}
			if version == "5.0" {
				if u := temp.Properties.User; u.Get("site") != "x" || u.Get("debug") != "" || u.Get("keep") != "z" || u.Get("gdn-origin") == "" {
					t.Errorf("its properties are %v", u)
				}
			}
			for topic, want := range map[string]struct {
				qos    byte
				retain bool
			}{"zero/1": {0, false}, "two/1": {2, false}, "kept/1": {1, version == "5.0"}, "set/1": {1, true}, "cleared/1": {1, false}} {
				if p := got[topic]; p == nil || p.QoS != want.qos || p.Retain != want.retain {
					t.Errorf("%s came as %v; want %+v", topic, p, want)
				}
			}
			testwait.Until(t, "the counters tell of it", func() bool {
				r := m.route("temps")
				return r.Taken == 2 && r.Filtered == 1 && r.Delivered == 1 && r.InFlight == 0 && m.route("twice").Delivered == 1
			})
		})
		for _, topic := range []string{"kept/1", "cleared/1"} { // or the next session would be sent them
			in.Send(&paho.Publish{Topic: topic, QoS: 1, Retain: true})
		}
	}
}

// testLoops: with one bridge for each direction, a message returns to its broker once and stops there.
// A chain of routes is not a loop.
func testLoops(t *testing.T, broker startBroker) {
	a, b := broker(t), broker(t)
	onA, onB := testmosquitto.Dial(t, a.Addr, "#"), testmosquitto.Dial(t, b.Addr, "#")
	there := doc(a.URL(), b.URL(), `{id: there, from: {session: a, topic: x/#}, to: {session: b, topic: "{topic}"}}`)
	back := strings.NewReplacer("bridge-a", "back-a", "bridge-b", "back-b").Replace(
		doc(a.URL(), b.URL(), `{id: back, from: {session: b, topic: x/#}, to: {session: a, topic: "{topic}"}}`))
	one, other := start(t, run.Options{Origin: "one"}, there).converge(), start(t, run.Options{Origin: "other"}, back).converge()
	onA.Publish("x/1", "from a")
	onB.Publish("x/2", "from b")
	testwait.Until(t, "both loops end", func() bool {
		return one.route("there").Looped == 1 && other.route("back").Looped == 1
	})
	for name, got := range map[string][]*paho.Publish{"a": onA.AwaitCount(3), "b": onB.AwaitCount(3)} {
		if len(got) != 3 {
			t.Errorf("broker %s has %d messages: %v", name, len(got), got)
		}
	}
	other.swap(back + `  - {id: next, from: {session: b, topic: y}, to: {session: a, topic: z}}` + "\n")
	other.converge()
	one.swap(doc(a.URL(), b.URL(), `{id: w, from: {session: b, topic: v}, to: {session: b, topic: y}}`))
	one.converge()
	onB.Publish("v", "goes on")
	onA.Await("what another route passed", func(got []*paho.Publish) bool { return len(payloads(got, "z")) == 1 })
}

// testSharedSubscription: members share the messages of a group; each comes once.
func testSharedSubscription(t *testing.T, broker startBroker) {
	a, b := broker(t), broker(t)
	text := fmt.Sprintf(`bridge: {deployment_mode: clustered, cluster: {members: [m1, m2]}}
sessions:
  - {id: a, kind: mqtt, url: %q, clean_start: true}
  - {id: b, kind: mqtt, url: %q}
routes:
  - {id: r, from: {session: a, topic: in/#, share: g}, to: {session: b, topic: "out/{1}"}}
`, a.URL(), b.URL())
	one, other := start(t, run.Options{Member: "m1"}, text).converge(), start(t, run.Options{Member: "m2"}, text).converge()
	in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "#")
	for i := range 40 {
		in.Publish("in/x", fmt.Sprint(i))
	}
	out.AwaitCount(40)
	testwait.Until(t, "the rest is confirmed", func() bool { return one.route("r").Delivered+other.route("r").Delivered == 40 })
	if n := len(out.Got()); n != 40 || one.route("r").Delivered == 0 || other.route("r").Delivered == 0 {
		t.Errorf("%d messages came, %d and %d by the members", n, one.route("r").Delivered, other.route("r").Delivered)
	}
	if a.Count(0, "gdn-a-m1") == 0 || a.Count(0, "gdn-a-m2") == 0 {
		t.Error("the members have not connected by their names")
	}
}

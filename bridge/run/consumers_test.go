package run_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// streamWorld has a source stream of in.> and a target stream of out.>.
type streamWorld struct {
	t   *testing.T
	url string
	js  jetstream.JetStream
}

func newStreamWorld(t *testing.T, retention jetstream.RetentionPolicy) *streamWorld {
	url, js := stream(t)
	if err := js.DeleteStream(t.Context(), "IN"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []jetstream.StreamConfig{
		{Name: "IN", Subjects: []string{"in.>"}, Retention: retention}, {Name: "OUT", Subjects: []string{"out.>"}},
	} {
		if _, err := js.CreateStream(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	return &streamWorld{t, url, js}
}

func (w *streamWorld) document(from, to string) string {
	return fmt.Sprintf("sessions: [{id: n, kind: nats, url: %q}]\n"+
		"routes: [{id: r, from: {session: n, topic: %s}, to: {session: n, topic: %s}}]", w.url, from, to)
}

// publish sends messages whose payload is their subject.
func (w *streamWorld) publish(subjects ...string) {
	for _, s := range subjects {
		if _, err := w.js.Publish(w.t.Context(), "in."+s, []byte(s)); err != nil {
			w.t.Fatal(err)
		}
	}
}

// expect waits until the source has every acknowledgement, and compares the target stream.
func (w *streamWorld) expect(want ...string) {
	w.t.Helper()
	ctx := w.t.Context()
	in, _ := w.js.Stream(ctx, "IN")
	out, _ := w.js.Stream(ctx, "OUT")
	var got []string
	testwait.Until(w.t, "the last message arrives", func() bool {
		for {
			m, err := out.GetMsg(ctx, uint64(len(got)+1))
			if err != nil {
				return slices.Contains(got, want[len(want)-1])
			}
			got = append(got, string(m.Data))
		}
	})
	if !slices.Equal(got, want) {
		w.t.Fatalf("the target has %v, want %v", got, want)
	}
	testwait.Until(w.t, "the messages are acknowledged", func() bool {
		pending := 0
		for info := range in.ListConsumers(ctx).Info() {
			pending += info.NumAckPending
		}
		return pending == 0
	})
}

func TestFilterChangeLosesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		retention         jetstream.RetentionPolicy
		mistake, repaired string
	}{
		"typo reverted":     {jetstream.LimitsPolicy, "in.order.>", "in.orders.>"},
		"typo corrected":    {jetstream.LimitsPolicy, "in.order.>", "in.orders.*"},
		"with start":        {jetstream.LimitsPolicy, "in.order.>, start: new", "in.*.*, start: new"},
		"interest stream":   {jetstream.InterestPolicy, "in.order.>", "in.orders.>"},
		"work queue stream": {jetstream.WorkQueuePolicy, "in.orders.x", "in.orders.>"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newStreamWorld(t, c.retention)
			m := start(t, run.Options{}, w.document("in.orders.>", "out.a")).converge()
			w.publish("orders.1")
			w.expect("orders.1")
			m.swap(w.document(c.mistake, "out.a"))
			m.converge()
			w.publish("orders.2", "orders.3")
			m.stop()
			start(t, run.Options{}, w.document(c.mistake, "out.a")).converge().stop()
			start(t, run.Options{}, w.document(c.repaired, "out.a")).converge()
			w.publish("orders.4")
			w.expect("orders.1", "orders.2", "orders.3", "orders.4")
		})
	}
}

func TestFilterChangeRepeatsNothing(t *testing.T) {
	w := newStreamWorld(t, jetstream.LimitsPolicy)
	w.publish("a.0")
	m := start(t, run.Options{}, w.document("in.typo, start: new", "out.a")).converge()
	w.publish("a.1", "b.1")
	m.swap(w.document("in.>, start: new", "out.a"))
	w.expect("a.1", "b.1")
	m.swap(w.document("in.a.*", "out.a"))
	m.converge()
	w.publish("b.2", "a.2")
	w.expect("a.1", "b.1", "a.2")
	m.swap(w.document("in.>", "out.a"))
	w.publish("a.3")
	w.expect("a.1", "b.1", "a.2", "b.2", "a.3")
}

func TestSecondBridgeRefusesConsumer(t *testing.T) {
	refuses := func(m *member) {
		m.t.Helper()
		testwait.Until(m.t, "the second bridge has tried", func() bool {
			s := m.session("n")
			return s.Converged || s.Subscriptions[0].Error != ""
		})
		if s := m.session("n"); !strings.Contains(s.Detail, "--name") {
			m.t.Fatalf("the second bridge's status is %+v", s)
		}
	}
	for name, filter := range map[string]string{"same filter": "in.one", "other filter": "in.two"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newStreamWorld(t, jetstream.LimitsPolicy)
			first := start(t, run.Options{Home: "one"}, w.document("in.one", "out.a")).converge()
			w.publish("one")
			w.expect("one")
			var log bytes.Buffer // read only after the bridge has stopped
			twin := start(t, run.Options{Home: "one", Logger: slog.New(slog.NewTextHandler(&log, nil))}, w.document(filter, "out.a"))
			refuses(twin)
			twin.stop()
			if !strings.Contains(log.String(), "belongs to another bridge") {
				t.Errorf("the second bridge logged no warning:\n%s", &log)
			}
			first.stop()
			refuses(start(t, run.Options{Home: "two"}, w.document(filter, "out.b")))
		})
	}
}

func TestBridgeKeepsItsConsumer(t *testing.T) {
	w := newStreamWorld(t, jetstream.LimitsPolicy)
	w.publish("old", "1")
	_, err := w.js.CreateConsumer(t.Context(), "IN", jetstream.ConsumerConfig{ // as the previous release left it
		Durable: "gdn-bridge-r", FilterSubject: "in.>", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 2,
	})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"1"}
	for i, restart := range [][2]string{{"here", "out.a"}, {"here", "out.b"}, {"moved", "out.b"}} {
		m := start(t, run.Options{Home: restart[0]}, w.document("in.>", restart[1]))
		want = append(want, fmt.Sprint(i+2))
		w.publish(want[i+1])
		w.expect(want...)
		m.stop()
	}
}

func TestRenamedRouteIsWarnedOf(t *testing.T) {
	text := (&streamWorld{url: "nats://server"}).document("in.>", "out.a")
	c := document.Compare(parse(t, text), parse(t, strings.Replace(text, "id: r", "id: s", 1)))
	if c.Class != document.LiveSafe || !strings.Contains(c.Fields[1].Why, "from.consumer") {
		t.Errorf("the change is %+v", c)
	}
}

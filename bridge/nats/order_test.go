package nats_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/nats"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// firsts are the payloads of what came, each at the place where it came first.
func (b *box) firsts() []string {
	var all []string
	for _, d := range b.all() {
		if text := string(d.Payload); !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return all
}

// fill publishes messages that are numbered on.
func (w *world) fill(n int) (want []string) {
	w.t.Helper()
	for range n {
		text := fmt.Sprint(w.filled)
		w.filled++
		if _, err := w.js.Publish(w.t.Context(), "in.x", []byte(text)); err != nil {
			w.t.Fatal(err)
		}
		want = append(want, text)
	}
	return want
}

// through is a session that is connected by way of p.
func (w *world) through(p *testmosquitto.Proxy) *nats.Session {
	s := w.sessionOf(document.Session{ID: "s", Kind: document.NATS, URL: "nats://" + p.Addr}, session.Config{})
	s.SetAckWait(500 * time.Millisecond)
	return s
}

// TestOrderOverLostConnections: messages that were on their way when a connection was cut come before those behind them, though the server would
// deliver what is new first.
func TestOrderOverLostConnections(t *testing.T) {
	w := newWorld(t)
	want := w.fill(400) // more than four connections of so many bytes bring
	p := testmosquitto.NewProxy(t, strings.TrimPrefix(w.url(), "nats://"))
	p.CutAfter(6000) // what the server says of itself, and some messages
	s := w.through(p)
	var b box
	s.Subscribe("r", subscription(t, 10), func(d *session.Delivery) { b.take(d); d.Settle() })
	w.run(s)
	testwait.Until(t, "three connections are cut", func() bool { return p.Served() >= 4 })
	p.CutAfter(0)
	testwait.Until(t, "everything has come", func() bool { return len(b.firsts()) == len(want) })
	if got := b.firsts(); !slices.Equal(got, want) {
		t.Errorf("they came as %v", got)
	}
}

// TestOrderOverProcesses: what a process that was killed had under way comes first to the one after it.
func TestOrderOverProcesses(t *testing.T) {
	t.Run("requested", func(t *testing.T) { testOrderOverProcesses(t, 100) })
	t.Run("awaited", func(t *testing.T) { testOrderOverProcesses(t, 0) })
}

func testOrderOverProcesses(t *testing.T, redeliveryRange uint64) {
	w := newWorld(t)
	want := w.fill(20)
	p := testmosquitto.NewProxy(t, strings.TrimPrefix(w.url(), "nats://"))
	first := w.through(p)
	var b box
	first.Subscribe("r", subscription(t, 4), b.take)
	stop := w.run(first)
	testwait.Until(t, "in_flight is full", func() bool { return len(b.all()) == 4 })
	p.Refuse(true)
	p.Cut() // nothing more is heard of it
	stop()
	second := w.through(testmosquitto.NewProxy(t, strings.TrimPrefix(w.url(), "nats://")))
	second.SetRedeliveryRange(redeliveryRange)
	var after box
	second.Subscribe("r", subscription(t, 8), func(d *session.Delivery) { after.take(d); d.Settle() })
	w.run(second)
	testwait.Until(t, "everything has come", func() bool { return len(after.firsts()) == len(want) })
	if got := after.firsts(); !slices.Equal(got, want) {
		t.Errorf("they came as %v", got)
	}
}

// TestHandsBack: what a session that ends has under way goes to the others at once, in its order, and what is settled late does not.
func TestHandsBack(t *testing.T) {
	w := newWorld(t)
	w.fill(6)
	shared := func(member string) *nats.Session {
		return w.sessionOf(document.Session{ID: "s", Kind: document.NATS, URL: w.url()}, session.Config{Member: member, Shared: true})
	}
	one, two := shared("one"), shared("two")
	one.SetAckWait(time.Hour)
	two.SetAckWait(time.Hour) // no other way back is of use
	var b, after box
	one.Subscribe("r", subscription(t, 6), b.take)
	stop := w.run(one)
	testwait.Until(t, "one has all", func() bool { return len(b.all()) == 6 })
	two.Subscribe("r", subscription(t, 6), func(d *session.Delivery) { after.take(d); d.Settle() })
	w.run(two)
	b.all()[2].Settle()
	stop()
	b.all()[4].Settle() // another has it already
	testwait.Until(t, "two has the rest", func() bool { return len(after.all()) == 5 })
	if got := after.firsts(); !slices.Equal(got, []string{"0", "1", "3", "4", "5"}) {
		t.Errorf("they came as %v", got)
	}
	on, err := w.js.Consumer(t.Context(), "IN", "gdn-test-r_1")
	if err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "everything is acknowledged", func() bool {
		info, err := on.Info(t.Context())
		return err == nil && info.AckFloor.Stream == 6
	})
}

// TestUnderWayOverARestart: what is under way when the server restarts is the route's still: it does not come twice, is renewed, and what is settled
// while there is no connection is acknowledged on the next.
func TestUnderWayOverARestart(t *testing.T) {
	w := newWorld(t)
	w.fill(4)
	s := w.session("one")
	s.SetAckWait(time.Second)
	var b box
	s.Subscribe("r", subscription(t, 4), b.take)
	w.run(s)
	testwait.Until(t, "in_flight is full", func() bool { return len(b.all()) == 4 })
	w.s.Shutdown()
	w.s.WaitForShutdown()
	testwait.Until(t, "the connection is lost", func() bool { return s.Status().State != bridge.Connected })
	b.all()[0].Settle()
	w.start()
	w.fill(1)
	testwait.Until(t, "there is room for another", func() bool { return len(b.all()) >= 5 })
	on, err := w.js.Consumer(t.Context(), "IN", "gdn-test-r_1")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range b.all() {
		d.Settle()
	}
	testwait.Until(t, "everything is acknowledged", func() bool {
		info, err := on.Info(t.Context())
		return err == nil && info.AckFloor.Stream == 5 && info.NumAckPending == 0
	})
	if got := b.firsts(); len(b.all()) != 5 || !slices.Equal(got, []string{"0", "1", "2", "3", "4"}) {
		t.Errorf("%d came, as %v", len(b.all()), got)
	}
}

// TestEmptyWithAStatus: an empty message that says of itself what a server would say is a message.
func TestEmptyWithAStatus(t *testing.T) {
	w := newWorld(t)
	for _, status := range []string{"100", "404", "408", "409", "503"} {
		m := natsgo.NewMsg("in.x")
		m.Header.Set("Status", status)
		m.Header.Set("Description", "Consumer Deleted")
		if _, err := w.js.PublishMsg(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	w.fill(1)
	s := w.session("one")
	var b box
	s.Subscribe("r", subscription(t, 1), func(d *session.Delivery) { b.take(d); d.Settle() })
	w.run(s)
	testwait.Until(t, "everything has come", func() bool { return len(b.all()) == 6 })
	if got := b.all()[1].Properties; !slices.Equal(got, []session.Property{{Name: "Description", Value: "Consumer Deleted"}, {Name: "Status", Value: "404"}}) {
		t.Errorf("it came with %v", got)
	}
}

// TestConsumerDeleted: a consumer that somebody deletes is made again.
func TestConsumerDeleted(t *testing.T) {
	w := newWorld(t)
	w.fill(2)
	s := w.session("one")
	var b box
	s.Subscribe("r", subscription(t, 4), func(d *session.Delivery) { b.take(d); d.Settle() })
	w.run(s)
	testwait.Until(t, "both have come", func() bool { return len(b.all()) == 2 })
	if err := w.js.DeleteConsumer(t.Context(), "IN", "gdn-test-r_1"); err != nil {
		t.Fatal(err)
	}
	w.fill(1)
	testwait.Until(t, "the third has come, and it has converged", func() bool { return len(b.firsts()) == 3 && s.Status().Converged })
}

// The route does not receive a message again if the server redelivers it while it is in flight.
func TestDeliveredAgain(t *testing.T) {
	w := newWorld(t)
	w.fill(3)
	// With this ack wait, only the test causes a redelivery.
	on, err := w.js.CreateConsumer(t.Context(), "IN", jetstream.ConsumerConfig{Durable: "gdn-test-r_1", AckWait: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	s := w.session("one")
	s.SetAckWait(300 * time.Millisecond) // renewed every 100 ms
	var b box
	s.Subscribe("r", subscription(t, 3), b.take)
	renewals, err := w.js.Conn().SubscribeSync("$JS.ACK.IN.>")
	if err != nil {
		t.Fatal(err)
	}
	w.run(s)
	m, err := renewals.NextMsg(testmosquitto.Patience)
	if err != nil || string(m.Data) != "+WPI" {
		t.Fatalf("what is under way is not renewed: %v, %v", m, err)
	}
	if err := w.js.Conn().Publish(m.Subject, []byte("-NAK")); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the session renews the second delivery", func() bool {
		m, err := renewals.NextMsg(testmosquitto.Patience)
		return err == nil && strings.HasPrefix(m.Subject, "$JS.ACK.IN.gdn-test-r_1.2.") && len(b.all()) >= 3
	})
	for _, d := range b.all() {
		d.Settle()
	}
	testwait.Until(t, "everything is acknowledged", func() bool {
		info, err := on.Info(t.Context())
		return err == nil && info.AckFloor.Stream == 3 && info.NumAckPending == 0
	})
	if got := b.all(); len(got) != 3 {
		t.Errorf("%d came", len(got))
	}
}

// A route that unsubscribes or changes in_flight still receives the messages that were already sent.
// Otherwise they would be redelivered after newer messages.
func TestFetchedIsTaken(t *testing.T) {
	w := newWorld(t)
	want := w.fill(200)
	s := w.session("one")
	s.SetAckWait(time.Hour)
	var b box
	began, goOn := make(chan struct{}), make(chan struct{})
	var once sync.Once
	const before = 1 + 2 + 4 + 8 + 16 // messages until the pull requests are larger than the window
	take := func(d *session.Delivery) {
		if len(b.all()) == before {
			once.Do(func() { close(began); <-goOn })
		}
		b.take(d)
		d.Settle()
	}
	s.Subscribe("r", subscription(t, 20), take)
	w.run(s)
	<-began
	// NumAckPending would also count messages that the server has selected but not sent yet.
	testwait.Until(t, "the server has sent 20 more messages", func() bool {
		list, err := w.s.Connz(&server.ConnzOptions{SubscriptionsDetail: true})
		return err == nil && slices.ContainsFunc(list.Conns, func(c *server.ConnInfo) bool {
			return c.Name != "" && slices.ContainsFunc(c.SubsDetail, func(sub server.SubDetail) bool { return sub.Msgs >= before+20 })
		})
	})
	left := make(chan struct{})
	go func() {
		defer close(left)
		s.Unsubscribe(t.Context(), "r")
	}()
	testwait.Until(t, "it leaves", func() bool { return len(s.Status().Subscriptions) == 0 })
	close(goOn)
	<-left
	if got := b.firsts(); !slices.Equal(got, want[:len(got)]) || len(got) < before+20 {
		t.Errorf("they came as %v", got)
	}
	for n := 30; n < 34; n++ {
		s.Subscribe("r", subscription(t, n), take)
	}
	testwait.Until(t, "everything has come", func() bool { return len(b.firsts()) == len(want) })
	if got := b.firsts(); !slices.Equal(got, want) || len(b.all()) != len(want) {
		t.Errorf("%d came, as %v", len(b.all()), got)
	}
}

// A replicated consumer reports a delivery only once a quorum has stored it. Here the third message is
// missing from the first report, and the server has already queued it for redelivery.
func TestOrderWhenTheConsumersReportLags(t *testing.T) {
	w := newWorld(t)
	want := w.fill(3)
	c, err := w.js.CreateConsumer(t.Context(), "IN", jetstream.ConsumerConfig{Durable: "lagging", AckPolicy: jetstream.AckExplicitPolicy})
	if err != nil {
		t.Fatal(err)
	}
	fetch := func(n int) (all []jetstream.Msg) {
		batch, err := c.Fetch(n)
		if err != nil {
			t.Fatal(err)
		}
		for m := range batch.Messages() {
			all = append(all, m)
		}
		return all
	}
	fetch(2)
	lagging, err := c.Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := fetch(1)[0].Nak(); err != nil {
		t.Fatal(err)
	}
	if err := nats.RecoverLost(t.Context(), w.js, lagging); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range fetch(3) {
		got = append(got, string(m.Data()))
	}
	if !slices.Equal(got, want) {
		t.Errorf("they came as %v", got)
	}
}

// The server has not noticed that an idle session lost its connection, so it still has that pull request.
func TestOrderAfterAHalfOpenConnection(t *testing.T) {
	w := newWorld(t)
	p := testmosquitto.NewProxy(t, strings.TrimPrefix(w.url(), "nats://"))
	s := w.through(p)
	s.SetAckWait(4 * time.Second) // a request lasts half as long
	var b box
	s.Subscribe("r", subscription(t, 10), func(d *session.Delivery) { b.take(d); d.Settle() })
	w.run(s)
	c, err := w.js.Consumer(t.Context(), "IN", "gdn-test-r_1")
	if err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the session has a pull request", func() bool {
		info, err := c.Info(t.Context())
		return err == nil && info.NumWaiting == 1
	})
	p.Abandon()
	testwait.Until(t, "the session has reconnected", func() bool {
		status := s.Status()
		return status.Connects == 2 && status.Converged
	})
	want := w.fill(5)
	testwait.Until(t, "all messages arrive", func() bool { return len(b.firsts()) == len(want) })
	if got := b.firsts(); !slices.Equal(got, want) {
		t.Errorf("the messages arrived as %v", got)
	}
}

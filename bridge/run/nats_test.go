package run_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testnats"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// stream runs a JetStream server with one stream, IN, of in.>, and returns its URL and a way to publish to it.
func stream(t *testing.T) (url string, js jetstream.JetStream) {
	t.Helper()
	s, js := streamWith(t, &server.Options{})
	return s.ClientURL(), js
}

// streamWith is stream with additional server options.
func streamWith(t *testing.T, o *server.Options) (s *server.Server, js jetstream.JetStream) {
	t.Helper()
	o.Host, o.Port, o.JetStream, o.StoreDir = "127.0.0.1", -1, true, t.TempDir()
	s = testnats.Start(t, o.Clone())
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	nc, err := natsgo.Connect(s.ClientURL(), natsgo.Timeout(testmosquitto.Patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	if js, err = jetstream.New(nc, jetstream.WithDefaultTimeout(testmosquitto.Patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "IN", Subjects: []string{"in.>"}}); err != nil {
		t.Fatal(err)
	}
	return s, js
}

// testStreamToExclusiveTarget: members share a stream's messages, and those that may not send by the target hold none of them; one that loses the lease
// gives back what it has under way.
func testStreamToExclusiveTarget(t *testing.T, broker startBroker) {
	url, js := stream(t)
	b := broker(t)
	pb := testmosquitto.NewProxy(t, b.Addr)
	text := fmt.Sprintf(`bridge: {deployment_mode: clustered, cluster: {members: [m1, m2]}}
sessions:
  - {id: n, kind: nats, url: %q}
  - {id: b, kind: mqtt, url: %q, client_id: one, exclusive: true}
routes:
  - {id: r, from: {session: n, topic: in.*}, to: {session: b, topic: out}, in_flight: 8}
`, url, pb.URL())
	store := memory.New(memory.Options{})
	members, ways := map[string]*member{}, map[string]*leases{}
	for _, id := range []string{"m1", "m2"} {
		ways[id] = &leases{store: store}
		members[id] = start(t, run.Options{Member: id, Leases: ways[id], Lease: 1200 * time.Millisecond}, text)
	}
	for _, m := range members {
		m.converge()
	}
	held, other := "m1", "m2"
	if members["m2"].session("b").Holder == "" {
		held, other = other, held
	}
	ways[other].Cut(true) // so that a slow renewal cannot move the lease early
	n := 0
	publish := func(count int) {
		t.Helper()
		for range count {
			if _, err := js.Publish(t.Context(), "in.x", []byte(fmt.Sprint(n))); err != nil {
				t.Fatal(err)
			}
			n++
		}
	}
	out := testmosquitto.Dial(t, b.Addr, "#")
	publish(40)
	out.AwaitCount(40)

	// What is under way at the one that loses the lease comes by the other.
	pb.Refuse(true)
	pb.Cut()
	publish(20)
	testwait.Until(t, "messages are under way", func() bool { return members[held].route("r").InFlight == 8 })
	ways[other].Cut(false)
	ways[held].Cut(true)
	testwait.Until(t, "the other has the lease", func() bool {
		return members[held].session("b").State == "standby" && members[other].session("b").State == "connecting"
	})
	pb.Refuse(false)
	testwait.Until(t, "everything has come", func() bool { return len(firsts(payloads(out.Got(), "out"))) == n })
}

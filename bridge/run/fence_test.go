package run_test

import (
	"slices"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// testFormerHolderForwardsNothing queues a message in the target session of a member, which then
// loses the source's lease and later regains it.
func testFormerHolderForwardsNothing(t *testing.T, broker startBroker) {
	a, b := broker(t), broker(t)
	link := testmosquitto.NewProxy(t, b.Addr)
	link.Refuse(true)
	way := &leases{store: memory.New(memory.Options{})}
	former := start(t, run.Options{Member: "m0", Leases: way, Lease: 1200 * time.Millisecond}, cohortDocument(a.URL(), link.URL()))
	in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "#")
	deliver := func(i int) []string {
		in.Publish("in/x", numbered(i))
		arrived := func(got []*paho.Publish) bool { return slices.Contains(payloads(got, "out/x"), numbered(i)) }
		return payloads(out.Await("the message", arrived), "out/x")
	}
	testwait.Until(t, "the source is subscribed", func() bool { return former.session("a").Converged })
	in.Publish("in/x", numbered(0))
	testwait.Until(t, "the message is queued", func() bool { return former.route("r").InFlight == 1 })
	way.Cut(true)
	testwait.Until(t, "the lease is lost", func() bool { return former.session("a").State == bridge.Standby })

	successor := start(t, run.Options{Member: "m1"}, cohortDocument(a.URL(), b.URL()))
	out.AwaitCount(1)
	deliver(1)
	testwait.Until(t, "both are acknowledged", func() bool { return a.Count(0, "PUBACK from in") >= 2 })
	successor.stop()

	link.Refuse(false)
	way.Cut(false)
	if got := deliver(2); slices.Contains(got[slices.Index(got, numbered(1)):], numbered(0)) {
		t.Errorf("the former holder forwarded a stale message: %v", got)
	}
}

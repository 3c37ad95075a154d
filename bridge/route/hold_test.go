package route_test

import (
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/route"
)

func TestHoldFailsTheTrialOnceItKeepsTheWindowFull(t *testing.T) {
	clock := time.Now()
	previous := newBench(t, true, plain)
	b := newBench(t, true, strings.Replace(plain, "id: r", `id: r, filter: "payload.c > 0.0"`, 1), func(c *route.Config) {
		c.Previous, c.Trial = previous.Route, &route.Trial{SameTarget: true, SameDeadLetter: true}
		c.Now = func() time.Time { return clock }
	})
	expect := func(windowFull time.Duration, harmed bool) {
		t.Helper()
		if harm := b.Harm(route.Criteria{Routes: 1, WindowFull: windowFull}); (harm != "") != harmed {
			t.Errorf("the harm is %q", harm)
		}
	}
	b.take(1, "x", "{}")
	for range 31 {
		b.take(1, "x", `{"c": 1}`)
	}
	expect(time.Minute, false) // it was full before the hold
	clock = clock.Add(30 * time.Second)
	expect(900*time.Millisecond, false)
	expect(time.Second, true)
	if s := b.Route.Status(); s.Converged || s.OldestAgeMillis != 30_000 || len(b.settled) > 0 {
		t.Errorf("%d messages are settled, and the status is %+v", len(b.settled), s)
	}
}

package delegation

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestBriefFailureDoesNotStartAValidation(t *testing.T) {
	const exchange = 2 // queries: one over UDP, and one over TCP
	for name, c := range map[string]struct {
		fail  func(w *world, lost *atomic.Int32)
		waits bool
	}{
		"the server misses the query": {func(_ *world, lost *atomic.Int32) { lost.Store(exchange) }, true},
		"the server is down":          {func(_ *world, lost *atomic.Int32) { lost.Store(100) }, false},
		"the server missed the last check": {func(w *world, lost *atomic.Int32) {
			lost.Store(exchange)
			w.checkZone(example)
		}, true},
		"the resolver failed the last check": {func(w *world, _ *atomic.Int32) {
			w.registry.Failing.Store(true)
			w.checkZone(example)
			w.registry.Failing.Store(false)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.want.Transferred = true
				var lost atomic.Int32
				w.moveTo(provider, dns.HandlerFunc(func(to dns.ResponseWriter, query *dns.Msg) {
					if lost.Add(-1) < 0 {
						copyOf(serial, "").ServeDNS(to, query)
					}
				}))
				w.checkZone(example)
				<-time.After(10 * time.Second)
				c.fail(w, &lost)
				<-time.After(minPause)

				at := Place{example, zone.MustName("_acme-challenge.example.com")}
				lacking, err := w.AwaitChallenge(t.Context(), at, at, "value", time.Second)
				if waits := len(lacking) > 0; err != nil || waits != c.waits {
					t.Errorf("got %v, %v", lacking, err)
				}
			})
		})
	}
}

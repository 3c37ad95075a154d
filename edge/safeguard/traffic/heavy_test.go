package traffic

import (
	"math/rand/v2"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// groupBaseline returns the baseline of the path group to which history sends requests, and
// the number of samples that are not from client 0.
func groupBaseline(t *testing.T, history func(send func(client, status int))) (_ evidence.TrafficCounts, others uint64) {
	const host = "www.z0.example"
	r, live := NewRecorder(func() time.Time { return time.Unix(1e9, 0) }), viewOf(t, nil, 1, 1, nil)
	SetRandom(r, rand.NewPCG(1, 1))
	send := func(client, status int) {
		req := requestFor(host, "/checkout")
		req.Peer = netip.AddrFrom4([4]byte{10, 0, byte(client >> 8), byte(client)})
		r.serve(live, live.Host(host), req, status, r.now())
	}
	history(send)
	samples, _ := r.Samples(live.Host(host))
	for _, s := range samples {
		if s.Request().Peer != netip.AddrFrom4([4]byte{10}) {
			others++
		}
	}
	next := viewOf(t, live, 2, 1, func(z *zone.Zone) { z.Settings.VersionHeader = true })
	w := r.Watch(live, next)
	r.Swapping(live, next)
	r.get(next, host, "/other", http.StatusOK)
	subjects, _ := w.Subjects(r.now())
	return subjects[0].Groups[0].Before, others
}

// The heavy client leaves room for about 20 samples of the visitors. Each visitor sends one request,
// but a few of them can share a bucket. The heavy client's first requests count too.
func TestHeavyClientCountsLikeAVisitorInAGroupBaseline(t *testing.T) {
	got, visitors := groupBaseline(t, func(send func(client, status int)) {
		for visitor := 1; visitor <= 300; visitor++ {
			send(visitor, [5]int{500, 200, 200, 200, 200}[visitor%5])
			for range 20 {
				send(0, http.StatusOK)
			}
		}
	})
	if got.ServerErrors == 0 || got.Requests < visitors || got.Requests > visitors+fewSuccesses+3 {
		t.Errorf("%d of %d requests failed, want the %d samples of visitors and at most 13 more", got.ServerErrors, got.Requests, visitors)
	}
}

func TestGroupWithFewClientsKeepsItsBaseline(t *testing.T) {
	for name, c := range map[string]struct {
		own, others int
		want        uint64
	}{
		"quiet group":                {8, 1, 9},
		"quiet, with a heavy client": {50, 1, fewSuccesses + 1},
		"busy, with one client":      {10_000, 0, fewSuccesses},
	} {
		got, _ := groupBaseline(t, func(send func(client, status int)) {
			for range c.own {
				send(0, http.StatusOK)
			}
			for i := range c.others {
				send(1+i, http.StatusOK)
			}
		})
		if got.Requests != c.want {
			t.Errorf("%s: %d requests, want %d", name, got.Requests, c.want)
		}
	}
}

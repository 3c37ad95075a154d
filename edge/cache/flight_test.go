package cache

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

// A change of this package runs only its own tests with the race detector, so they must share flights.
func TestConcurrentMissesShareOneFlight(t *testing.T) {
	c, p := New(MinMemory), policyOf(t, zone.CachePolicy{})
	for page := range 100 {
		k := key(path(page))
		asked := &Asked{Header: http.Header{}, Generation: 1}
		found := c.Lookup(k, p, asked, noon)
		var flights [8]*Flight
		var leaders atomic.Int32
		var requests sync.WaitGroup
		for i := range flights {
			requests.Go(func() {
				f, leads := c.Join(k, p, &found)
				flights[i] = f
				if leads {
					leaders.Add(1)
				}
			})
		}
		requests.Wait()
		if n := leaders.Load(); n != 1 {
			t.Fatalf("%d requests lead a flight, want 1", n)
		}
		for _, f := range flights {
			if f != flights[0] {
				t.Fatal("the requests joined different flights")
			}
		}
	}
}

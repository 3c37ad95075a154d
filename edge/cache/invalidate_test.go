package cache

import (
	"net/http"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestInvalidateReachesEveryFlight(t *testing.T) {
	join := func(c *Cache, k *Key, p *Policy, found *Found) *Flight {
		f, _ := c.Join(k, p, found)
		return f
	}
	for name, start := range map[string]func(*Cache, *Key, *Policy, *Found) *Flight{
		"shared": join,
		"alone":  (*Cache).Alone,
		"cancelled and replaced": func(c *Cache, k *Key, p *Policy, found *Found) *Flight {
			f := join(c, k, p, found)
			f.Leave()
			join(c, k, p, found).Fail(http.StatusBadGateway, nil)
			return f
		},
	} {
		for invalidated, want := range map[string]bool{"/page": false, "/other": true} {
			c, k, p := New(MinMemory), key("/page"), policyOf(t, zone.CachePolicy{})
			asked := &Asked{Header: http.Header{}}
			found := c.Lookup(k, p, asked, noon)
			f := start(c, k, p, &found)
			c.Invalidate(key(invalidated))
			bring(t, f, asked, []byte("old"))
			if len(c.flights[f.id.hash%flightShards].unshared) != 0 {
				t.Errorf("%s: the finished flight is still tracked", name)
			}
			if got := has(c, k, p); got != want {
				t.Errorf("%s, after invalidating %s: cached = %v, want %v", name, invalidated, got, want)
			}
		}
	}
}

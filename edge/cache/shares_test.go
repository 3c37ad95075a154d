package cache

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// sharedCache returns a cache in which workspace alpha has the keys of alphaKey, and beta those of key.
func sharedCache() *Cache {
	c, owners := New(MinMemory), new(fair.Owners)
	owners.Set(testZone, "beta")
	for i := range 8 {
		owners.Set(alphaKey(i).Zone, "alpha")
	}
	c.ShareBetween(owners)
	return c
}

func alphaKey(i int) *Key {
	k := key(path(i))
	k.Zone = zone.ID(fmt.Sprint("alpha", i%8))
	return k
}

// begin starts a response of the given length. It returns nil if the cache has no room for it.
func begin(c *Cache, k *Key, p *Policy, length int64) *Flight {
	asked := &Asked{Header: http.Header{}, Generation: 1}
	found := c.Lookup(k, p, asked, noon)
	f := c.Alone(k, p, &found)
	if o, _ := f.Policy().Judge(asked, answer("Cache-Control", "max-age=3600")); f.Begin(o, length) != "" {
		f.Release(noon, false)
		return nil
	}
	return f
}

func store(c *Cache, k *Key, p *Policy, body []byte) bool {
	f := begin(c, k, p, int64(len(body)))
	if f != nil {
		f.Write(body)
		f.End(Settled{Policy: f.Policy(), Generation: 1})
	}
	return has(c, k, p)
}

func TestStalledDownloadsLeaveBuffersForAnotherWorkspace(t *testing.T) {
	c, p := sharedCache(), policyOf(t, zone.CachePolicy{})
	for i := range 100 {
		begin(c, alphaKey(i), p, 8<<10)
	}
	if got := c.Stats().FillBytes; got < c.fills.Limit/2 || !store(c, key("/"), p, make([]byte, 64<<10)) {
		t.Errorf("beside %d bytes in flight, beta's response was not stored", got)
	}
}

func TestPopularObjectsDoNotDisplaceAnotherWorkspace(t *testing.T) {
	c, p, body := sharedCache(), policyOf(t, zone.CachePolicy{}), make([]byte, 16<<10)
	const betaObjects = 40 // a fifth of the cache
	for i := range betaObjects {
		fill(t, c, key(path(i)), p, body)
	}
	var clients sync.WaitGroup
	for client := range 4 {
		clients.Go(func() {
			for i := range 500 {
				for range 5 {
					if k := alphaKey(client*500 + i); !has(c, k, p) {
						store(c, k, p, body)
					}
				}
			}
		})
	}
	clients.Wait()
	for i := range betaObjects {
		if !has(c, key(path(i)), p) {
			t.Fatalf("beta's object %d was evicted", i)
		}
	}
	if s := c.Stats(); s.Bytes < c.memory*3/4 || s.Evicted == 0 {
		t.Errorf("alpha does not use its share: %+v", s)
	}
}

func TestScanKeepsThePopularObjectsOfItsWorkspace(t *testing.T) {
	c, p, body := sharedCache(), policyOf(t, zone.CachePolicy{}), make([]byte, 16<<10)
	fill(t, c, alphaKey(0), p, body)
	for i := 1; i < 1000; i++ {
		if fill(t, c, alphaKey(i), p, body); i%100 == 0 && !has(c, alphaKey(0), p) {
			t.Fatalf("%d objects without a hit displaced a popular one", i)
		}
	}
}

func TestSlowReadersLeaveSpaceForAnotherWorkspace(t *testing.T) {
	c, p, body := sharedCache(), policyOf(t, zone.CachePolicy{}), make([]byte, 16<<10)
	var holds []Hold
	for i := 0; i < 1000 && store(c, alphaKey(i), p, body); i++ {
		holds = append(holds, c.Lookup(alphaKey(i), p, &Asked{}, noon).Object.Hold())
		c.Invalidate(alphaKey(i))
	}
	for i := range 40 {
		if !store(c, key(path(i)), p, body) {
			t.Fatalf("beside %d held bodies, beta's object %d was not stored", len(holds), i)
		}
		defer c.Invalidate(key(path(i)))
	}
	for i := range holds {
		holds[i].Release()
	}
	if len(c.shares.byOwner) != 1 || !store(c, alphaKey(0), p, body) {
		t.Error("alpha did not get its share back")
	}
}

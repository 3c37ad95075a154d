package dns

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// limitedHost serves the signed zones z0.example to z7.example, with 64 signatures per window over UDP
// and 8 over TCP. The last zone has its own workspace. Time must be virtual.
func limitedHost(t *testing.T) *hosted {
	var zones []*zone.Zone
	var managed edge.Managed
	for i := range 8 {
		zones = append(zones, zoneOf(t, i, fmt.Sprintf("z%d.example", i), "www 60 A 192.0.2.1", "mail 60 A 192.0.2.2"))
		managed.Owners().Set(zones[i].ID, fmt.Sprint("w", i/7))
	}
	h := host(t)
	h.config.Live.Store(viewOf(t, 5, edge.Options{Managed: &managed}, zones...))
	for _, z := range zones {
		h.sign(z.Name.String())
	}
	h.config.signer.allowances[overUDP].limit, h.config.signer.allowances[overTCP].limit = 64, 8
	return h
}

func (h *hosted) unlimited() *hosted {
	h.config.signer.allowances[overUDP].limit, h.config.signer.allowances[overTCP].limit = 1<<30, 1<<30
	return h
}

// flood asks for n missing names, from the given number of networks and in the given number of zones.
// It returns how many were answered.
func (h *hosted) flood(n, networks, zones int) (answered int) {
	for i := range n {
		query := fmt.Sprintf("%d-%d.z%d.example A DO", time.Now().UnixMilli(), i, i%zones)
		if m := h.send(fmt.Sprintf("10.0.%d.%d", i%networks, i%250), overUDP, queryOf(query)); !m.Truncated {
			answered++
		} else if len(m.Ns) > 0 || m.Rcode != mdns.RcodeSuccess {
			h.Errorf("got %v", m)
		}
	}
	return answered
}

func (h *hosted) expectSigned(via transport, queries ...string) {
	h.Helper()
	for _, query := range queries {
		if m := h.send("192.0.2.99", via, queryOf(query+" A DO")); len(h.verify(recordsOf(m))) == 0 {
			h.Errorf("%s: got %v", query, m)
		}
	}
}

func TestFloodInOneZoneDoesNotStarveAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitedHost(t)
		for round := range 2 {
			if n := h.flood(200, 200, 1); n < 20 || n > 32 {
				t.Errorf("%d of the flood's queries were answered", n)
			}
			missing := fmt.Sprint("none", round)
			h.expectSigned(overUDP, missing+".z1.example", missing+".z7.example", "www.z1.example", "www.z0.example")
			h.expectSigned(overTCP, missing+".z0.example")
			time.Sleep(signingWindow)
		}
		if got := h.SigningStats(); got.Truncated < 300 || got.Failed != 0 {
			t.Errorf("got %+v", got)
		}
	})
}

// A flood usually arrives through the same public resolvers as other queries.
func TestFloodDoesNotStarveTheSameResolver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitedHost(t)
		h.flood(100, 1, 1)
		for _, query := range []string{"none.z1.example", "none.z7.example", "www.z0.example"} {
			if m := h.send("10.0.0.1", overUDP, queryOf(query+" A DO")); len(h.verify(recordsOf(m))) == 0 {
				t.Errorf("%s: got %v", query, m)
			}
		}
	})
}

func TestFloodInManyZonesDoesNotStarveAnotherWorkspace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitedHost(t)
		h.flood(200, 200, 7)
		h.expectSigned(overUDP, "a.z7.example", "b.z7.example", "c.z7.example", "d.z7.example", "e.z7.example", "www.z0.example")
	})
}

func TestSigningIsLimitedPerNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitedHost(t)
		if h.flood(100, 1, 8); h.SigningStats().Made < 20 || h.SigningStats().Made > 32 {
			t.Errorf("got %+v", h.SigningStats())
		}
		h.expectSigned(overUDP, "none.z0.example")
		time.Sleep(signingWindow)
		h.config.signer.exempt = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
		if n := h.flood(100, 1, 8); n <= 32 || n > 48 {
			t.Errorf("an exempt network got %d answers", n)
		}
	})
}

func TestSigningOverTCPWaitsForASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, start := limitedHost(t), time.Now()
		var clients sync.WaitGroup
		for i := range 180 {
			clients.Go(func() {
				client := &hosted{TB: t, Server: h.Server}
				m := client.send("10.0.0.1", overTCP, queryOf(fmt.Sprintf("n%d.z0.example A DO", i)))
				if m.Truncated || (m.Rcode == mdns.RcodeServerFailure) != (len(m.Ns) == 0) {
					t.Errorf("got %v", m)
				}
			})
		}
		synctest.Wait()
		if h.expectSigned(overTCP, "none.z7.example"); time.Since(start) > 0 {
			t.Error("another client had to wait")
		}
		clients.Wait()
		if got := h.SigningStats(); got.Failed < 20 || got.Failed > 40 || time.Since(start) != time.Second {
			t.Errorf("got %+v after %v", got, time.Since(start))
		}
	})
}

func TestWaitingQueriesShareASignature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitedHost(t)
		var clients sync.WaitGroup
		for i := range 300 {
			clients.Go(func() {
				// The first queries use up this window's allowance, so the rest all wait for one signature.
				name := fmt.Sprint("n", min(i, 20), ".z0.example A DO")
				(&hosted{TB: t, Server: h.Server}).send("10.0.0.1", overTCP, queryOf(name))
			})
			synctest.Wait()
		}
		if clients.Wait(); h.SigningStats().Failed > 0 {
			t.Errorf("got %+v", h.SigningStats())
		}
	})
}

func TestMissingNamesDoNotEvictOtherSignatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitedHost(t)
		h.config.signer.stored, h.config.signer.synthesised = newSignatureCache(cacheWays), newSignatureCache(cacheWays)
		h.expectSigned(overUDP, "www.z1.example", "mail.z1.example")
		h.flood(20, 20, 1)
		made := h.SigningStats().Made
		if h.expectSigned(overUDP, "www.z1.example", "mail.z1.example"); h.SigningStats().Made != made {
			t.Error("the signatures were made again")
		}
	})
}

func TestSignatureCacheEvictsTheLeastRecentlyUsed(t *testing.T) {
	c := newSignatureCache(cacheWays)
	id := func(i uint32) (id contentID) {
		binary.BigEndian.PutUint32(id[:], i)
		return id
	}
	for i := uint32(1); i <= 10; i++ {
		c.put(cachedSignature{id: id(i), signedAt: i})
		c.get(id(1))
	}
	for i := uint32(1); i <= 10; i++ {
		if e, ok := c.get(id(i)); ok != (i == 1 || i >= 8) || ok && e.signedAt != i {
			t.Errorf("entry %d: got %d, %t", i, e.signedAt, ok)
		}
	}
}

func TestQueriesDoNotWaitForTransfers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitedHost(t)
		for range transferSigners { // other transfers take every slot
			transferSigning.Acquire(fair.Owner{}, nil)
		}
		var sent atomic.Int64
		go func() { sent.Store(int64(len(h.transferred("z0.example")))) }()
		synctest.Wait()
		if h.expectSigned(overUDP, "www.z0.example", "none.z0.example"); sent.Load() > 0 {
			t.Error("a further transfer was signed at the same time")
		}
		for range transferSigners {
			transferSigning.Release()
		}
		if synctest.Wait(); sent.Load() == 0 || h.SigningStats().Made != 3 {
			t.Errorf("%d records were sent, with %+v", sent.Load(), h.SigningStats())
		}
	})
}

package web

import (
	"net/http"
	"net/netip"
	"sync"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/internal/protocol/fair"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// backend is what a request of a zone waits for. One of the fields after zone is set.
type backend struct {
	zone    zone.ID
	pool    string
	target  string     // of a proxied CNAME or ALIAS record
	address netip.Addr // the first of a proxied name
	host    string     // whose requests wait for another request's response to be cached
}

// backendLimiter counts the requests of each backend, so that one that hangs cannot take every slot
// of its zone. The zero value is ready to use.
type backendLimiter struct {
	mu   sync.Mutex
	held map[backend]int64
}

// acquire counts a request unless b has limit of them. If limit is zero, b may have its share of the
// free slots instead.
func (l *backendLimiter) acquire(b backend, limit, free int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := l.held[b]
	if limit > 0 && held >= limit || limit == 0 && !fair.Fits(held, 1, free) {
		return false
	}
	if l.held == nil {
		l.held = map[backend]int64{}
	}
	l.held[b]++
	return true
}

func (l *backendLimiter) release(b backend) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held[b]--; l.held[b] == 0 {
		delete(l.held, b)
	}
}

// holdBackend counts the request for b instead of any earlier backend, and reports whether b has
// capacity. Without a limit of its own, b is counted only while the zone has used half of its slots.
// Ordinary traffic therefore takes no lock.
func (x *exchange) holdBackend(limit int, b func() backend) bool {
	x.releaseBackend()
	if x.repetition != nil {
		return true
	}
	free := max(x.headroom(), 0) + 1 // this request has a slot
	if limit == 0 && 2*free > int64(x.server.config.MaxRequestsPerZone) {
		return true
	}
	key := b()
	if key.zone = x.zone.Config.ID; !x.server.backends.acquire(key, int64(limit), free) {
		return false
	}
	x.backend = &key
	return true
}

func (x *exchange) releaseBackend() {
	if x.backend != nil {
		x.server.backends.release(*x.backend)
		x.backend = nil
	}
}

// holdPool is holdBackend for the pool of o. A pool that keeps refusing requests while o completes
// none is a problem of o.
func (x *exchange) holdPool(kind problem.Kind, o *pool.Origin) bool {
	if x.holdBackend(o.MaxPoolRequests(), func() backend { return backend{pool: o.Pool} }) {
		return true
	}
	x.board().Failed(string(x.zone.Config.ID), problem.Failure{
		Problem: problem.Problem{
			Object: problem.Object{Kind: kind, Pool: o.Pool, Name: o.Name}, Host: x.rule.Host,
			Code: problem.PoolFull, Cause: "its pool has reached its limit of concurrent requests",
		},
		Needs: serverErrorsNeeded, Current: x.whileSame(func(z *zone.Zone) any { return z.Pools[o.Pool] }),
	})
	return false
}

// holdTarget is holdBackend for the selected origin.
func (x *exchange) holdTarget() bool {
	if o := x.target.Origin; o != nil {
		return x.holdPool(problem.Origin, o)
	}
	return x.holdBackend(0, func() backend {
		record, _ := x.zone.ProxiedOrigin(x.rule.Host)
		if len(record.Addresses) > 0 {
			return backend{address: record.Addresses[0]}
		}
		return backend{target: record.Target}
	})
}

// backendBusy responds with 503 to a request that holdBackend refused.
func (x *exchange) backendBusy() {
	x.server.counters.shed.Add(1)
	x.w.Header().Set("Retry-After", "1")
	x.fail(http.StatusServiceUnavailable, "The site's server has too many requests in progress.")
}

package proxycache

import (
	"context"
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// Serve responds from the cache if it can, and reports whether it sent a response.
func (tx *Transaction) Serve(now time.Time) bool {
	plan := &tx.Decision.Cache
	tx.enabled = plan.Bypass != decision.BypassDisabled
	switch plan.Bypass {
	case "":
		h := tx.Request.Header
		tx.asked = plan.Asked(h, tx.View.Generation())
		tx.conditions, tx.requested = cache.ConditionsOf(h), now
		return tx.lookup(now)
	case decision.BypassDisabled:
	case decision.BypassMethod:
		tx.Writer.SetCacheStatus(tx.Config.statuses.format(&cacheStatus{forwarded: forwardedMethod}))
	default:
		tx.Config.Store.Count(cache.Bypass)
		tx.setStatus("bypass", cacheStatus{forwarded: forwardedBypass, detail: plan.Bypass})
	}
	return false
}

// maxRounds limits how many flights a request waits for. It tries again when the shared response
// does not match its Vary headers.
const maxRounds = 3

// lookup serves a cached or in-flight response. If it returns false, the caller must forward the
// request. The response then fills tx.flight, if set.
func (tx *Transaction) lookup(now time.Time) (answered bool) {
	store := tx.Config.Store
	var mismatch *cache.Object
	for round := 1; ; round++ {
		tx.foundHold.Release()
		tx.found = tx.find(now)
		tx.foundHold = tx.found.Object.Hold()
		if mismatch != nil {
			store.Unselect(&tx.found, &tx.Decision.Cache.Policy, &tx.asked, mismatch)
		}
		o := tx.found.Object
		switch tx.found.Outcome {
		case cache.Fresh:
			tx.hit(o, now, cache.Hit)
			return true
		case cache.Stale:
			if resting := o.Resting(now); resting || o.WhileRevalidating(now) {
				if !resting {
					tx.refresh()
				}
				tx.hit(o, now, cache.StaleHit)
				return true
			}
			tx.forwarded = forwardedStale
		case cache.Unselected:
			tx.forwarded = forwardedVaryMiss
		case cache.Unshared:
			tx.forwarded = forwardedRequest
		default:
			tx.forwarded = forwardedURIMiss
		}
		if round == 1 {
			tx.countMiss()
		}
		if len(tx.asked.Header["Cache-Control"]) > 0 && http1.Lists(tx.asked.Header["Cache-Control"], "only-if-cached") {
			tx.setStatus("miss", cacheStatus{detail: "only-if-cached"}) // RFC 9111 §5.2.1.7
			tx.Proxy.Fail(http.StatusGatewayTimeout, "The resource is not cached, and the request specified only-if-cached.")
			return true
		}
		if tx.Request.Method == http.MethodHead {
			if tx.fillsOnHead() {
				tx.refresh()
			}
			tx.setStatus("miss", cacheStatus{forwarded: tx.forwarded})
			return false
		}
		if round > maxRounds {
			tx.fetchUnshared()
			return false
		}
		flight := tx.joinOrFetch()
		if flight == nil {
			return false
		}
		if !tx.Proxy.MayWait() {
			flight.Leave()
			tx.setStatus("miss", cacheStatus{forwarded: tx.forwarded})
			tx.Proxy.Busy()
			return true
		}
		if answered, mismatch = tx.await(flight); answered {
			return true
		}
		now = tx.Config.Now()
		tx.waited, tx.requested = true, now
		if mismatch == nil {
			tx.fetchUnshared()
			return false
		}
	}
}

// find looks the request up, and discards the responses of origins that no longer serve it.
func (tx *Transaction) find(now time.Time) cache.Found {
	store, plan := tx.Config.Store, &tx.Decision.Cache
	for {
		found := store.Lookup(&plan.Key, &plan.Policy, &tx.asked, now)
		if found.Object == nil || tx.hasCurrentOrigin(found.Object) {
			return found
		}
		store.Discard(&plan.Key, found.Object)
	}
}

// personal reports whether the request has cookies or credentials.
func (tx *Transaction) personal() bool {
	return tx.asked.Authorized || tx.asked.Cookies || tx.asked.Credentials
}

// fillsOnHead reports whether a HEAD request that has missed should fetch the whole response too. It does
// not if that is unlikely to be stored.
func (tx *Transaction) fillsOnHead() bool {
	c := &tx.conditions
	conditional := len(c.IfNoneMatch)+len(c.IfModifiedSince) > 0
	knownUncacheable := tx.found.Outcome == cache.Unshared || tx.found.Outcome == cache.Passing
	return tx.Zone.Config.CachePolicy.FillOnHead && !tx.personal() && !conditional && !knownUncacheable
}

// joinOrFetch returns another request's flight to wait for. If there is none to share, it prepares
// this request for forwarding and returns nil.
func (tx *Transaction) joinOrFetch() *cache.Flight {
	store, plan, found, c := tx.Config.Store, &tx.Decision.Cache, &tx.found, &tx.conditions
	if tx.asked.Authorized || found.Outcome == cache.Unshared || found.Outcome == cache.Passing {
		tx.fetchUnshared()
		return nil
	}
	conditional := len(c.IfNoneMatch)+len(c.IfModifiedSince) > 0
	// Revalidation replaces the client's conditions, which a signed URL may cover.
	revalidates := found.Object != nil && !(conditional && tx.asked.Credentials)
	var flight *cache.Flight
	switch {
	case tx.personal() && !found.Shared:
		// The response is probably private, so it neither waits nor makes others wait.
	case len(c.Range) > 0 || conditional && !revalidates:
		// The origin may send 206 or 304, which would be useless to waiters.
		flight = store.Follow(&plan.Key, &plan.Policy, found, c)
	default:
		var leads bool
		if flight, leads = store.Join(&plan.Key, &plan.Policy, found); leads {
			tx.lead(flight)
			return nil
		}
	}
	switch {
	case flight != nil:
	case revalidates:
		tx.lead(store.Alone(&plan.Key, &plan.Policy, found))
	default:
		tx.fetchUnshared()
	}
	return flight
}

func (tx *Transaction) countMiss() {
	kind := cache.Miss
	if tx.found.Object != nil {
		kind = cache.Expire
	}
	tx.Config.Store.Count(kind)
	tx.outcome = "miss"
}

// refresh fetches the object, or revalidates a stale one, in the background. It does nothing if that is
// already in progress or the proxy has no capacity.
func (tx *Transaction) refresh() {
	f, leads := tx.Config.Store.Join(&tx.Decision.Cache.Key, &tx.Decision.Cache.Policy, &tx.found)
	switch {
	case f == nil:
	case !leads:
		f.Leave()
	case !tx.Proxy.Fetch(f):
		f.Release(tx.Config.Now(), false)
		f.Close()
	}
}

// lead makes tx the leader of f. If there is a stale object, its validators replace the client's.
func (tx *Transaction) lead(f *cache.Flight) {
	tx.flight = f
	tx.leaveOnDisconnect()
	if f.Base == nil {
		return
	}
	h := tx.Request.Header
	delete(h, "If-None-Match")
	delete(h, "If-Modified-Since")
	etag, lastModified := f.Base.Validators()
	if etag != "" {
		h["If-None-Match"] = []string{etag}
	}
	if lastModified != "" {
		h["If-Modified-Since"] = []string{lastModified}
	}
	tx.validating = etag != "" || lastModified != ""
}

// fetchUnshared prepares to forward the request unchanged, with no other request waiting for it.
func (tx *Transaction) fetchUnshared() {
	if tx.found.Object == nil {
		tx.Config.Store.Track(&tx.pending, &tx.found)
		return
	}
	tx.flight = tx.Config.Store.Alone(&tx.Decision.Cache.Key, &tx.Decision.Cache.Policy, &tx.found)
	tx.leaveOnDisconnect()
}

// leaveOnDisconnect arranges to leave the flight if the client disconnects during the exchange.
func (tx *Transaction) leaveOnDisconnect() {
	if tx.stopWatch != nil || tx.background {
		return
	}
	leave := tx.flight.Leave // AfterFunc and OnLeave call it at most once
	conn := tx.Client
	if conn == nil {
		stop := context.AfterFunc(tx.Context, leave)
		tx.stopWatch = func() { stop() }
		return
	}
	tx.stopWatch = func() { conn.OnLeave(nil) }
	conn.OnLeave(&leave)
}

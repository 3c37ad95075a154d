package cache

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

// flightShards is the number of shards in the flight table. Sharding reduces lock contention.
const flightShards = 64

type flightShard struct {
	mu sync.Mutex
	m  map[flightKey]*Flight
	// unshared holds flights that cannot be joined, so that Invalidate still finds them.
	unshared []*Flight
	pending  []*Pending
}

func (s *flightShard) addUnshared(f *Flight) {
	f.slot = len(s.unshared)
	s.unshared = append(s.unshared, f)
}

func (s *flightShard) removeUnshared(f *Flight) {
	last := len(s.unshared) - 1
	if f.slot > last || s.unshared[f.slot] != f {
		return
	}
	moved := s.unshared[last]
	moved.slot = f.slot
	s.unshared[f.slot], s.unshared[last] = moved, nil
	s.unshared = s.unshared[:last]
}

type flightKey struct{ hash, variant uint64 }

type flightState uint8

const (
	stateAsking   flightState = iota // waiting for the response headers
	stateBringing                    // receiving the body
	stateDone                        // the object is complete
	stateStale                       // the origin failed; serve the stale object
	stateFailed                      // no response is available
	stateReleased                    // the response cannot be shared
)

// Flight is a cache fill in progress. One request, the leader, fetches the response while other
// requests for the same key wait for it. The leader calls Begin, Write and End, or one of Complete,
// Stale, Fail and Release. Waiters call Head and Next.
type Flight struct {
	cache   *Cache
	key     Key
	id      flightKey
	policy  *Policy
	since   purged
	account *account // of body
	slot    int      // index in the shard's unshared list; guarded by the shard's mutex
	// Base is the stale object being revalidated, or nil.
	Base *Object

	mu         sync.Mutex
	state      flightState
	registered bool // other requests may join
	spoilt     bool // invalidated; must not be joined or stored
	waited     bool // another request has joined
	users      int  // requests that still need the response
	cancel     func()
	cancelled  bool
	context    context.Context
	endContext context.CancelFunc
	changed    chan struct{} // closed on the next change; nil without waiters
	object     *Object
	body       []byte
	length     int64 // body length, or -1 if unknown
	reserved   int64
	status     int // failure status, or 304 after revalidation
	err        error
}

// Join joins or starts the flight for a request, given the result of Lookup. If leads is true, the
// caller must fetch the response and end the flight. Join returns nil if the existing flight has a
// different policy or key.
func (c *Cache) Join(k *Key, p *Policy, found *Found) (f *Flight, leads bool) {
	id := flightKey{found.hash, found.variant}
	s := &c.flights[id.hash%flightShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if f = s.m[id]; f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		if !f.spoilt && !f.cancelled && f.registered {
			if f.key != *k || *f.policy != *p {
				return nil, false
			}
			f.users++
			f.waited = true
			return f, false
		}
		f.registered = false
		s.addUnshared(f)
	}
	f = c.flight(k, p, found)
	f.registered = true
	s.m[id] = f
	return f, true
}

// Share registers one more request as waiting for the caller's flight.
func (f *Flight) Share() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.users++
	f.waited = true
}

// Alone returns a flight that other requests cannot join. The caller must end it.
func (c *Cache) Alone(k *Key, p *Policy, found *Found) *Flight {
	f := c.flight(k, p, found)
	s := &c.flights[f.id.hash%flightShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addUnshared(f)
	return f
}

func (c *Cache) flight(k *Key, p *Policy, found *Found) *Flight {
	policy := *p
	return &Flight{
		cache: c, key: k.clone(), id: flightKey{found.hash, found.variant}, policy: &policy, since: found.since,
		Base: found.Object, users: 1, account: &account{cache: c, owner: c.owners.Of(k.Zone)},
	}
}

// unregister prevents further requests from joining. f.mu must not be held.
func (f *Flight) unregister() {
	s := &f.cache.flights[f.id.hash%flightShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	s.removeUnshared(f)
	if f.registered {
		f.registered = false
		delete(s.m, f.id)
	}
}

// spoil prevents the matching flights with this key hash from being joined or stored.
func (c *Cache) spoil(hash uint64, which func(*Flight) bool) {
	s := &c.flights[hash%flightShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, f := range s.m {
		if id.hash == hash && which(f) {
			f.spoil()
		}
	}
	for _, p := range s.pending {
		if p.hash == hash {
			p.invalidated = true
		}
	}
	for _, f := range s.unshared {
		if f.id.hash == hash && which(f) {
			f.spoil()
		}
	}
}

func (f *Flight) spoil() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spoilt = true
}

func (f *Flight) isSpoilt() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.spoilt
}

func (c *Cache) spoilAll(which func(*Flight) bool) {
	for i := range c.flights {
		s := &c.flights[i]
		s.mu.Lock()
		for _, f := range s.m {
			if which(f) {
				f.spoil()
			}
		}
		s.mu.Unlock()
	}
}

// Policy returns the cache policy the flight started with.
func (f *Flight) Policy() *Policy { return f.policy }

// Cancels registers end to abort the fetch once no request needs the response. If that is already
// so, end is called immediately. A nil end clears the registration.
func (f *Flight) Cancels(end func()) {
	f.mu.Lock()
	f.cancel = end
	cancelled := f.cancelled
	f.mu.Unlock()
	if cancelled && end != nil {
		end()
	}
}

// Cancelled reports whether every request has left the flight.
func (f *Flight) Cancelled() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cancelled
}

// Context returns a context that is cancelled when every request has left the flight. It derives
// from the parent passed to the first call.
func (f *Flight) Context(parent context.Context) context.Context {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.context == nil {
		f.context, f.endContext = context.WithCancel(parent)
		if f.cancelled {
			f.endContext()
		}
	}
	return f.context
}

// Leave records that a request no longer needs the response. Call it at most once per request.
func (f *Flight) Leave() {
	f.mu.Lock()
	f.users--
	var end, endContext func()
	if f.users == 0 {
		f.cancelled = true
		end, endContext = f.cancel, f.endContext
	}
	f.mu.Unlock()
	if endContext != nil {
		endContext()
	}
	if end != nil {
		end()
	}
}

// change wakes all waiters. f.mu must be held.
func (f *Flight) change() {
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}

// reserve raises the flight's memory reservation to n bytes, or returns the reason it cannot. f.mu
// must be held.
func (f *Flight) reserve(n int64) string {
	switch {
	case n > f.cache.maxObject:
		return ReasonSize
	case n <= f.reserved:
		return ""
	case !f.cache.reserve(f.account.owner, n-f.reserved):
		return ReasonMemory
	}
	f.reserved = n
	return ""
}

// giveBack releases the memory reservation. Readers of the body count it from now on, unless it
// was stored. f.mu must be held.
func (f *Flight) giveBack() {
	f.account.settle(int64(cap(f.body)))
	f.cache.fills.Release(f.account.owner, f.reserved)
	f.reserved = 0
}

// Begin starts filling o, whose body is supplied through Write. length is the body size, or -1 if
// unknown. On failure, Begin returns the reason and leaves the flight unchanged.
func (f *Flight) Begin(o *Object, length int64) (why string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// Count the headers now, because waiters may hold them before the object is stored.
	if why = f.reserve(max(length, 0) + o.size); why != "" {
		return why
	}
	f.object, f.length, f.state = o, length, stateBringing
	if length > 0 {
		f.body = make([]byte, 0, length)
	}
	if length != 0 {
		f.change()
	}
	return ""
}

// errTooLong reports excess body data. HTTP framing normally prevents it.
var errTooLong = errors.New("response body exceeds its declared length")

// Write appends p to the body. If p does not fit, Write appends nothing and returns the reason.
func (f *Flight) Write(p []byte) (why string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.length >= 0 {
		if len(f.body)+len(p) > int(f.length) {
			return "", errTooLong
		}
		f.body = append(f.body, p...)
		f.change()
		return "", nil
	}
	if need := len(f.body) + len(p); need > cap(f.body) {
		size := min(max(2*int64(cap(f.body)), 4<<10), f.cache.maxObject-f.object.size)
		size = max(size, int64(need))
		if why = f.reserve(size + f.object.size); why != "" {
			return why, nil
		}
		grown := make([]byte, len(f.body), size)
		copy(grown, f.body)
		f.body = grown
	}
	f.body = append(f.body, p...)
	f.change()
	return "", nil
}

// Settled describes how to store a flight's response once it is complete.
type Settled struct {
	// Discard, if not empty, is the reason not to store the response.
	Discard    string
	Query      string // query part of the cache key
	Policy     *Policy
	Generation uint64
}

// End completes the body and stores the object according to settled, which reflects the live
// configuration. It returns the object and the reason it was not stored, or "" if it was.
func (f *Flight) End(settled Settled) (o *Object, why string) {
	f.mu.Lock()
	if spare := cap(f.body) - len(f.body); spare > len(f.body)/8+64 {
		f.body = append(make([]byte, 0, len(f.body)), f.body...)
	}
	o = f.object.with(f.body, f.account) // copy, because waiters may be reading f.object
	f.mu.Unlock()
	return o, f.settle(o, 0, settled)
}

// Complete ends the flight with the revalidated object o and stores it according to settled. It
// returns the reason o was not stored, or "" if it was.
func (f *Flight) Complete(o *Object, settled Settled) (why string) {
	f.cache.counters.Revalidated.Add(1)
	return f.settle(o, http.StatusNotModified, settled)
}

func (f *Flight) settle(o *Object, status int, settled Settled) (why string) {
	if why = settled.Discard; why == "" && f.isSpoilt() {
		why = ReasonOvertaken
	}
	if why == "" {
		k, as := f.key, o
		if *settled.Policy != *f.policy {
			k.Query = settled.Query
			policy := *settled.Policy
			as, why = o.Under(&policy, settled.Generation)
		} else {
			as.generation = settled.Generation
		}
		if as != nil {
			why = f.cache.purges.admit(f.cache, k, as, f.since)
			if why == "" && f.isSpoilt() { // invalidated since the check above
				f.cache.Discard(&k, as)
				why = ReasonOvertaken
			}
		}
	}
	if why == "" || why == ReasonRoom {
		f.cache.counters.Stored.Add(1)
	} else {
		f.cache.counters.NotStored.Add(1)
	}
	f.unregister()
	f.mu.Lock()
	f.object, f.state, f.status = o, stateDone, status
	f.giveBack()
	f.change()
	f.mu.Unlock()
	f.close()
	return why
}

// Stale ends the flight after an origin failure and lets waiters serve Base.
func (f *Flight) Stale(status int, now time.Time) {
	f.Base.Failed(now)
	f.over(stateStale, status, nil)
}

// Unsettled records an inconclusive revalidation. Further attempts are delayed briefly, provided
// that Base may be served stale.
func (f *Flight) Unsettled(now time.Time) {
	if f.Base != nil {
		f.Base.Failed(now)
	}
}

// Trailed ends a flight whose response has trailers, which the cache cannot store. If the length
// was known, waiters may already be streaming the body, so they get it without trailers. Otherwise
// they are released to make their own requests.
func (f *Flight) Trailed(now time.Time) {
	f.mu.Lock()
	known := f.length >= 0
	f.mu.Unlock()
	if known {
		f.End(Settled{Discard: reasonTrailer})
		return
	}
	f.Release(now, true)
}

// Fail ends the flight with an error. Waiters respond with the leader's gateway error status, or
// abort if they have started sending the body.
func (f *Flight) Fail(status int, err error) { f.over(stateFailed, status, err) }

// Release marks the response as unshareable, so waiters make their own requests. If lasting is true
// or there were waiters, request collapsing is temporarily disabled for the key.
func (f *Flight) Release(now time.Time, lasting bool) {
	f.cache.counters.NotStored.Add(1)
	f.mu.Lock()
	lasting = lasting || f.waited
	lasting = lasting && !f.spoilt
	f.mu.Unlock()
	if lasting {
		f.cache.pass(&f.key, f.id.hash, now.Add(passFor))
	}
	f.over(stateReleased, 0, nil)
}

// Overtaken removes Base from the cache after the origin returns a new, uncacheable response.
func (f *Flight) Overtaken() {
	if f.Base != nil {
		f.cache.Discard(&f.key, f.Base)
	}
}

func (f *Flight) over(state flightState, status int, err error) {
	f.unregister()
	f.mu.Lock()
	f.state, f.status, f.err = state, status, err
	f.giveBack()
	f.change()
	f.mu.Unlock()
	if state != stateReleased {
		f.close()
	}
}

// Drop frees a released flight's body once the leader no longer needs it.
func (f *Flight) Drop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.state == stateReleased { // waiters may still be reading a completed body
		f.body = nil
		f.account.clear()
	}
}

// Close cancels the flight's context. The leader must call it after Release.
func (f *Flight) Close() { f.close() }

func (f *Flight) close() {
	f.mu.Lock()
	end := f.endContext
	f.mu.Unlock()
	if end != nil {
		end()
	}
}

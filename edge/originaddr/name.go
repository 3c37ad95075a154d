package originaddr

import (
	"cmp"
	"context"
	"sync"
	"time"
)

const (
	// refreshInterval is the time between two lookups of a name in use. The system's resolver reports
	// no TTL, and Docker's is ten minutes for addresses that change at any time.
	refreshInterval = 4 * time.Second
	// minLookupGap limits the extra lookups that new connections and failures cause. It is shorter than the
	// start of a container, which could take over an address.
	minLookupGap = 50 * time.Millisecond
	// confirmWait is how long after its start a lookup delays new connections.
	confirmWait = 500 * time.Millisecond
	// quickFailure is the time within which a resolver must fail to be still worth waiting for.
	quickFailure  = 10 * time.Millisecond
	lookupTimeout = 30 * time.Second
	// refreshFor is how long after its last use a name is still refreshed.
	refreshFor = 2 * time.Minute
	// retainFor is how long after its last use a name keeps its answer, in case the resolver fails.
	retainFor = time.Hour
)

// name is a host name and its last good answer.
type name struct {
	table *Table
	host  string

	mu      sync.Mutex // also guards the sets
	sets    map[setKey]*Set
	answer  answer
	form    string // of host, which gave the answer; see lookUp
	err     error  // of the last lookup
	used    time.Time
	began   time.Time     // when the last lookup began
	ended   time.Time     // when the last finished one ended
	slow    bool          // that one took too long for connections to wait for the next
	pending chan struct{} // closed when the running lookup ends; nil without one
	// current means that the background lookups have kept the answer up to date, or have tried to.
	current bool
	timer   *time.Timer
	cancel  context.CancelFunc // of the last lookup
	expired bool

	gone  bool        // a lookup has confirmed that the name does not exist, and none has found it since
	grace *time.Timer // drops the answer of a name that is gone

	cancelSearch context.CancelFunc // nil unless the lookup of startSearch is running
}

type setKey struct {
	origin any
	port   uint16
}

// use returns the set of an origin, or nil if n has left its table.
func (n *name) use(key setKey) (_ *Set, ready bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.expired {
		return nil, false
	}
	s := n.sets[key]
	if s == nil {
		s = &Set{name: n, port: key.port}
		s.update(n.answer)
		n.sets[key] = s
	}
	n.used = time.Now()
	s.used = n.used
	return s, n.current && len(s.addresses) > 0
}

// refresh starts a lookup unless one is running or has just run. It returns a channel that is closed
// when the running one ends, or nil.
func (n *name) refresh() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pending == nil && time.Since(n.ended) >= minLookupGap {
		n.startLookup()
	}
	return n.pending
}

// confirm brings the answer up to date for a new connection. Say the containers app and admin restart, and
// swap their addresses. The connections to app have closed, and one to its last address would reach admin.
//
// Concurrent callers share a lookup. If the resolver hangs, only those of the first moments wait, and the
// others use the last answer until a lookup is fast again.
func (n *name) confirm(ctx context.Context) {
	done := n.refresh()
	if done == nil {
		return
	}
	n.mu.Lock()
	wait, slow := confirmWait-time.Since(n.began), n.slow
	n.mu.Unlock()
	if slow {
		return
	}
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2) // leave time to connect
	}
	select {
	case <-done:
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// startLookup requires n.mu.
func (n *name) startLookup() {
	n.began, n.pending = time.Now(), make(chan struct{})
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	n.cancel = cancel
	hasAnswer := len(n.answer.addrs) > 0 && !n.gone
	// Search domains say nothing about a name that was found without them. If app.example.com is
	// removed, a failed query for app.example.com.lan.example must not keep its address in use.
	host := cmp.Or(n.form, n.host)
	go func() {
		defer cancel()
		found, form, err := lookUp(ctx, n.table.resolver, host)
		if hasAnswer && isNotFound(err) {
			found, form, err = lookUp(ctx, n.table.strict, host)
		}

		n.mu.Lock()
		defer n.mu.Unlock()
		if err == nil {
			n.form = form
			n.record(newAnswer(found, n.table.allowed))
		} else if hasAnswer && isNotFound(err) {
			n.recordGone()
		}
		if host != n.host && isNotFound(err) {
			n.startSearch()
		}
		n.ended = time.Now()
		took := n.ended.Sub(n.began)
		resolverFailed := err != nil && !isNotFound(err)
		n.slow = took >= confirmWait || (resolverFailed && took >= quickFailure)
		close(n.pending)
		n.err, n.pending, n.current = err, nil, true
		n.schedule(refreshInterval - time.Since(n.began))
	}()
}

// startSearch looks for a removed name in the search domains. It runs beside the regular lookups,
// so a search domain that hangs does not delay the name's return. n.mu must be held.
func (n *name) startSearch() {
	if n.cancelSearch != nil || n.table.closed.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	n.cancelSearch = cancel
	go func() {
		defer cancel()
		found, form, err := lookUp(ctx, n.table.resolver, n.host)

		n.mu.Lock()
		defer n.mu.Unlock()
		n.cancelSearch = nil
		if err == nil && n.gone { // the name may have returned meanwhile
			n.form, n.err = form, nil
			n.record(newAnswer(found, n.table.allowed))
		}
	}()
}

func (n *name) install(a answer) {
	n.answer = a
	for _, s := range n.sets {
		s.update(a)
	}
}

func (n *name) schedule(wait time.Duration) {
	if n.table.closed.Load() {
		return
	}
	if n.timer == nil {
		n.timer = time.AfterFunc(wait, n.tick)
		return
	}
	n.timer.Reset(wait)
}

// stop cancels the running lookups and the next one.
func (n *name) stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cancel != nil {
		n.cancel()
	}
	if n.cancelSearch != nil {
		n.cancelSearch()
	}
	if n.timer != nil {
		n.timer.Stop()
	}
	n.cancelGrace()
}

// tick refreshes a name that is in use, and releases what has not been used for a long time.
func (n *name) tick() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pending != nil || n.expired {
		return
	}
	for key, s := range n.sets {
		if time.Since(s.used) >= retainFor {
			s.update(answer{})
			delete(n.sets, key)
		}
	}
	switch unused := time.Since(n.used); {
	case unused < refreshFor:
		n.startLookup()
	case unused < retainFor:
		n.current = false
		n.schedule(retainFor - unused)
	default:
		n.expired = true
		n.table.names.Delete(n.host)
	}
}

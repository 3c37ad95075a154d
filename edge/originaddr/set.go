package originaddr

import (
	"context"
	"hash/fnv"
	"iter"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// staleWait is how long a request waits for a lookup before it uses an old answer.
	staleWait = time.Second
	// avoidFor is how long an address that has failed is used only as a last resort.
	avoidFor = 10 * time.Second
	// maxFailures is the number of consecutive requests without a response that make an address fail.
	// One is not enough, because a client can provoke it.
	maxFailures = 5
)

// Set holds the addresses of one origin. It is safe for concurrent use.
type Set struct {
	name *name
	port uint16

	// name.mu guards the rest.
	addresses []*Address // replaced, never modified
	used      time.Time
	turn      int
}

// Address is one server of an origin. It is safe for concurrent use.
type Address struct {
	netip.AddrPort
	// Listed ends when the name no longer has this address, or has been gone for goneGrace.
	Listed context.Context

	remove     context.CancelFunc
	avoidUntil atomic.Pointer[time.Time]
	failures   atomic.Int32
	unhealthy  atomic.Bool
	// suspect means that a connection has failed since the last answer. name.mu guards it.
	suspect bool
}

// Avoid reports that a connection to a has failed.
func (a *Address) Avoid() { a.avoidUntil.Store(new(time.Now().Add(avoidFor))) }

// Failed reports a request that got no response.
func (a *Address) Failed() {
	if a.failures.Add(1) >= maxFailures {
		a.Avoid()
	}
}

// Responded reports a request that got a response.
func (a *Address) Responded() {
	if a.failures.Load() != 0 {
		a.failures.Store(0)
	}
}

// SetUnhealthy sets the verdict of the origin's health check on a.
func (a *Address) SetUnhealthy(unhealthy bool) { a.unhealthy.Store(unhealthy) }

// update makes the set follow an answer. Addresses that stay keep their failures and health.
func (s *Set) update(to answer) {
	gone := map[netip.Addr]*Address{}
	for _, a := range s.addresses {
		gone[a.Addr()] = a
	}
	s.addresses = make([]*Address, len(to.addrs))
	for i, addr := range to.addrs {
		a := gone[addr]
		delete(gone, addr)
		if a == nil {
			a = &Address{AddrPort: netip.AddrPortFrom(addr, s.port)}
			a.Listed, a.remove = context.WithCancel(context.Background())
		}
		a.suspect = false
		s.addresses[i] = a
	}
	for _, a := range gone {
		a.remove()
	}
}

// Await waits for the lookup of a name that is new, has no address or has not been used for a while.
// It returns an error unless the set then has an address.
func (s *Set) Await(ctx context.Context) error {
	n := s.name
	var useOld <-chan time.Time
	if len(s.Addresses()) > 0 {
		useOld = time.After(staleWait)
	}
	if done := n.refresh(); done != nil {
		select {
		case <-done:
		case <-useOld:
		case <-ctx.Done():
			cause := &net.DNSError{Err: ctx.Err().Error(), UnwrapErr: ctx.Err(), Name: n.host, IsTimeout: ctx.Err() == context.DeadlineExceeded}
			return &net.OpError{Op: "dial", Net: "tcp", Err: cause}
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(s.addresses) == 0 {
		return s.unresolved()
	}
	n.current = true // further requests need not wait for a resolver that hangs
	return nil
}

// unresolved returns the error for a set without addresses. name.mu must be held.
func (s *Set) unresolved() error {
	err := s.name.err
	if err == nil {
		err = &net.DNSError{Err: "no such host", Name: s.name.host, IsNotFound: true}
	}
	return &net.OpError{Op: "dial", Net: "tcp", Err: err}
}

// Addresses returns the current addresses. The caller must not modify them.
func (s *Set) Addresses() []*Address {
	s.name.mu.Lock()
	defer s.name.mu.Unlock()
	return s.addresses
}

// Pick returns the address for a request, or nil if all are in tried. The best addresses take turns,
// unless client is valid: a client then gets the same one on every node.
func (s *Set) Pick(client netip.Addr, tried []*Address) *Address {
	s.name.mu.Lock()
	defer s.name.mu.Unlock()
	var buf [16]*Address
	best := s.appendBest(buf[:0], tried)
	switch {
	case len(best) == 0:
		return nil
	case len(best) == 1:
		return best[0]
	case client.IsValid():
		return slices.MaxFunc(best, func(a, b *Address) int { return affinity(client, a) - affinity(client, b) })
	}
	s.turn++
	return best[s.turn%len(best)]
}

// Ranked yields the addresses that are not in tried, in the order in which Pick chooses them.
func (s *Set) Ranked(client netip.Addr, tried []*Address) iter.Seq[*Address] {
	return func(yield func(*Address) bool) {
		skip := slices.Clone(tried)
		for {
			a := s.Pick(client, skip)
			if a == nil || !yield(a) {
				return
			}
			skip = append(skip, a)
		}
	}
}

// The reasons to prefer another address, from the weakest to the strongest.
const (
	// otherFamily is usually a second way to the same server, and need not be reachable.
	otherFamily = 1 << iota
	failedRecently
	failsChecks
)

// appendBest appends the addresses with the lowest penalty, except those in tried.
func (s *Set) appendBest(best, tried []*Address) []*Address {
	lowest := 0
	for _, a := range s.addresses {
		if slices.Contains(tried, a) {
			continue
		}
		switch penalty := s.penalty(a); {
		case len(best) == 0 || penalty < lowest:
			best, lowest = append(best[:0], a), penalty
		case penalty == lowest:
			best = append(best, a)
		}
	}
	return best
}

func (s *Set) penalty(a *Address) (penalty int) {
	if a.Addr().Is4() != s.addresses[0].Addr().Is4() {
		penalty |= otherFamily
	}
	if until := a.avoidUntil.Load(); until != nil && time.Now().Before(*until) {
		penalty |= failedRecently
	}
	if a.suspect && s.name.err != nil {
		penalty |= failedRecently
	}
	if a.unhealthy.Load() {
		penalty |= failsChecks
	}
	return penalty
}

// affinity is the score of rendezvous hashing, so an address that leaves moves only its own clients.
func affinity(client netip.Addr, a *Address) int {
	from, to := client.As16(), a.Addr().As16()
	h := fnv.New64a()
	h.Write(from[:])
	h.Write(to[:])
	sum := h.Sum64()
	// FNV leaves the last bytes out of the high bits, and addresses differ in those.
	return int((sum ^ sum>>29) * 0xbf58476d1ce4e5b9 >> 33)
}

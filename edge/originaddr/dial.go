package originaddr

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// attemptDelay is how long an attempt to connect runs alone before the next begins (RFC 8305 §5).
const attemptDelay = 300 * time.Millisecond

// A ConnectFunc connects to an IP address and port. It must apply the origin guard.
type ConnectFunc func(ctx context.Context, address string) (net.Conn, error)

// Dial connects to first, which may be nil, if [Set.CheckNewConn] allows that. If that fails or is slow,
// it also tries the set's other addresses except those in skip, and then those of a new lookup. client is
// as in Pick. It returns the address that accepted the connection.
func (s *Set) Dial(ctx context.Context, first *Address, client netip.Addr, skip []*Address, connect ConnectFunc) (net.Conn, *Address, error) {
	ctx, cancel := context.WithCancel(ctx)
	r := &race{set: s, client: client, connect: connect, tried: slices.Clone(skip), results: make(chan attempt), over: make(chan struct{})}
	defer close(r.over)
	defer cancel()
	s.name.confirm(ctx)
	if first != nil && s.CheckNewConn(first) == nil {
		r.start(ctx, first)
	}
	delay := time.NewTimer(attemptDelay)
	defer delay.Stop()
	for len(r.running) > 0 || r.startLastResort(ctx) {
		select {
		case result := <-r.results:
			if result.err == nil {
				r.avoidOvertaken(result.address)
				return result.conn, result.address, nil
			}
			r.fail(ctx, result)
		case <-delay.C:
			for _, a := range r.running {
				s.suspect(a)
			}
		}
		if !r.startNext(ctx) && len(r.running) > 0 {
			s.name.refresh() // the origin may have moved, and its old address may drop packets
		}
		delay.Reset(attemptDelay)
	}
	return nil, nil, r.failure()
}

// race holds the attempts of one Dial.
type race struct {
	set     *Set
	client  netip.Addr
	connect ConnectFunc
	results chan attempt
	over    chan struct{} // closed when Dial returns

	tried    []*Address
	running  []*Address // oldest first
	errs     []error
	barred   error // why the last address was skipped without an attempt
	lookedUp bool
}

type attempt struct {
	address *Address
	conn    net.Conn
	err     error
}

func (r *race) start(ctx context.Context, a *Address) {
	r.tried, r.running = append(r.tried, a), append(r.running, a)
	go func() {
		conn, err := r.connectIfTrusted(ctx, a)
		select {
		case r.results <- attempt{a, conn, err}:
		case <-r.over:
			if err == nil {
				conn.Close()
			}
		}
	}()
}

// connectIfTrusted checks a again after a slow attempt. The address of a removed container
// drops packets until another container gets it, and that one then accepts the waiting connection.
func (r *race) connectIfTrusted(ctx context.Context, a *Address) (net.Conn, error) {
	began := time.Now()
	conn, err := r.connect(ctx, a.String())
	if err != nil || time.Since(began) < attemptDelay {
		return conn, err
	}
	r.set.suspect(a)
	r.set.name.confirm(ctx)
	if err := r.set.CheckNewConn(a); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// startNext starts an attempt with the best address that is left, and reports whether there was one.
func (r *race) startNext(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	for next := range r.set.Ranked(r.client, r.skipped()) {
		r.barred = r.set.CheckNewConn(next)
		if r.barred == nil {
			r.start(ctx, next)
			return true
		}
	}
	return false
}

// skipped returns the addresses that the next attempt must not use. While one hangs, its whole family
// may be unreachable, so the other family goes next.
func (r *race) skipped() []*Address {
	if len(r.running) == 0 {
		return r.tried
	}
	left := slices.DeleteFunc(slices.Clone(r.set.Addresses()), func(a *Address) bool { return slices.Contains(r.tried, a) })
	is4 := r.running[len(r.running)-1].Addr().Is4()
	sameFamily := slices.DeleteFunc(slices.Clone(left), func(a *Address) bool { return a.Addr().Is4() != is4 })
	if len(sameFamily) == len(left) {
		return r.tried
	}
	return append(sameFamily, r.tried...)
}

// startLastResort looks the name up once more after every known address has failed.
func (r *race) startLastResort(ctx context.Context) bool {
	if r.startNext(ctx) {
		return true
	}
	if r.lookedUp || ctx.Err() != nil {
		return false
	}
	r.lookedUp = true
	if done := r.set.name.refresh(); done != nil {
		select {
		case <-done:
		case <-time.After(attemptDelay):
		case <-ctx.Done():
		}
	}
	return r.startNext(ctx)
}

func (r *race) fail(ctx context.Context, result attempt) {
	r.running = slices.DeleteFunc(r.running, func(a *Address) bool { return a == result.address })
	r.errs = append(r.errs, result.err)
	if ctx.Err() != context.Canceled { // a client that leaves says nothing about the address
		result.address.Avoid()
		r.set.suspect(result.address)
	}
}

// avoidOvertaken marks the addresses whose attempts began before the winner's, and still hang.
func (r *race) avoidOvertaken(winner *Address) {
	for _, a := range r.running[:slices.Index(r.running, winner)] {
		a.Avoid()
	}
}

// failure describes the first two attempts. Further ones would make the message too long.
func (r *race) failure() error {
	n := r.set.name
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case len(r.errs) == 0 && r.barred != nil:
		return r.barred
	case len(r.errs) == 0:
		return r.set.unresolved()
	case len(r.errs) > 1:
		return fmt.Errorf("%w; %w", r.errs[0], r.errs[1])
	case n.host == localhost && n.answer.refused.IsValid():
		return fmt.Errorf("%w (%s was not tried, because it is not an allowed origin)", r.errs[0], n.answer.refused)
	}
	return r.errs[0]
}

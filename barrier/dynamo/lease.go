package dynamo

import (
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// sighting records when this process first saw a lease renewal, identified by its nonce.
type sighting struct {
	nonce string
	since time.Duration // monotonic time at the end of the first read
}

// storedLease is the lease item. After a release it has no holder, but remains to preserve the
// token.
type storedLease struct {
	barrier.Lease
	nonce string
}

func (s *Store) lease(ctx context.Context) (storedLease, error) {
	it, err := s.get(ctx, s.key(sortLease))
	if err != nil || len(it) == 0 {
		return storedLease{}, err
	}
	f := fields{item: it}
	l := storedLease{nonce: f.text(attrNonce), Lease: barrier.Lease{
		Holder: f.text(attrHolder),
		Token:  barrier.Token(f.number(attrToken)),
		TTL:    time.Duration(f.number(attrTTL)) * time.Millisecond,
	}}
	if f.err != nil {
		return storedLease{}, fmt.Errorf("lease: %w", f.err)
	}
	return l, nil
}

func (s *Store) putLease(ctx context.Context, was storedLease, l barrier.Lease, nonce string) error {
	it := s.key(sortLease)
	it[attrHolder], it[attrToken], it[attrNonce] = text(l.Holder), number(uint64(l.Token)), text(nonce)
	it[attrTTL] = number(uint64((l.TTL + time.Millisecond - 1) / time.Millisecond)) // round up
	limited, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	return s.write(limited, put(it, unchanged(was.nonce)))
}

// Acquire takes the lease, or renews it for its current holder. It does not rely on wall clocks. A
// lease counts as expired once calls to this Store have seen the same renewal for a full TTL on the
// monotonic clock.
//
// Failover therefore takes one TTL from when a waiting coordinator first sees the last renewal. If
// that first read is late, failover can take up to two TTLs.
func (s *Store) Acquire(ctx context.Context, holder string, ttl time.Duration) (barrier.Lease, error) {
	if err := barrier.CheckLease(holder, ttl); err != nil {
		return barrier.Lease{}, err
	}
	var taken barrier.Lease
	err := s.repeat(ctx, "acquire lease", func(ctx context.Context, nonce string) error {
		looked := s.o.Uptime()
		l, err := s.lease(ctx)
		if err != nil {
			return err
		}
		taken = l.Lease
		if l.nonce == nonce {
			return nil
		}
		next := barrier.Lease{Holder: holder, Token: l.Token, TTL: ttl}
		if l.Holder != holder {
			if l.Holder != "" && !s.expired(l, looked) {
				return &barrier.HeldError{Holder: l.Holder}
			}
			next.Token++
		}
		taken = next
		return s.putLease(ctx, l, next, nonce)
	})
	if err != nil {
		return barrier.Lease{}, err
	}
	return taken, nil
}

// expired records that l was current at time looked, and reports whether it has been unchanged for
// its full TTL.
func (s *Store) expired(l storedLease, looked time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen.nonce != l.nonce {
		// Count from the end of the read, because the lease may have been renewed during it.
		s.seen = sighting{nonce: l.nonce, since: s.o.Uptime()}
		return false
	}
	return looked-s.seen.since >= l.TTL
}

// Renew extends the lease by restarting the TTL that other coordinators measure.
func (s *Store) Renew(ctx context.Context, l barrier.Lease) error {
	if err := barrier.CheckLease(l.Holder, l.TTL); err != nil {
		return err
	}
	return s.changeLease(ctx, "renew lease", l, l)
}

// Release frees the lease for the next Acquire.
func (s *Store) Release(ctx context.Context, l barrier.Lease) error {
	return s.changeLease(ctx, "release lease", l, barrier.Lease{Token: l.Token})
}

func (s *Store) changeLease(ctx context.Context, what string, l, next barrier.Lease) error {
	return s.repeat(ctx, what, func(ctx context.Context, nonce string) error {
		have, err := s.lease(ctx)
		switch {
		case err != nil:
			return err
		case have.nonce == nonce:
			return nil
		case have.Token != l.Token || have.Holder != l.Holder || have.Holder == "":
			return fmt.Errorf("%w: current token is %d, held by %q", barrier.ErrLost, have.Token, have.Holder)
		}
		return s.putLease(ctx, have, next, nonce)
	})
}

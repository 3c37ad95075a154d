package alias

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// maxAddresses limits the addresses of each IP family, so that they fit in a UDP answer.
	maxAddresses = 16
	// A target is resolved again when its TTL ends, but within these limits.
	minRefresh = 2 * time.Second
	maxRefresh = time.Hour
	// maxRetry limits the delay after a failure, which doubles from minRefresh.
	maxRetry = 30 * time.Second
	// staleTTL is the TTL in seconds of an answer that could not be refreshed (RFC 8767 §4).
	staleTTL = 30
	// maxStale is how long such an answer is served, because its addresses may pass to someone else
	// (RFC 8767 §5).
	maxStale = 72 * time.Hour
)

// addressTypes are the types of target.answers.
var addressTypes = [2]uint16{dns.TypeA, dns.TypeAAAA}

// target is an external name.
type target struct {
	name    string                    // in presentation format
	answers [2]atomic.Pointer[answer] // nil until the first good one

	// Resolver.mu guards the rest.
	live     bool      // the live view uses it
	zone     zone.ID   // one that uses it
	lastUsed time.Time // by any view
	busy     bool      // a lookup is in flight
	due      time.Time
	retry    time.Duration // zero unless the last lookup failed
	failure  Failure       // of that lookup
}

func (t *target) answered() bool { return t.answers[0].Load() != nil || t.answers[1].Load() != nil }

// answer is the last good answer of one type. It is immutable.
type answer struct {
	addresses []netip.Addr
	set       rrset.Set
	expires   time.Time
	staleAt   time.Time // when later lookups began to fail, if they have
}

// newAnswer drops the addresses that tenants may not use, which an internal resolver could
// otherwise reveal to them. The answer may be empty.
func newAnswer(addresses []netip.Addr, rrtype uint16, allowed []netip.Prefix) *answer {
	a := new(answer)
	for _, addr := range addresses {
		if !addr.Is4In6() && addr.Is4() == (rrtype == dns.TypeA) && originguard.Check(addr, allowed) == nil {
			a.addresses = append(a.addresses, addr)
		}
	}
	slices.SortFunc(a.addresses, netip.Addr.Compare)
	a.addresses = slices.Compact(a.addresses)
	a.addresses = slices.Clone(a.addresses[:min(len(a.addresses), maxAddresses)])
	packed := rrset.PackAddresses(a.addresses)
	a.set, _ = packed.Set(rrtype)
	return a
}

// hasAddress reports whether a target's answers can be served. An empty answer counts only beside
// addresses of the other type, because some providers give one in place of NXDOMAIN (RFC 9824).
func hasAddress(answers [2]*answer) bool {
	return slices.ContainsFunc(answers[:], func(a *answer) bool { return a != nil && len(a.addresses) > 0 })
}

// ttl returns the seconds for which clients may cache a.
func (a *answer) ttl() uint32 {
	switch left := time.Until(a.expires); {
	case left > 0:
		return uint32((left + time.Second - 1) / time.Second)
	case !a.staleAt.IsZero():
		return staleTTL
	}
	return 1 // until the refresh, which is imminent
}

var (
	errNoAddress = errors.New("the name has no A or AAAA record")
	errNotPublic = errors.New("the name has no public address; an operator can allow its range with GUARDYN_ALLOWED_ORIGINS")
)

// cause describes the error of a lookup without the addresses that tenants may not learn.
func cause(err error) string {
	for _, known := range []error{errNoSuchName, errNoAddress, errNotPublic} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	return "the node's resolver failed or did not respond"
}

// lookUp queries both types. An answer is nil if its query failed, and empty if the resolver replied
// without a usable address. That includes NXDOMAIN for one type (RFC 4074 §4.2) and the addresses
// that DNS64 synthesises (RFC 6147).
func (r *Resolver) lookUp(ctx context.Context, name string) (answers [2]*answer, err error) {
	var failed, unusable [2]error
	var queries sync.WaitGroup
	for i, rrtype := range addressTypes {
		queries.Go(func() {
			got, err := r.query(ctx, name, rrtype)
			if errors.Is(err, errNoSuchName) {
				got, unusable[i] = response{ttl: defaultNegativeTTL}, err
			} else if err != nil {
				failed[i] = fmt.Errorf("%s query: %w", dns.Type(rrtype), err)
				return
			}
			answers[i] = newAnswer(got.addresses, rrtype, r.config.Allowed)
			answers[i].expires = time.Now().Add(min(time.Duration(got.ttl)*time.Second, maxRefresh))
			if len(answers[i].addresses) == 0 && len(got.addresses) > 0 {
				unusable[i] = fmt.Errorf("%s: %w", got.addresses[0], errNotPublic)
			}
		})
	}
	queries.Wait()
	if !hasAddress(answers) {
		return [2]*answer{}, cmp.Or(failed[0], failed[1], unusable[0], unusable[1], errNoAddress)
	}
	return answers, cmp.Or(failed[0], failed[1])
}

// update stores the result of a lookup and schedules the next. It reports whether the stored form
// has changed.
func (t *target) update(answers [2]*answer, err error) (changed bool) {
	wait := maxRefresh
	if err != nil {
		if t.retry == 0 {
			t.failure.Since = time.Now()
		}
		t.failure.Cause, t.failure.Detail = cause(err), err.Error()
		t.retry = min(max(2*t.retry, minRefresh), maxRetry)
		wait = t.retry
	} else {
		t.retry = 0
	}
	for i, a := range answers {
		switch old := t.answers[i].Load(); {
		case a != nil:
			changed = changed || old == nil || !old.staleAt.IsZero() || !slices.Equal(old.addresses, a.addresses)
			wait = min(wait, time.Until(a.expires))
			t.answers[i].Store(a)
		case old == nil:
		case old.staleAt.IsZero():
			stale := *old
			stale.staleAt, changed = time.Now(), true
			t.answers[i].Store(&stale)
		case time.Since(old.staleAt) >= maxStale:
			changed = true
			t.answers[i].Store(nil)
		}
	}
	t.due = time.Now().Add(max(wait, minRefresh))
	return changed
}

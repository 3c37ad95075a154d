package ratelimit

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// DefaultEntries is the default Limiter capacity. It needs 12 MiB, committed as entries are used.
const DefaultEntries = 1 << 19

const (
	ways   = 8    // entries per set
	shards = 1024 // locks
)

// entry holds the state of one key.
type entry struct {
	hash  uint64 // 0 if unused
	count int64  // theoretical arrival time in nanoseconds
	// period is the rule's period in seconds. owner is a hash of the zone's owner.
	period, owner uint32
}

type set [ways]entry

// Limiter tracks request rates by rule and key, across configuration changes. It is safe for
// concurrent use.
type Limiter struct {
	seed   maphash.Seed
	base   time.Time
	n      uint64 // number of sets
	owners *fair.Owners

	made  sync.Once
	sets  []set
	locks [shards]sync.Mutex
}

// New returns a Limiter with the given capacity, rounded down to a multiple of 8 and at least 8.
// Zero or less selects DefaultEntries. The table is allocated on first use. Times passed to Take
// must not precede now.
func New(entries int, now time.Time) *Limiter {
	if entries <= 0 {
		entries = DefaultEntries
	}
	return &Limiter{seed: maphash.MakeSeed(), base: now, n: uint64(max(entries/ways, 1))}
}

// ShareBetween makes the zones of one workspace share their part of the capacity. Call it before the
// Limiter is used.
func (l *Limiter) ShareBetween(owners *fair.Owners) { l.owners = owners }

// Take admits a request for key and returns 0, or rejects it and returns the time to wait. Rejected
// requests are not counted.
func (l *Limiter) Take(r *Rule, key string, now time.Time) time.Duration {
	var h maphash.Hash
	h.SetSeed(l.seed)
	h.Write(r.id[:])
	h.WriteString(key)
	return l.take(r, h.Sum64(), now)
}

// TakeAddr is like Take with an IP address as the key. IPv6 addresses are grouped by /64, the usual
// allocation for one client.
func (l *Limiter) TakeAddr(r *Rule, a netip.Addr, now time.Time) time.Duration {
	a = a.Unmap()
	key := a.As16()
	if a.Is6() {
		clear(key[8:])
	}
	var h maphash.Hash
	h.SetSeed(l.seed)
	h.Write(r.id[:])
	h.Write(key[:])
	return l.take(r, h.Sum64(), now)
}

func (l *Limiter) take(r *Rule, hash uint64, now time.Time) time.Duration {
	if r.interval == 0 {
		return 0
	}
	l.made.Do(func() { l.sets = make([]set, l.n) })
	if hash == 0 {
		hash = 1
	}
	at := now.Sub(l.base).Nanoseconds()
	i := hash % l.n
	lock := &l.locks[i%shards]
	lock.Lock()
	defer lock.Unlock()
	s := &l.sets[i]
	e := s.find(hash)
	if e == nil {
		e = s.room(at)
		*e = entry{hash: hash, period: uint32(max(r.period/int64(time.Second), 1)), owner: l.ownerOf(r)}
	}
	next, wait := r.admit(e.count, at)
	e.count = next
	return wait
}

func (l *Limiter) ownerOf(r *Rule) uint32 {
	return uint32(maphash.Comparable(l.seed, l.owners.Of(zone.ID(r.zone))))
}

func (s *set) find(hash uint64) *entry {
	for i := range s {
		if s[i].hash == hash {
			return &s[i]
		}
	}
	return nil
}

// room returns the entry for a new key. It prefers a free or expired entry, then the least used
// entry of the owner that has the most.
func (s *set) room(now int64) *entry {
	var held [ways]int
	most := 0
	for i := range s {
		if s[i].count <= now {
			return &s[i]
		}
		for j := range s {
			if s[j].owner == s[i].owner {
				held[i]++
			}
		}
		most = max(most, held[i])
	}
	var out *entry
	var least float64
	for i := range s {
		if held[i] < most {
			continue
		}
		// Usage is how far the arrival time is ahead, relative to the period.
		if used := float64(s[i].count-now) / float64(s[i].period); out == nil || used < least {
			out, least = &s[i], used
		}
	}
	return out
}

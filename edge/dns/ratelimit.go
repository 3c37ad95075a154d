package dns

import (
	"encoding/binary"
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"
)

const (
	// rateTableSize is the number of (prefix, name) pairs tracked. The table uses 512 KiB.
	rateTableSize = 1 << 16
	// rateWays is the number of table slots that can hold a given pair.
	rateWays = 4
	// rateTicks is the number of limiter clock ticks per second.
	rateTicks = 100_000
	// rateBurst is the burst allowance in ticks.
	rateBurst = rateTicks
)

// rateLimiter implements response rate limiting per client prefix (/24 or /64) and name. It allows
// bursts of one second's worth of answers. When a pair's slots are all in use, the least active
// entry is evicted. It is lock-free and safe for concurrent use.
//
// It uses the generic cell rate algorithm. Each entry holds the top 32 bits of the pair's hash,
// followed by the theoretical arrival time in ticks modulo 2^32.
type rateLimiter struct {
	seed    maphash.Seed
	start   time.Time
	cost    uint32 // ticks per answer
	entries []atomic.Uint64
}

// newRateLimiter returns a limiter that allows perSecond answers per second, from 1 to rateTicks.
func newRateLimiter(perSecond int, start time.Time) *rateLimiter {
	return &rateLimiter{
		seed: maphash.MakeSeed(), start: start,
		cost:    uint32(rateTicks / min(perSecond, rateTicks)),
		entries: make([]atomic.Uint64, rateTableSize),
	}
}

// rateName identifies an answer for rate limiting.
type rateName struct {
	apex string
	node int
	// class is the rcode for answers that belong to no zone.
	class int
}

// allow counts one answer and reports whether it may be sent.
func (l *rateLimiter) allow(client netip.Addr, name rateName, now time.Time) bool {
	hash := l.hash(client, name)
	tag := hash >> 32
	tick := uint32(now.Sub(l.start) / (time.Second / rateTicks))
	base := uint32(hash) % (rateTableSize / rateWays) * rateWays
	for {
		place, old := l.place(base, tag, tick)
		at := tick
		if old>>32 == tag {
			at = due(uint32(old), tick)
			if at-tick >= rateBurst {
				return false
			}
		}
		if place.CompareAndSwap(old, tag<<32|uint64(at+l.cost)) {
			return true
		}
	}
}

// place returns the slot holding tag, or the slot to evict for it.
func (l *rateLimiter) place(base uint32, tag uint64, tick uint32) (place *atomic.Uint64, value uint64) {
	var quiet *atomic.Uint64
	var quietValue uint64
	least := uint32(1<<32 - 1)
	for i := base; i < base+rateWays; i++ {
		e := &l.entries[i]
		v := e.Load()
		if v>>32 == tag {
			return e, v
		}
		if ahead := due(uint32(v), tick) - tick; ahead < least {
			least, quiet, quietValue = ahead, e, v
		}
	}
	return quiet, quietValue
}

// due returns the later of at and tick. A time too far ahead to be valid is in the past, since the
// clock wraps around.
func due(at, tick uint32) uint32 {
	if at-tick > 2*rateBurst {
		return tick
	}
	return at
}

func (l *rateLimiter) hash(client netip.Addr, name rateName) uint64 {
	var b [8 + 8 + 8]byte
	if client.Is4() {
		a := client.As4()
		copy(b[:], a[:3])
		b[7] = 4
	} else {
		a := client.As16()
		copy(b[:], a[:8])
	}
	binary.LittleEndian.PutUint64(b[8:], uint64(name.node))
	binary.LittleEndian.PutUint64(b[16:], uint64(name.class))
	return maphash.Bytes(l.seed, b[:]) ^ maphash.String(l.seed, name.apex)*0x9e3779b97f4a7c15
}

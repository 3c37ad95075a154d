// Package ratelimit implements keyed rate limiting in fixed memory, using the generic cell rate
// algorithm (GCRA).
//
// # Algorithm
//
// Each key stores a theoretical arrival time, at which its full allowance is restored. An admitted
// request advances it by period/limit, rounded down to a nanosecond. A request is rejected, and not
// counted, if that time is more than period - period/limit ahead. A key that stays within its limit
// in every period is never rejected. Exactly limit requests can be admitted at once, and at most
// limit + limit*t/period in any interval t.
//
// # Memory and eviction
//
// A [Limiter] has a fixed number of 24-byte entries. It stores only a 64-bit, secretly seeded hash
// of each key. Keys map to sets of 8 entries. When a set is full of active entries, the zone with
// the most entries loses its least used one.
//
// A limited client therefore cannot reset its count by flooding the table, because the new keys
// evict each other. It would have to bring other keys in its set equally close to their limits, and
// it cannot tell which keys those are. A flood in one zone leaves another zone its three most used
// entries in each set.
package ratelimit

package web

import (
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/edge/pool"
)

// meters is one shard of the per-request metrics. Each pooled exchange keeps its shard and tends to
// stay on one processor, which reduces cache line contention.
type meters struct {
	requests  [6]pool.Histogram // by status class; index 0 means no status
	firstByte pool.Histogram
	_         [64]byte // padding to prevent false sharing
}

// meterShares holds a server's metric shards, about 20 KiB in total.
type meterShares struct {
	shares [16]meters
	turn   atomic.Uint32
}

// next returns the next shard in round-robin order.
func (m *meterShares) next() *meters {
	return &m.shares[m.turn.Add(1)%uint32(len(m.shares))]
}

// values returns the sum of all shards.
func (m *meterShares) values() (requests [6]pool.HistogramValues, firstByte pool.HistogramValues) {
	var of [16]*pool.Histogram
	for class := range requests {
		for i := range m.shares {
			of[i] = &m.shares[i].requests[class]
		}
		requests[class] = pool.Values(of[:]...)
	}
	for i := range m.shares {
		of[i] = &m.shares[i].firstByte
	}
	return requests, pool.Values(of[:]...)
}

// ZoneCounts counts one zone's requests. The zero value is ready to use.
type ZoneCounts struct {
	requests [6]atomic.Uint64
	seconds  pool.Histogram
}

func (z *ZoneCounts) count(class int, took time.Duration) {
	z.requests[class].Add(1)
	z.seconds.Observe(took)
}

// Requests returns request counts by status class. Index 0 counts clients that disconnected before
// the response.
func (z *ZoneCounts) Requests() (n [6]uint64) {
	for class := range n {
		n[class] = z.requests[class].Load()
	}
	return n
}

// Seconds returns the histogram of request durations.
func (z *ZoneCounts) Seconds() pool.HistogramValues { return z.seconds.Values() }

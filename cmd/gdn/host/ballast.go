package host

import (
	"math"
	"runtime/debug"
	"sync"
)

// ballastSize is the least that a node or bridge allocates between garbage collections.
const ballastSize = 32 << 20

// ReserveBallast makes the heap look larger than it is. A busy process with a small heap would
// otherwise collect several times per second, which dominates its tail latency. The ballast is never
// touched, so it takes no physical memory. It is omitted if the operator tunes the collector.
var ReserveBallast = sync.OnceValue(func() []byte {
	LimitHeap()
	if collectorTuned() {
		return nil
	}
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64-ballastSize {
		debug.SetMemoryLimit(limit + ballastSize) // the runtime counts the ballast as used
	}
	return make([]byte, ballastSize)
})

package host

import (
	"os"
	"runtime/debug"
	"sync"
)

const (
	// bulkSize is the size above which a sync trades CPU time for memory.
	bulkSize = 2 << 20
	// A sync barely raises the peak of a heap that is already bulkHeapRatio times its size.
	bulkHeapRatio = 64
	bulkGCPercent = 25
)

// bulkGC is global because the collector's setting applies to the whole process.
var bulkGC struct {
	sync.Mutex
	requests, previous int
}

// CollectEagerly makes the garbage collector run more often during a large sync, which would
// otherwise peak at twice its live data. It does nothing if the operator tunes the collector.
func CollectEagerly(size int) (restore func()) {
	if size <= bulkSize || collectorTuned() || sampleHeap().live > bulkHeapRatio*uint64(size) {
		return func() {}
	}
	bulkGC.Lock()
	defer bulkGC.Unlock()
	if bulkGC.requests++; bulkGC.requests == 1 {
		bulkGC.previous = debug.SetGCPercent(bulkGCPercent)
	}
	return func() {
		bulkGC.Lock()
		defer bulkGC.Unlock()
		if bulkGC.requests--; bulkGC.requests == 0 {
			debug.SetGCPercent(bulkGC.previous)
		}
	}
}

func collectorTuned() bool { return os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" }

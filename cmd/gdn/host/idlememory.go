package host

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// idleMemoryInterval is the time between heap checks.
	idleMemoryInterval = 30 * time.Second
	// idleMemorySlack is the number of bytes allowed above twice the live heap, which is the normal
	// size with GOGC=100.
	idleMemorySlack = 64 << 20
)

// idleMemory returns memory to the OS after a burst of work. The runtime would need two garbage
// collections to do so, and an idle process collects only every two minutes.
type idleMemory struct {
	sample func() heapSample
	give   func()
}

// heapSample is a snapshot of heap statistics.
type heapSample struct {
	cycles uint64 // completed GC cycles
	live   uint64 // live bytes after the last cycle
	held   uint64 // heap bytes not yet returned to the OS
}

// ReturnIdleMemory returns unused memory to the OS whenever the process is idle, until ctx is done.
func ReturnIdleMemory(ctx context.Context) {
	(&idleMemory{sample: sampleHeap, give: debug.FreeOSMemory}).run(ctx)
}

// run checks the heap periodically until ctx is done.
func (m *idleMemory) run(ctx context.Context) {
	t := time.NewTicker(idleMemoryInterval)
	defer t.Stop()
	for before := m.sample(); ; {
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
		now := m.sample()
		if now.idleSince(before) && now.held > 2*now.live+idleMemorySlack {
			m.give()
			now = m.sample()
		}
		before = now
	}
}

// idleSince reports whether the process has allocated little since before. One GC cycle is allowed,
// because the runtime forces one every two minutes.
func (s heapSample) idleSince(before heapSample) bool { return s.cycles-before.cycles <= 1 }

func sampleHeap() heapSample {
	s := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	v := func(i int) uint64 { return s[i].Value.Uint64() }
	return heapSample{cycles: v(0), live: v(1), held: v(2) + v(3) + v(4)}
}

package function

import (
	"sync/atomic"
	"time"
)

// counters holds an engine's cumulative counts.
type counters struct {
	compiled, loaded, shared atomic.Uint64
	compileTime              atomic.Int64
	calls                    Counts
}

// Counts accumulates call statistics for one function or a whole engine.
type Counts struct {
	results [kinds]atomic.Uint64
	nanos   atomic.Int64
	memory  atomic.Int64
}

func (c *Counts) add(k Kind, took time.Duration, memory int64) {
	c.results[k].Add(1)
	c.nanos.Add(int64(took))
	for {
		most := c.memory.Load()
		if memory <= most || c.memory.CompareAndSwap(most, memory) {
			return
		}
	}
}

// Snapshot is a point-in-time copy of Counts.
type Snapshot struct {
	// Results counts calls by Kind.
	Results [kinds]uint64
	// Time is the total call duration, including waiting. Memory is the peak size of any one call
	// in bytes.
	Time   time.Duration
	Memory int64
}

func (c *Counts) snapshot() Snapshot {
	s := Snapshot{Time: time.Duration(c.nanos.Load()), Memory: c.memory.Load()}
	for i := range s.Results {
		s.Results[i] = c.results[i].Load()
	}
	return s
}

// Counts returns the function's statistics since it was added to its zone.
func (f *Function) Counts() Snapshot { return f.state.counts.snapshot() }

// Running returns the number of calls to f in progress.
func (f *Function) Running() int {
	a := &f.engine.admission
	a.mu.Lock()
	defer a.mu.Unlock()
	return f.state.place.running
}

// Metrics holds an engine's cumulative counters and current load.
type Metrics struct {
	Calls Snapshot
	// Compiled, Loaded and Shared count modules that were compiled, loaded from disk and reused
	// from memory.
	Compiled, Loaded, Shared uint64
	// CompileTime is the total time spent compiling and loading modules.
	CompileTime time.Duration
	// Running and Waiting count current calls. Memory is the number of bytes they hold.
	Running, Waiting int
	Memory           int64
}

// Metrics returns the engine's counts.
func (e *Engine) Metrics() Metrics {
	m := Metrics{
		Calls: e.counts.calls.snapshot(), Compiled: e.counts.compiled.Load(), Loaded: e.counts.loaded.Load(), Shared: e.counts.shared.Load(),
		CompileTime: time.Duration(e.counts.compileTime.Load()), Memory: e.memories.used.Used(),
	}
	m.Running, m.Waiting = e.admission.counts()
	return m
}

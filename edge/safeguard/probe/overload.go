package probe

import (
	"fmt"
	"runtime"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

const (
	loadInterval = 10 * time.Second
	loadHistory  = 6
	// A node is overloaded if two conditions hold for overloadTime: it uses overloadShare of its
	// processors, and each request takes overloadRatio times as much CPU time as before. More
	// traffic alone does not meet the second condition.
	overloadTime  = 4 * time.Second
	overloadShare = 0.8
	overloadRatio = 4
	// The change is the cause only if its rules and functions take one in overloadWork parts of that
	// time, even without the heaviest client.
	overloadWork = 4
)

// load is a reading of the process's cumulative CPU time and work.
type load struct {
	at     time.Time
	cpu    time.Duration
	served uint64
}

func (l load) costSince(earlier load) time.Duration {
	return (l.cpu - earlier.cpu) / time.Duration(max(l.served-earlier.served, 1))
}

func (m *Monitor) readLoad() load {
	l := load{at: m.c.Now()}
	if m.c.Load != nil {
		l.cpu, l.served = m.c.Load()
	}
	return l
}

func (m *Monitor) recordLoad() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.loads = append(m.loads[max(len(m.loads)-loadHistory, 0):], m.readLoad())
}

// overload detects that a change exhausts the node's CPU, which harms all zones.
type overload struct {
	cost   time.Duration // per request, before the change
	last   load
	normal time.Time // the last reading without overload
	baking bool
}

func (m *Monitor) newOverload() overload {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.loads) == 0 {
		return overload{}
	}
	return overload{cost: m.readLoad().costSince(m.loads[0])}
}

// findings takes a new reading. work is the time that the change has cost since the last one.
func (o *overload) findings(now load, work time.Duration) []evidence.HealthFinding {
	last := o.last
	o.last = now
	share := float64(now.cpu-last.cpu) / float64(max(now.at.Sub(last.at), 1)) / float64(runtime.GOMAXPROCS(0))
	cost := now.costSince(last)
	if last.at.IsZero() || o.cost == 0 || work*overloadWork < now.cpu-last.cpu || share < overloadShare || cost < overloadRatio*o.cost {
		o.normal = now.at
		return nil
	}
	f := evidence.HealthFinding{
		Verdict: verdict.Inconclusive, Signal: evidence.Overloaded,
		Message: fmt.Sprintf("CPU is exhausted at %s per request (before: %s)", cost.Round(time.Microsecond), o.cost.Round(time.Microsecond)),
	}
	if lasted := now.at.Sub(o.normal); lasted >= overloadTime && (!o.baking || lasted >= evidence.Persistence) {
		f.Verdict = verdict.Harmful
	}
	return []evidence.HealthFinding{f}
}

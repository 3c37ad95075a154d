package live

import (
	"sync"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Resolution classifies the outcome of a rollout for metrics.
type Resolution = barrier.Resolution

// Outcomes counts rollout outcomes. Each outcome is counted only by the process that decided it,
// and only after it commits. The zero value is ready to use.
type Outcomes struct {
	mu      sync.Mutex
	judged  barrier.RolloutID // last rollout that this process tried to end
	state   barrier.State
	counted map[Resolution]uint64
}

// Note records a pending outcome whose transaction may still fail.
func (d *Outcomes) Note(ro *barrier.Rollout) {
	if ro.Open() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.judged, d.state = ro.ID, ro.State
}

// ended counts a committed outcome if this process decided it.
func (d *Outcomes) ended(ro barrier.Rollout) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ro.ID != d.judged || ro.State != d.state {
		return
	}
	d.judged = ""
	if d.counted == nil {
		d.counted = make(map[Resolution]uint64)
	}
	d.counted[ro.Resolution()]++
}

// Counts returns the number of rollouts with each outcome.
func (d *Outcomes) Counts() map[Resolution]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make(map[Resolution]uint64, len(d.counted))
	for r, n := range d.counted {
		out[r] = n
	}
	return out
}

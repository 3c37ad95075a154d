package node

import (
	"math"
	"slices"
	"time"
)

const (
	// recentSlots is how many confirmed snapshots a node stores whatever their age and size, including
	// the current one. Those of dynamic updates do not count.
	recentSlots = 5
	// historyAge is how long after a change the node stores the snapshot before it.
	historyAge = 24 * time.Hour
	// maxHistorySlots and maxHistoryBytes limit the snapshots beyond recentSlots.
	maxHistorySlots = 1000
	maxHistoryBytes = 128 << 20
)

// A datedSlot is a confirmed snapshot's file, with the time since it was published.
type datedSlot struct {
	name string
	age  time.Duration
}

// sweep deletes the snapshots that the node no longer needs.
func (a *Agent) sweep() {
	names := a.files.confirmed()
	// A slot beyond the current one was never served, or was signed by a key that has been revoked.
	if i := slices.Index(names, a.state.Current); i > 0 {
		names = names[i:]
	}
	required := a.state.files()
	if a.hold != nil {
		required = append(required, a.hold.slots()...)
	}
	now, changes := a.cfg.Now(), 0
	var slots []datedSlot
	for _, name := range names {
		act, ok := a.files.activation(name, a.cfg.Keys)
		run, isUpdate := a.journal.RunOf(positionOf(act))
		if isUpdate && run.To != positionOf(act) {
			continue // of successive dynamic updates, only the last can precede a change
		}
		if changes < recentSlots {
			required = append(required, name)
		}
		if !isUpdate {
			changes++
		}
		if ok {
			slots = append(slots, datedSlot{name, now.Sub(act.IssuedAt)})
		}
	}
	history := selectHistory(slots, func(history []string) int64 { return a.files.bytesBeyond(required, history) })
	a.files.sweep(append(required, history...))
}

// selectHistory returns the slots to store beyond the recent ones. slots is ordered newest first, and
// size returns the disk space that a selection needs.
func selectHistory(slots []datedSlot, size func(names []string) int64) []string {
	// The newest slot that is over a day old stays, because it precedes the day's first change.
	if i := slices.IndexFunc(slots, func(s datedSlot) bool { return s.age > historyAge }); i >= 0 {
		slots = slots[:i+1]
	}
	slots = slices.Clone(slots)
	for len(slots) > recentSlots {
		var names []string
		for _, s := range slots[recentSlots:] {
			names = append(names, s.name)
		}
		if len(names) <= maxHistorySlots && size(names) <= maxHistoryBytes {
			return names
		}
		i := leastMissed(slots)
		slots = slices.Delete(slots, i, i+1)
	}
	return nil
}

// leastMissed returns the index of the slot whose deletion leaves the shortest gap relative to its
// age. For example, a gap of 5 minutes that is 10 hours old matters less than one of a minute that is
// an hour old. A burst of changes thus loses its own versions first. The oldest slot goes last.
func leastMissed(slots []datedSlot) int {
	chosen, least := len(slots)-1, math.Inf(1)
	for i := recentSlots; i < len(slots)-1; i++ {
		gap := slots[i+1].age - slots[i-1].age
		age := max(slots[i].age, time.Second) // the control plane's clock may be ahead
		if relative := float64(gap) / float64(age); relative <= least {
			chosen, least = i, relative
		}
	}
	return chosen
}

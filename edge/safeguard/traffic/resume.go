package traffic

import (
	"cmp"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/outcomes"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// Baseline holds the outcomes of a watched zone from before its change, as far as they may be stored.
// The live table cannot replace it after a restart, because that has counted the change's failures too.
type Baseline struct {
	Hosts map[string]evidence.TrafficCounts `json:"hosts,omitempty"`
	Rows  outcomes.Table                    `json:"rows,omitempty"`
}

// BaselinesOf returns the baseline of each zone of w, by name.
func BaselinesOf(w *Watch, live *edge.View) map[string]Baseline {
	all := map[string]Baseline{}
	for name, z := range w.named {
		b := Baseline{Hosts: map[string]evidence.TrafficCounts{}}
		for i, h := range sliceAt(z.history) {
			b.Hosts[h.name] = z.before[i]
		}
		now := z.versionIn(live)
		mayStoreRows := now != nil && !now.Config.Settings.NoReplay
		for _, row := range z.table {
			if stored, ok := row.Stored(); ok && mayStoreRows {
				b.Rows = append(b.Rows, &stored)
			}
		}
		all[name] = b
	}
	return all
}

// SwitchOf returns the generation that introduced a confirmed change, and when the node began to serve it.
func SwitchOf(w *Watch) (generation uint64, at time.Time) { return w.generation.Load(), w.switchedAt }

// Resume turns a new Watch into that of a confirmed change, which an earlier process began to serve at
// switchedAt. Call it before the node serves requests or replaces live, and for the oldest change first.
func Resume(w *Watch, live *edge.View, switchedAt time.Time, baselines map[string]Baseline) {
	w.switchedAt = switchedAt
	w.phase.Store(int32(Confirmed))
	close(w.Switched)
	for name, z := range w.named {
		z.restore(baselines[name])
		z.amended.Store(z.amendmentTo(z.versionIn(live)))
		if !z.httpUndone("") {
			w.recorder.follow(z.Change, swapBetween(w.Before, w.After), switchedAt)
		}
	}
}

func (z *ZoneWatch) restore(b Baseline) {
	var hosts []*hostCounts
	z.before = nil
	for name, counts := range b.Hosts {
		hosts = append(hosts, &hostCounts{name: name})
		z.before = append(z.before, counts)
	}
	z.history = &hosts
	for _, row := range z.table {
		row.Members = nil // some have arrived since the change
	}
	for _, stored := range b.Rows {
		if stored == nil || !stored.Restore(z.watch.recorder.now()) {
			continue
		}
		// An existing row has the pages of the zone's list.
		row := cmp.Or(z.table.Find(stored.Kind), stored)
		row.History, row.Members = stored.History, stored.Members
		if row == stored {
			z.table.Add(row)
		}
	}
}

package releases

import (
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// Overlaps returns the previous releases that store can serve now, by zone ID. It reads the disk.
func (t *Tracker) Overlaps(store *staticfiles.Store) map[string][]problem.Overlap {
	found := map[string][]problem.Overlap{}
	for m, h := range t.overlapping() {
		previous := staticfiles.Release{Directory: h.Previous, MayBeUndone: h.MayBeUndone}
		if staticfiles.Supplies(store, m.ZoneID, previous, h.Live) {
			o := problem.Overlap{Host: m.Host, Prefix: m.Prefix, Directory: h.Previous, Version: h.Version, Until: h.Until}
			found[m.ZoneID] = append(found[m.ZoneID], o)
		}
	}
	return found
}

// overlapping returns copies, so that a slow disk does not hold the lock.
func (t *Tracker) overlapping() map[staticfiles.Mount]history {
	t.mu.RLock()
	defer t.mu.RUnlock()
	all, now := map[staticfiles.Mount]history{}, t.config.Now()
	for m, h := range t.mounts {
		if t.followsPurges && h.overlaps(now) {
			all[m] = *h
		}
	}
	return all
}

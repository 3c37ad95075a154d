package zonedns

import (
	"cmp"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// Log holds the dynamic updates that a node may lack in its snapshot. Nodes apply them to whichever
// version they serve, so no rollout, freeze or rollback affects them.
type Log struct {
	// Lineage identifies the latest changes of the log. It is apart from that of the keys, whose changes
	// a burst of updates would otherwise push out.
	Lineage Lineage `json:"lineage,omitempty"`
	Entries Entries `json:"entries,omitzero"`
}

// Entries lists accepted updates, oldest first.
type Entries []Entry

// Entry is an accepted update.
type Entry struct {
	// ID is that of the update's first change. Requeued is that of the change that replaces it, if any.
	ID       string `json:"id"`
	Requeued string `json:"requeued,omitempty"`
	// Accepted is the change of the log that added the entry.
	Accepted Stamp `json:"accepted"`
	// Key is the Created stamp of the update's TSIG key.
	Key Stamp `json:"key"`
	// Edits is shared between copies of the entry, and must not be modified.
	Edits []Edit `json:"edits"`
	// Combined means that the edits of each name are an update of their own. Only an earlier release
	// sets it.
	Combined bool `json:"combined,omitzero"`
	// Published is set once the change is live.
	Published Publication `json:"published,omitzero"`
}

// Publication identifies the first activation that has an update.
type Publication struct {
	Epoch      uint64 `json:"epoch"`
	Generation uint64 `json:"generation"`
	At         Stamp  `json:"at"`
}

// Change returns the ID of the change that publishes e.
func (e *Entry) Change() string { return cmp.Or(e.Requeued, e.ID) }

// Pending reports whether e is not known to be published.
func (e Entry) Pending() bool { return e.Published == Publication{} }

// In reports whether an activation is known to include e.
func (e *Entry) In(epoch, generation uint64) bool {
	first := Head{Epoch: e.Published.Epoch, Generation: e.Published.Generation}
	return !e.Pending() && !first.After(max(epoch, 1), generation)
}

// Beyond returns the entries to apply to an activation: the first one that it lacks, and all later ones.
// Leaving out a later one would bring back the value that it replaced.
func (all Entries) Beyond(epoch, generation uint64) Entries {
	for i := range all {
		if !all[i].In(epoch, generation) {
			return all[i:]
		}
	}
	return nil
}

// Replace sets the entries, and gives the new ones their stamp.
func (l *Log) Replace(entries Entries, now time.Time) {
	stamp := l.Lineage.mark(now)
	l.Entries = append(Entries(nil), entries...)
	for i := range l.Entries {
		l.Entries[i].Accepted = cmp.Or(l.Entries[i].Accepted, stamp)
	}
}

// Accept appends entries to the log of s.
func (s *State) Accept(entries Entries, now time.Time) {
	s.Updates.Replace(slices.Concat(s.Updates.Entries, entries), now)
	s.Head.MaxTTL = max(s.Head.MaxTTL, entries.maxTTL())
}

func (all Entries) maxTTL() (ttl uint32) {
	for _, entry := range all {
		for _, e := range entry.Edits {
			if e.adds() {
				ttl = max(ttl, e.record(zone.Name{}, "").EffectiveTTL())
			}
		}
	}
	return min(ttl, maxCacheTTL)
}

// adopt merges the log that a node holds into l. An entry that either side has removed stays removed,
// because a later value may have been published since.
func (l *Log) adopt(held *Log, now time.Time) {
	own := map[string]bool{}
	for _, e := range l.Entries {
		own[e.ID] = true
	}
	var merged Entries
	for _, e := range held.Entries {
		if own[e.ID] || !l.Lineage.Has(e.Accepted) {
			merged = append(merged, e)
		}
	}
	for _, e := range l.Entries {
		if !held.Lineage.Has(e.Accepted) {
			merged = append(merged, e)
		}
	}
	l.Lineage.add(held.Lineage...)
	l.Replace(merged, now)
}

package traffic

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone/affected"
)

// A node follows every change of a zone's HTTP configuration, however it was published, so that it can
// name the change when requests begin to fail. Unlike a Watch, this keeps no earlier view and does not
// work out whether the change is to blame, so its results only warn.

const (
	// followTime is how long a change is followed. Requests that have not succeeded since then, such
	// as those of absent editors, are followed for up to longestFollow.
	followTime    = 30 * time.Minute
	longestFollow = 24 * time.Hour
	// followedChanges limits the changes of a zone that are followed.
	followedChanges = 32
)

// followUp holds the recent changes of a zone. Only swap.cleared changes.
type followUp struct {
	changes []swap // newest first
	rules   newRules
	// These are the sorted hashes of the sampled pages that had succeeded, and that had got a 4xx.
	pages, refused []uint32
	known          knownReads
	// blind is set if the node has seen no success itself, as after a restart. It then does not know
	// every page that works.
	blind bool
}

// swap is a change as the node has seen it.
type swap struct {
	problem.Swap
	at     time.Time
	bit    uint64 // stands for it in outcomes.Row.Tested
	hosts  affected.Hosts
	narrow *symptoms // nil if it can cause any failure
	added  []string  // the sites that it has created
	// cleared has a time.Time for each hostStatus that also occurs without the change.
	cleared *sync.Map
}

func swapBetween(before, after *edge.View) problem.Swap {
	return problem.Swap{Epoch: after.Epoch(), From: before.Generation(), To: after.Generation()}
}

// follow starts to follow a zone if c can affect its responses. Call it before the zone's counts are
// reset.
func (r *Recorder) follow(c Change, id problem.Swap, at time.Time) {
	if c.Before == nil || c.After == nil || c.replacesZone() {
		return
	}
	reach := c.reach()
	if !(Change{Before: c.Before}).servesHTTP() || !reach.http {
		return
	}
	s := r.state(c.Before)
	samples, earlier := r.fillTable(s, c.Before, time.Time{}), cmp.Or(s.followUp.Load(), new(followUp))
	change := swap{Swap: id, at: at, hosts: reach.hosts, narrow: c.symptoms(), added: c.addedSites(), cleared: new(sync.Map)}
	f := &followUp{rules: earlier.rules.after(c.Before.Config, c.After.Config, change.at), blind: isBlind(samples, s.history.all())}
	f.learnPages(samples, s.entries())
	f.known = knownReadsOf(c, samples)

	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tableOf(c.Before)
	t.changes++
	change.bit = 1 << (t.changes % 64)
	for _, row := range t.rows {
		row.Tested &^= change.bit
		// After a restart, the change can be older than the run.
		beganLater := row.Run != nil && row.Run.Since.After(at)
		if !change.hosts.Spares(row.Host) && !beganLater {
			row.Changed(change.narrow == nil)
		}
	}
	f.changes = append([]swap{change}, earlier.changes[:min(len(earlier.changes), followedChanges-1)]...)
	s.followUp.Store(f)
}

func (f *followUp) learnPages(samples []Sample, entries []learned.Entry) {
	page := func(host, method, path string) uint32 {
		_, hash := (&subject{host: host, method: method, path: path}).hashes()
		return uint32(hash)
	}
	for _, e := range entries {
		if e.Outcome() == learned.Missing {
			f.refused = append(f.refused, page(e.Name, e.Method, e.Path))
		}
	}
	for _, sample := range samples {
		switch r, _ := unpackRequest(sample.data); {
		case sample.Status/100 == 4:
			f.refused = append(f.refused, page(r.Host, r.Method, r.Path))
		case isServed(sample.Status) && !ProbePath(r.Path): // a scanner may have got a fallback page
			f.pages = append(f.pages, page(r.Host, r.Method, r.Path))
		}
	}
	f.pages, f.refused = sortedSet(f.pages), sortedSet(f.refused)
}

func inSet(sorted []uint32, hash uint32) bool {
	_, found := slices.BinarySearch(sorted, hash)
	return found
}

// isBlind reports whether the node has seen no success of a zone since it started.
func isBlind(samples []Sample, history []*hostCounts) bool {
	sampled := false
	for _, s := range samples {
		if s.Learned != nil && s.Learned.Restored {
			continue
		}
		sampled = true
		if s.Status < http.StatusBadRequest {
			return false
		}
	}
	// Without samples, the counts are the baseline.
	return sampled || len(history) == 0
}

func sortedSet(hashes []uint32) []uint32 {
	slices.Sort(hashes)
	return slices.Clone(slices.Compact(hashes))
}

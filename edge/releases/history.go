package releases

import (
	"hash/fnv"
	"slices"
	"time"
)

const (
	// overlap is how long after a publication the assets of the release before it are served.
	overlap = 24 * time.Hour
	// maxEarlier limits the earlier directories of a mount that a node recognises.
	maxEarlier = 32
)

// history is what a node knows about the directories of one site or prefix. It is stored as JSON.
type history struct {
	Live string `json:"live"`
	// Previous is the release whose assets are served until Until, or "".
	Previous string    `json:"previous,omitzero"`
	Until    time.Time `json:"until,omitzero"`
	// Version is the version that replaced Previous.
	Version uint64 `json:"version,omitzero"`
	// MayBeUndone is as in staticfiles.Release.
	MayBeUndone bool `json:"may_be_undone,omitzero"`
	// Earlier holds the hashes of the directories before Live, newest last. Complete means that the
	// mount has had no other.
	Earlier  []uint32 `json:"earlier,omitzero"`
	Complete bool     `json:"complete,omitzero"`
	// Undone is the directory that Live replaced, if that was an undo.
	Undone string `json:"undone,omitzero"`
	// Purged is the time of the last purge.
	Purged time.Time `json:"purged,omitzero"`
}

// A step describes a change of the live snapshot.
type step struct {
	published time.Time
	version   uint64
	// backwards is set if it serves an earlier version of the configuration.
	backwards bool
	// resumes is set if the node starts with the snapshot to which its stored histories belong.
	resumes bool
	// complete is set if a mount that the node does not know is new.
	complete bool
}

// advance records that dir replaces the live directory.
func (h *history) advance(dir string, s step) {
	// A snapshot does not say that it undoes a change, but an undo returns to an earlier directory. So
	// does the next attempt after a reverted trial, which is a release like any other. For a site that
	// alternates between two directories, though, that pattern can be an undo.
	isRetry := dir == h.Undone
	returns := slices.Contains(h.Earlier, hashOf(dir))
	isUndo := s.backwards || (returns && !isRetry)
	h.endOverlap()
	h.Undone = ""
	switch {
	case isUndo:
		h.Undone = h.Live
	case !h.purgedSince(s.published):
		h.Previous, h.Until = h.Live, s.published.Add(overlap)
		h.Version = s.version
		h.MayBeUndone = isRetry || !h.Complete
	}
	replaced := hashOf(h.Live)
	h.Earlier = slices.DeleteFunc(h.Earlier, func(hash uint32) bool { return hash == replaced })
	h.Earlier = append(h.Earlier, replaced)
	if len(h.Earlier) > maxEarlier {
		h.Earlier, h.Complete = h.Earlier[1:], false
	}
	h.Live = dir
}

// purgedSince reports whether a purge followed a publication. A node in a late stage of a trial gets
// that purge before it serves the publication.
func (h *history) purgedSince(published time.Time) bool { return !h.Purged.Before(published) }

func (h *history) purge(at time.Time) {
	h.endOverlap()
	h.Purged = at
}

func (h *history) overlaps(now time.Time) bool { return h.Previous != "" && now.Before(h.Until) }

func (h *history) endOverlap() { h.Previous, h.Until = "", time.Time{} }

// hashOf keeps the stored history small. A collision only makes a release look like an undo.
func hashOf(dir string) uint32 {
	hash := fnv.New32a()
	hash.Write([]byte(dir))
	return hash.Sum32()
}

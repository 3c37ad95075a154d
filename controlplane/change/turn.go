package change

import (
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Turn says which process may build the next version. It only prevents wasted work: a publication
// is safe without it, because the store rejects one that is not based on the live version.
type Turn struct {
	Holder string // empty if the turn is free
	Wanted string // who goes next, if anyone has asked
	Beat   int64  // rises while the holder is alive
}

// Summary is the part of the queue's state that is cheap to read.
type Summary struct {
	Turn   Turn
	Freeze Freeze
	Queued map[string]bool // by ID
	Open   int             // unfinished changes
	Urgent bool            // one of the queued changes is urgent

	logged      int
	firstLogged time.Time
}

// CountLogged notes in s that one of its queued changes is a logged update.
func CountLogged(s *Summary, created time.Time) {
	if s.logged == 0 || created.Before(s.firstLogged) {
		s.firstLogged = created
	}
	s.logged++
}

// LoggedIn returns the number of logged updates that are queued, and the time of the oldest.
func LoggedIn(s Summary) (int, time.Time) { return s.logged, s.firstLogged }

// Filter selects changes in a listing. Zero fields match everything.
type Filter struct {
	Workspace string
	// Zones matches the changes of one of these zones, and every change of several zones.
	Zones   []string
	Open    bool // only unfinished changes
	Version uint64
	// LostIn matches the changes that the recovery to this epoch ended.
	LostIn uint64
	// Token matches the changes of a scoped token, and User those that a user made without one.
	Token, User string
}

// A Publication is a request that published the whole platform itself, without a change.
type Publication struct {
	Epoch, Generation uint64
	From, To          uint64 // the version that was live, and the one that the request published
	Rollback          bool
	Rollout           barrier.RolloutID // empty if it was direct
	At                time.Time
}

package alert

import (
	"maps"
	"slices"
	"time"
)

const (
	// confirmAfter is how long a problem must last before its start is sent. A restart of an origin is shorter.
	confirmAfter = 30 * time.Second
	// A problem must be absent for firstQuiet before its end is sent. That time doubles up to lastQuiet
	// whenever it returns within the time remembered, so that one which flaps stays open.
	firstQuiet = 5 * time.Minute
	lastQuiet  = 4 * time.Hour
	remembered = 24 * time.Hour
	// After a burst of batches, there is one in each batchInterval. Problems wait for the next batch.
	burst         = 10
	batchInterval = 5 * time.Minute
)

// Ledger records the problems that were sent to the webhook. Control planes share it.
type Ledger struct {
	Entries map[string]Entry `json:"entries,omitempty"` // by a key that lasts as long as the problem
	// RefilledAt is when a whole burst of batches can be sent again.
	RefilledAt time.Time `json:"refilled_at,omitzero"`
}

// Phase is the progress of an Entry.
type Phase string

// The phases. An entry waits for a batch in starting and ending.
const (
	suspected Phase = "suspected"
	starting  Phase = "starting"
	open      Phase = "open"
	ending    Phase = "ending"
	ended     Phase = "ended"
)

// Entry is a problem that is open or has ended recently.
type Entry struct {
	Sighting
	Phase Phase     `json:"phase"`
	Seen  time.Time `json:"seen"`          // for the first time since it last ended
	Gone  time.Time `json:"gone,omitzero"` // zero while it is present
	Ends  int       `json:"ends,omitzero"` // how often its end has been sent
}

// Sighting is a problem as it was observed.
type Sighting struct {
	Problem Problem  `json:"problem"`
	ZoneID  string   `json:"zone_id"`
	Nodes   []string `json:"nodes,omitempty"` // the IDs of some nodes that have reported it
	// Announced means that its first start has an event of another type, whose ID is that of Problem.
	Announced bool `json:"announced,omitzero"`
}

// Observation is the state of the fleet at one time.
type Observation struct {
	At      time.Time
	Present map[string]Sighting // by key
	// Gone reports whether a problem that is not present was observed to be over.
	Gone func(key string, s Sighting) bool
}

// Advance updates the ledger, and returns the problems whose start and end must be sent now.
func (l *Ledger) Advance(o Observation) (started, finished []Problem) {
	if l.Entries == nil {
		l.Entries = map[string]Entry{}
	}
	for key, s := range o.Present {
		l.Entries[key] = l.Entries[key].present(s, o.At)
	}
	for key, e := range l.Entries {
		if _, isPresent := o.Present[key]; isPresent {
			continue
		}
		e, keep := e.absent(o.Gone(key, e.Sighting), o.At)
		if keep {
			l.Entries[key] = e
		} else {
			delete(l.Entries, key)
		}
	}
	return l.takeBatch(o.At)
}

func (e Entry) present(s Sighting, now time.Time) Entry {
	if e.Phase == "" && s.Announced {
		return Entry{Sighting: s, Phase: open, Seen: now}
	}
	e.Gone = time.Time{}
	switch e.Phase {
	case "", ended:
		e.Phase, e.Sighting, e.Seen = suspected, s, now
	case suspected:
		if now.Sub(e.Seen) >= confirmAfter {
			e.Phase, e.Sighting = starting, s
		}
	case ending:
		e.Phase = open
	}
	return e
}

// absent updates the entry of a problem that the survey lacks. isOver is false if the survey could not
// have seen it. keep is false once the ledger can forget the problem.
func (e Entry) absent(isOver bool, now time.Time) (_ Entry, keep bool) {
	switch {
	case e.Phase == ended:
		return e, now.Sub(e.Gone) < remembered
	case !isOver && e.Phase != suspected:
		e.Gone = time.Time{}
	case e.Gone.IsZero():
		e.Gone = now
	case e.Phase == suspected && now.Sub(e.Gone) >= firstQuiet:
		e.Phase = ended // nothing has been sent
		return e, e.Ends > 0
	case e.Phase == open && now.Sub(e.Gone) >= e.quiet():
		e.Phase = ending
	}
	return e, true
}

func (e Entry) quiet() time.Duration {
	const maxDoublings = 10
	return min(firstQuiet<<min(e.Ends, maxDoublings), lastQuiet)
}

// takeBatch moves on the entries that wait for a batch, unless too many batches have been sent.
func (l *Ledger) takeBatch(now time.Time) (started, finished []Problem) {
	if l.RefilledAt.Sub(now) > (burst-1)*batchInterval {
		return nil, nil
	}
	for _, key := range slices.Sorted(maps.Keys(l.Entries)) {
		e := l.Entries[key]
		switch e.Phase {
		case starting:
			e.Phase = open
			started = append(started, e.Problem)
		case ending:
			e.Phase = ended
			e.Ends++
			finished = append(finished, e.Problem)
		}
		l.Entries[key] = e
	}
	if started == nil && finished == nil {
		return nil, nil
	}
	if l.RefilledAt.Before(now) {
		l.RefilledAt = now
	}
	l.RefilledAt = l.RefilledAt.Add(batchInterval)
	return started, finished
}

package source

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

// State is the outcome of reading a source.
type State string

// Source states.
const (
	Present State = "present"
	Missing State = "missing"    // the document definitely does not exist
	Failed  State = "read error" // the document's state is unknown
)

// Observation is the result of a source read that differs from the previous one.
type Observation struct {
	State  State
	Stored Stored // set if State is Present
	Err    error  // set if State is Failed
	At     time.Time
}

// DefaultPoll is the default interval between reads. DefaultTimeout is the default timeout for one
// read.
const (
	DefaultPoll    = time.Second
	DefaultTimeout = 10 * time.Second
)

// Observer polls a source and reports changes in order. It does not poll again until the last
// observation has been received, so observations are never merged. If the source tracks lineage, a
// document deleted and recreated between polls is reported as Missing and then Present.
type Observer struct {
	Source  Source
	Poll    time.Duration    // defaults to DefaultPoll
	Timeout time.Duration    // defaults to DefaultTimeout
	Now     func() time.Time // defaults to time.Now

	once  sync.Once
	nudge chan struct{}

	mu   sync.Mutex
	last time.Time // when the source last responded
}

func (o *Observer) start() { o.once.Do(func() { o.nudge = make(chan struct{}, 1) }) }

// Nudge triggers an immediate poll.
func (o *Observer) Nudge() {
	o.start()
	select {
	case o.nudge <- struct{}{}:
	default:
	}
}

// Answered returns when the source last reported the document as present or missing, or the zero
// time if it never has.
func (o *Observer) Answered() time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last
}

// Run sends observations to out until ctx ends, and then closes out. Call it only once.
func (o *Observer) Run(ctx context.Context, out chan<- Observation) {
	defer close(out)
	o.start()
	now := o.Now
	if now == nil {
		now = time.Now
	}
	var seen Observation
	tick := time.NewTicker(cmp.Or(o.Poll, DefaultPoll))
	defer tick.Stop()
	for {
		for _, next := range o.look(ctx, seen, now) {
			select {
			case out <- next:
				seen = next
			case <-ctx.Done():
				return
			}
		}
		select {
		case <-tick.C:
		case <-o.nudge:
		case <-ctx.Done():
			return
		}
	}
}

// look reads the source and returns the changes since seen.
func (o *Observer) look(ctx context.Context, seen Observation, now func() time.Time) []Observation {
	limited, cancel := context.WithTimeout(ctx, cmp.Or(o.Timeout, DefaultTimeout))
	defer cancel()
	stored, err := o.Source.Read(limited)
	next := Observation{State: Present, Stored: stored, At: now()}
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, ErrMissing):
		next = Observation{State: Missing, At: next.At}
	case err != nil:
		next = Observation{State: Failed, Err: err, At: next.At}
	}
	if next.State != Failed {
		o.mu.Lock()
		o.last = next.At
		o.mu.Unlock()
	}
	switch {
	case next.State != seen.State:
	case next.State == Missing,
		next.State == Failed && next.Err.Error() == seen.Err.Error(),
		next.State == Present && next.Stored.Equal(seen.Stored):
		return nil
	case next.State == Present && next.Stored.Lineage != seen.Stored.Lineage:
		return []Observation{{State: Missing, At: next.At}, next}
	}
	return []Observation{next}
}

// Equal reports whether s and t have the same version, lineage and body.
func (s Stored) Equal(t Stored) bool {
	return s.Version == t.Version && s.Lineage == t.Lineage && bytes.Equal(s.Body, t.Body)
}

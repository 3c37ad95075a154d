package regression

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// recentTime is how long Recent lists a failure. It spans several looks for webhook events.
const recentTime = 2 * time.Minute

// Failure is a warning for which the webhook gets the event change.failing.
type Failure struct {
	EventID string // the same for all failures after one change to one zone
	Zone    zone.ID
	Since   time.Time
	Warning model.Problem
}

type announcement struct {
	Failure
	at time.Time
}

func (f *finding) eventID(id zone.ID) string {
	suspect := f.suspects[0]
	key := fmt.Appendln(nil, string(id), suspect.ID, suspect.Position)
	// The refusals of a working block must not use up the event for a real failure of the same change.
	if f.refusal == likelyIntended {
		key = append(key, "refusals"...)
	}
	return fmt.Sprintf("%.16x", blake3.Sum256(key))
}

func (s *Regressions) failure(ctx context.Context, id zone.ID, f *finding) Failure {
	return Failure{EventID: f.eventID(id), Zone: id, Since: f.Since, Warning: s.warning(ctx, f)}
}

// Failures is like Warnings, but leaves out the changes on trial, which have their own events.
func (s *Regressions) Failures(ctx context.Context, reported map[zone.ID][]problem.Regression) (all []Failure, err error) {
	for id, ofZone := range reported {
		found, err := s.find(ctx, id, ofZone)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			if f.suspects[0].State != change.OnTrial {
				all = append(all, s.failure(ctx, id, &f))
			}
		}
	}
	return all, nil
}

// Recent returns the failures that this process has just announced, even if they are over.
func (s *Regressions) Recent() (all []Failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetOld()
	for _, a := range s.recent {
		all = append(all, a.Failure)
	}
	return all
}

func (s *Regressions) remember(f Failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetOld()
	s.recent = append(s.recent, announcement{f, s.clock.Now()})
}

// forgetOld requires s.mu.
func (s *Regressions) forgetOld() {
	now := s.clock.Now()
	s.recent = slices.DeleteFunc(s.recent, func(a announcement) bool { return now.Sub(a.at) > recentTime })
}

package live

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/watch"
	"github.com/guardyn-edge/guardyn/seal"
)

// Trial is an immutable view of the newest rollout, used to serve its members.
type Trial struct {
	Rollout barrier.Rollout
	Row     model.RolloutRow
	members map[string]bool // Rollout membership, by node ID
	Sealed  *seal.Sealed    // the candidate; nil once the rollout ends
}

// Concerns reports whether a node is a member of the rollout.
func (t *Trial) Concerns(nodeID string) bool { return t != nil && t.members[nodeID] }

// Issued reports whether (epoch, generation) identifies the trial's provisional activation.
func (t *Trial) Issued(epoch, generation uint64) bool {
	return t != nil && t.Row.Provisional != "" && t.Row.Epoch == epoch && t.Row.Generation == generation
}

// Artefact returns the provisional artefact, or nil if the rollout is not on trial.
func (t *Trial) Artefact() *seal.Artefact {
	if t == nil || !t.Rollout.OnTrial() || t.Sealed == nil || t.Row.Provisional == "" {
		return nil
	}
	return &seal.Artefact{Sealed: *t.Sealed, Activation: t.Row.Provisional}
}

// trialState holds the current trial. It is nil until first loaded.
type trialState struct {
	current watch.Value[Trial]
	// counter lets followTrial skip the reload if no rollout has changed. It holds
	// Revisions.Rollouts at the last reload, plus one so that the zero value forces a reload.
	counter atomic.Uint64
	mu      sync.Mutex      // held while reading from the store
	roster  *barrier.Roster // as last read, or nil; guarded by mu
}

// Trial returns the newest rollout in memory, or nil.
func (s *State) Trial() *Trial { return s.trial.current.Load() }

// TrialChanged returns a channel that is closed once t has been replaced.
func (s *State) TrialChanged(t *Trial) <-chan struct{} { return s.trial.current.Changed(t) }

// RefreshTrial reloads the newest rollout. Calls are serialized, and the result is at least as
// recent as the call.
func (s *State) RefreshTrial(ctx context.Context) error {
	s.trial.mu.Lock()
	defer s.trial.mu.Unlock()
	row, err := s.cohort.Current(ctx)
	if err != nil {
		return fmt.Errorf("reading the cohort: %w", err)
	}
	s.notifyNewMembers(row.Roster)
	old := s.Trial()
	next := new(Trial)
	if ro := row.Rollout; ro != nil {
		next.Rollout = *ro
		if err := s.readCandidate(ctx, next, old); err != nil {
			return err
		}
		next.members = make(map[string]bool, len(row.Seats))
		for _, seat := range row.Seats {
			next.members[string(seat.Member)] = true
		}
	}
	if old == nil || old.Rollout != next.Rollout || old.Row != next.Row {
		if _, err := s.checkTrial(ctx, old); err != nil {
			return err
		}
		s.trial.current.Store(next)
	}
	if next.Rollout.ID != "" && !next.Rollout.Open() {
		s.Outcomes.ended(next.Rollout)
	}
	return nil
}

// readCandidate loads the row and candidate for t, reusing those of old where possible.
func (s *State) readCandidate(ctx context.Context, t, old *Trial) error {
	same := old != nil && old.Rollout.ID == t.Rollout.ID
	if same && old.Rollout == t.Rollout {
		t.Row, t.Sealed = old.Row, old.Sealed
		return nil
	}
	rows, err := s.store.RolloutRows(ctx, []barrier.RolloutID{t.Rollout.ID})
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		return fmt.Errorf("reading the proposed snapshot of rollout %s: %w", t.Rollout.ID, model.ErrNotFound)
	}
	t.Row = rows[0]
	switch {
	case !t.Rollout.Open():
	case same && old.Sealed != nil:
		t.Sealed = old.Sealed
	default:
		sealed, err := s.store.Sealed(ctx, t.Row.Version)
		if err != nil {
			return fmt.Errorf("reading version %d of rollout %s: %w", t.Row.Version, t.Rollout.ID, err)
		}
		t.Sealed = &sealed
	}
	return nil
}

// followTrial reloads the newest rollout if the transition counter has changed.
func (s *State) followTrial(ctx context.Context, counter uint64) error {
	if s.trial.counter.Load() == counter+1 {
		return nil
	}
	// The counter predates this read, so a concurrent transition triggers another refresh.
	if err := s.RefreshTrial(ctx); err != nil {
		return err
	}
	s.trial.counter.Store(counter + 1)
	return nil
}

// notifyNewMembers reports the nodes that joined the cohort since the last call.
// s.trial.mu must be held.
func (s *State) notifyNewMembers(current barrier.Roster) {
	if previous := s.trial.roster; previous != nil && previous.Revision != current.Revision {
		for _, m := range current.Members {
			if !previous.Contains(m) {
				s.onJoin(string(m))
			}
		}
	}
	s.trial.roster = &current
}

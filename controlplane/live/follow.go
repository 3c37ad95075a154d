package live

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Revisions reads the store's Revisions and updates the database clock offset.
func (s *State) Revisions(ctx context.Context) (model.Revisions, error) {
	began := s.clock.Now()
	rev, err := s.store.Revisions(ctx)
	if err != nil {
		return rev, fmt.Errorf("reading revisions: %w", err)
	}
	s.clock.Observe(began, rev.Now)
	return rev, nil
}

// CheckedRevisions is like Revisions, and also detects whether the database has lost the activation
// that is in memory.
func (s *State) CheckedRevisions(ctx context.Context) (model.Revisions, error) {
	known := s.Loaded()
	rev, err := s.Revisions(ctx)
	if err == nil {
		_, err = s.checkLive(ctx, known, rev.Epoch, rev.Generation)
	}
	return rev, err
}

// Follow reloads the view and the trial if they are older than rev.
func (s *State) Follow(ctx context.Context, rev model.Revisions) error {
	// Refresh the view before the trial, so that polls awaiting confirmation wake only once.
	if l := s.Loaded(); l == nil || l.EpochNow != rev.Epoch || l.Generation != rev.Generation {
		if _, err := s.Refresh(ctx); err != nil {
			return err
		}
	}
	return s.followTrial(ctx, rev.Rollouts)
}

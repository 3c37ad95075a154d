package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// This file finds out what an error of the store means for a publication. The response to a commit
// can be lost, so an error does not show that nothing happened.

// publishCheck is the timeout for checking whether a publication committed despite an error.
const publishCheck = 5 * time.Second

// publishedAfterAll returns nil if pub committed even though the store returned the error why. It
// compares both version and generation, because a concurrent publication may have used the same
// generation.
func (s *pipeline) publishedAfterAll(ctx context.Context, pub model.Publication, why error) error {
	if errors.Is(why, model.ErrConflict) {
		return why
	}
	ask, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishCheck)
	defer cancel()
	row, err := s.store.SnapshotByVersion(ask, pub.Activation.Version)
	switch {
	case err == nil && activatedBy(&row, pub):
		s.log.Warn("publication succeeded although the store returned an error", "version", row.Version, "error", why)
		return nil
	case err == nil, errors.Is(err, model.ErrNotFound):
		return fmt.Errorf("publishing version %d: %w", pub.Activation.Version, why)
	}
	return fmt.Errorf("publishing version %d: it may have been published, check the history: %w", pub.Activation.Version, why)
}

// activatedBy reports whether pub is the row's latest activation. If pub inserted the version, any
// of the row's activations may match.
func activatedBy(row *model.SnapshotRow, pub model.Publication) bool {
	if pub.Insert == nil {
		return row.Activation == pub.Signed
	}
	return slices.Contains(row.Generations, pub.Activation.Generation)
}

// proposedAfterAll checks whether a proposal committed even though the store returned the error
// why.
func (s *pipeline) proposedAfterAll(ctx context.Context, n rollout.NewRollout, why error) (barrier.Rollout, error) {
	switch {
	case errors.Is(why, barrier.ErrNoBaseline):
		return barrier.Rollout{}, model.JoinProblems(rollout.WithoutLive())
	case errors.Is(why, model.ErrConflict), errors.Is(why, model.ErrRolloutOpen), errors.Is(why, model.ErrNodeAhead), errors.Is(why, barrier.ErrInvalid):
		return barrier.Rollout{}, why
	}
	ask, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishCheck)
	defer cancel()
	ro, _, err := s.cohort.Rollout(ask, n.Row.ID)
	switch {
	case err == nil:
		s.log.Warn("proposal succeeded although the store returned an error", "rollout", string(ro.ID), "error", why)
		return ro, nil
	case errors.Is(err, barrier.ErrUnknown):
		return ro, fmt.Errorf("proposing version %d: %w", n.Row.Version, why)
	}
	return ro, fmt.Errorf("proposing version %d: it may have been proposed, check the rollout list: %w", n.Row.Version, why)
}

// staleIfConflict converts the ErrConflict from a concurrent publication to a StaleError with a
// fresh plan. It returns other errors unchanged.
func staleIfConflict(err error, plan func() (*snapshot.Plan, error)) error {
	if !errors.Is(err, model.ErrConflict) {
		return err
	}
	stale := &model.StaleError{}
	if fresh, err := plan(); err == nil {
		stale.Plan = fresh
	}
	return stale
}

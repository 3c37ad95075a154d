package regression

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// Announce queues a webhook event for each change that a node's report names for the first time. Other
// control planes give their event for the same change the same ID.
func (s *Regressions) Announce(ctx context.Context, report *problem.Report) error {
	if !s.rollout.SendsEvents() {
		return nil
	}
	for id, share := range report.Zones {
		found, err := s.find(ctx, zone.ID(id), share.Regressions)
		if err != nil {
			return err
		}
		for _, f := range found {
			if err := s.announce(ctx, zone.ID(id), &f); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Regressions) announce(ctx context.Context, id zone.ID, f *finding) error {
	// A trial that fails has its own event. If it is confirmed, the node's next counts lead here again.
	if f.suspects[0].State == change.OnTrial {
		return nil
	}
	e, err := s.newEvent(ctx, id, f, s.rollout.Bakes.Announced(id))
	if e == nil || err != nil {
		return err
	}
	if err := s.events.QueueEvent(ctx, *e); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.announced == nil || len(s.announced) >= maxRemembered {
		s.announced = map[string]bool{}
	}
	s.announced[e.ID] = true
	return nil
}

// EventForBake implements rollout.EventMaker. A change that a node reports has its event already.
func (s *Regressions) EventForBake(ctx context.Context, id zone.ID, r problem.Regression) (*rollout.RolloutEvent, error) {
	if !s.rollout.SendsEvents() {
		return nil, nil
	}
	found, err := s.find(ctx, id, []problem.Regression{r})
	if len(found) == 0 || err != nil {
		return nil, err
	}
	nodes, err := s.problems.Nodes(ctx, "")
	if err != nil {
		return nil, err
	}
	var reported []problem.Regression
	for _, n := range nodes {
		reported = append(reported, n.Zones[string(id)].Regressions...)
	}
	return s.newEvent(ctx, id, &found[0], reported)
}

// newEvent returns the event for f. It returns nil if this process has queued one for the same change, or
// if that change is named by one of the regressions that were announced in another way.
func (s *Regressions) newEvent(ctx context.Context, id zone.ID, f *finding, announced []problem.Regression) (*rollout.RolloutEvent, error) {
	suspect := f.suspects[0]
	failure := f.failure(id)
	s.mu.Lock()
	known := s.announced[failure.EventID]
	s.mu.Unlock()
	if known {
		return nil, nil
	}
	others, err := s.find(ctx, id, announced)
	if err != nil || slices.ContainsFunc(others, func(other finding) bool { return other.suspects[0].ID == suspect.ID }) {
		return nil, err
	}
	s.remember(failure)
	return &rollout.RolloutEvent{ID: failure.EventID, Type: "change.failing", Timestamp: s.clock.Now().UTC(), Data: rollout.RolloutOutcome{
		Rollout: barrier.RolloutID(suspect.ID), Kind: kindOf(suspect), Version: suspect.Version, Generation: suspect.Position.Generation,
		Message: suspect.Message, ProposedBy: suspect.Author, ReasonCode: string(problem.FailingAfterChange), Reason: failure.Warning.Message,
	}}, nil
}

func kindOf(e *timeline.Entry) string {
	if e.Restores != 0 {
		return "rollback"
	}
	return "apply"
}

package regression

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// Announce queues a webhook event for each change that a node or bake names for the first time. Other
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
	e := s.newEvent(ctx, id, f)
	if e == nil {
		return nil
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

// newEvent returns the event for f. It returns nil if this process has queued one for the same change.
func (s *Regressions) newEvent(ctx context.Context, id zone.ID, f *finding) *rollout.RolloutEvent {
	suspect := f.suspects[0]
	s.mu.Lock()
	known := s.announced[f.eventID(id)]
	s.mu.Unlock()
	if known {
		return nil
	}
	failure := s.failure(ctx, id, f)
	s.remember(failure)
	return &rollout.RolloutEvent{ID: failure.EventID, Type: "change.failing", Timestamp: s.clock.Now().UTC(), Data: rollout.RolloutOutcome{
		Rollout: barrier.RolloutID(suspect.ID), Kind: kindOf(suspect), Version: suspect.Version, Generation: suspect.Position.Generation,
		Message: suspect.Message, ProposedBy: suspect.Author, ReasonCode: string(problem.FailingAfterChange), Reason: failure.Warning.Message,
	}}
}

func kindOf(e *timeline.Entry) string {
	if e.Restores != 0 {
		return "rollback"
	}
	return "apply"
}

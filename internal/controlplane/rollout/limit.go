package rollout

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
)

// An open rollout holds up every other change, so a safe trial has a time limit that does not depend
// on its origins. Evidence that needs longer is left to the bake.

const (
	// safeLimit runs from the proposal. With the replay before it, a safe change holds up others for
	// at most 20 s.
	safeLimit = 15 * time.Second
	// shortSoak replaces safeSoak if there are safeLimitStages stages, so that they fit into safeLimit.
	shortSoak       = 3500 * time.Millisecond
	safeLimitStages = 3
	// decisionDelay allows for the last reports and for the coordinator.
	decisionDelay = 2 * time.Second
	// switchDelay is how long a stage usually takes to start.
	switchDelay = time.Second
)

// limitTrial sets the time limit of a safe trial. defaultSoak means that no operator has chosen its soak.
func (h *Method) limitTrial(defaultSoak bool) {
	stages := max(len(h.stages), 1)
	switch {
	case h.ConfirmWindow == 0:
	case h.Policy.RevertsInconclusive(): // the operator wants to wait for evidence
	case defaultSoak && stages < safeLimitStages:
		h.limit = safeLimit
	case defaultSoak && stages == safeLimitStages:
		h.limit, h.Soak = safeLimit, shortSoak
	default:
		h.limit = max(safeLimit, time.Duration(stages)*(evidence.Patience*h.Soak+stageDelay))
	}
}

func (o *Observation) limit() time.Duration { return time.Duration(o.Terms.LimitMS) * time.Millisecond }

// outOfTime reports whether the present stage must end for the trial to meet its limit.
func (o *observed) outOfTime(now time.Time, laterStages int) bool {
	reserved := decisionDelay + time.Duration(laterStages)*(o.rollout.Soak+switchDelay)
	return o.limit() > 0 && now.Sub(o.rollout.ProposedAt) >= o.limit()-reserved
}

// awaitsProbe reports whether a member of a limited trial has a probe that may yet pass or fail.
func (o *observed) awaitsProbe() bool {
	isOpen := func(f evidence.HealthFinding) bool {
		return f.Signal == evidence.ProbeFailed && !f.Shared && !slices.Contains(o.Terms.Excused, f.Host)
	}
	return o.limit() > 0 && slices.ContainsFunc(o.members, func(m evidence.Member) bool {
		return m.Report != nil && slices.ContainsFunc(m.Report.Findings, isOpen)
	})
}

// holdupCacheTime keeps many waiting requests from each reading the open rollout.
const holdupCacheTime = 250 * time.Millisecond

type holdupCache struct {
	mu     sync.Mutex
	why    *change.Reason
	readAt time.Time
	reads  model.SharedCall[*change.Reason]
}

// WhyQueued returns the reason why a queued change waits: its own, or else the open rollout. It
// returns nil if there is neither. The result names no zone or author, and must not be modified.
func (s *Rollouts) WhyQueued(ctx context.Context, c *change.Change) (*change.Reason, error) {
	if c.State != change.Queued || c.Reason != nil || c.Urgent {
		return c.Reason, nil
	}
	cache := &s.holdup
	cache.mu.Lock()
	why, fresh := cache.why, time.Since(cache.readAt) < holdupCacheTime
	cache.mu.Unlock()
	if fresh {
		return why, nil
	}
	return cache.reads.Do(ctx, func(ctx context.Context) (*change.Reason, error) {
		why, err := s.readHoldup(ctx)
		if err != nil {
			return nil, err
		}
		cache.mu.Lock()
		defer cache.mu.Unlock()
		cache.why, cache.readAt = why, time.Now()
		return why, nil
	})
}

func (s *Rollouts) readHoldup(ctx context.Context) (*change.Reason, error) {
	ro, _, err := s.InProgress(ctx)
	if ro == nil || err != nil {
		return nil, err
	}
	what, end := "rollout", latestEnd(ro)
	if ro.Window > 0 {
		what = "trial"
		o, err := s.store.Observation(ctx, string(ro.ID))
		if err != nil && !errors.Is(err, model.ErrNotFound) {
			return nil, err
		}
		// The limit does not hold while a node is unresponsive.
		limited := ro.ProposedAt.Add(o.limit())
		if limited.Before(end) && limited.After(s.evidence.clock.DatabaseNow()) {
			end = limited
		}
	}
	until := end.Add(time.Second - 1).UTC().Format(time.RFC3339)
	return change.Because(change.CodeRolloutOpen, "it waits for the %s of another change, which ends by %s", what, until), nil
}

// latestEnd returns the time at which an open rollout fails unless it has been decided.
func latestEnd(ro *barrier.Rollout) time.Time {
	if ro.OnTrial() {
		return ro.ConfirmDeadline
	}
	return ro.Deadline.Add(ro.Window)
}

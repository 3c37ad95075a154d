package rollout

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// An open rollout holds up every other change, so a safe trial has a time limit that does not depend
// on its origins. Evidence that needs longer is left to the bake.

const (
	// safeLimit runs from the proposal. With the replay before it, a safe change holds up others for
	// at most 20 s.
	safeLimit = 15 * time.Second
	// Three stages of the usual soak do not fit into safeLimit, so such a trial uses shortSoak.
	shortSoak   = 3 * time.Second
	shortStages = 3
	// decisionDelay allows for the last reports and for the coordinator.
	decisionDelay = 2 * time.Second
	// switchDelay is how long a stage usually takes to start.
	switchDelay = time.Second
)

// isLimited reports whether the trial has a time limit. Only the votes on safe changes have no replay.
// An operator who reverts inconclusive trials wants to wait for evidence.
func (o *Observation) isLimited() bool { return !o.Terms.Replay && !o.RevertInconclusive }

// limitOf returns the time limit of a trial that has one. Longer soaks are an operator's choice, and
// get the time that they would have without a limit.
func limitOf(soak time.Duration, stages int) time.Duration {
	n := time.Duration(max(stages, 1))
	fits := soak <= safeSoak && n*(soak+switchDelay)+decisionDelay <= safeLimit
	if fits {
		return safeLimit
	}
	return n * (evidence.Patience*soak + stageDelay)
}

// outOfTime reports whether the present stage must end for the trial to meet its limit.
func (o *observed) outOfTime(now time.Time, laterStages int) bool {
	ro := o.rollout
	reserved := decisionDelay + time.Duration(laterStages)*(ro.Soak+switchDelay)
	return o.isLimited() && now.Sub(ro.ProposedAt) >= limitOf(ro.Soak, len(o.stages.Members))-reserved
}

// awaitsProbe reports whether a member of a limited trial has a probe that may yet pass or fail.
func (o *observed) awaitsProbe() bool {
	isOpen := func(f evidence.HealthFinding) bool {
		return f.Signal == evidence.ProbeFailed && !f.Shared && !slices.Contains(o.Terms.Excused, f.Host)
	}
	return o.isLimited() && slices.ContainsFunc(o.members, func(m evidence.Member) bool {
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

// WhyQueued returns the reason why a queued change waits: its own, the open rollout, or an earlier
// change that lacks nodes. It can return nil. The result names no zone or author, and must not be modified.
func (s *Rollouts) WhyQueued(ctx context.Context, c *change.Change) (*change.Reason, error) {
	if c.State != change.Queued || c.Reason != nil || c.Urgent {
		return c.Reason, nil
	}
	why, err := s.cachedHoldup(ctx)
	if why != nil || err != nil {
		return why, err
	}
	return s.behindShortage(ctx, c)
}

// behindShortage returns a reason if an earlier change of c's zones waits for nodes.
func (s *Rollouts) behindShortage(ctx context.Context, c *change.Change) (*change.Reason, error) {
	census, err := s.evidence.presence.RecentCensus(ctx)
	if err != nil || len(census.Absent()) == 0 {
		return nil, err
	}
	filter := change.Filter{Workspace: c.Workspace, Open: true}
	for _, z := range c.Zones {
		filter.Zones = append(filter.Zones, string(z.ID))
	}
	earlier, err := s.changes.List(ctx, filter, model.Page{After: c.ID, Limit: maxEarlier})
	for _, other := range earlier {
		lacksNodes := other.Reason != nil && other.Reason.Code == fleet.CodeUnreachable
		if lacksNodes && slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return other.Touches(z.ID) }) {
			return change.Because(fleet.CodeUnreachable, "it follows change %s, which waits for nodes", shortid.Of(other.ID)), nil
		}
	}
	return nil, err
}

// maxEarlier limits the changes that behindShortage reads.
const maxEarlier = 20

func (s *Rollouts) cachedHoldup(ctx context.Context) (*change.Reason, error) {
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
		limited, err := s.limitedEnd(ctx, ro)
		if err != nil {
			return nil, err
		}
		// The limit does not hold while a node is unresponsive.
		if limited.Before(end) && limited.After(s.evidence.clock.DatabaseNow()) {
			end = limited
		}
	}
	until := end.Add(time.Second - 1).UTC().Format(time.RFC3339)
	return change.Because(change.CodeRolloutOpen, "it waits for the %s of another change, which ends by %s", what, until), nil
}

// limitedEnd returns the time limit of a trial, or the zero time if it has none.
func (s *Rollouts) limitedEnd(ctx context.Context, ro *barrier.Rollout) (none time.Time, _ error) {
	o, err := s.store.Observation(ctx, string(ro.ID))
	if errors.Is(err, model.ErrNotFound) {
		return none, nil
	}
	if err != nil || !o.isLimited() {
		return none, err
	}
	stages, err := s.stages.Stages(ctx, ro.Ref)
	return ro.ProposedAt.Add(limitOf(ro.Soak, len(stages.Members))), err
}

// latestEnd returns the time at which an open rollout fails unless it has been decided.
func latestEnd(ro *barrier.Rollout) time.Time {
	if ro.OnTrial() {
		return ro.ConfirmDeadline
	}
	return ro.Deadline.Add(ro.Window)
}

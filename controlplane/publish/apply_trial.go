package publish

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// This file gives a plain apply the trial of the safe path if replay cannot evaluate it. For example, a new
// request header has no mark in the plan, and only real POSTs show that the origin rejects it.
//
// The apply does not start to queue for that. It still fails in a freeze or during another kind of rollout, and is
// published directly if the nodes cannot hold a trial. Otherwise a repair would wait for dead nodes.

// trialWait is how long a plain apply waits for its trial. Many proxies end a request after a minute.
const trialWait = 50 * time.Second

// leavesMethodOpen reports whether r says nothing about how to publish. An override only passes a freeze.
func (r *ApplyRequest) leavesMethodOpen() bool {
	choosesRollout := rollout.EncodeRequest(r.Rollout) != rollout.EncodeRequest(rollout.Floor(r.Rollout))
	choosesPath := r.Safe || r.NoTrial || r.AcceptDisruption
	return !choosesPath && !r.Reseal && !choosesRollout
}

// getsTrial reports whether the admitted draft of a plain apply takes the safe path.
func (s *Applier) getsTrial(ctx context.Context, d *draft, r *ApplyRequest) (bool, error) {
	hasTrialAnyway := d.method.ConfirmWindow > 0
	if !r.leavesMethodOpen() || hasTrialAnyway {
		return false, nil
	}
	// The safe path needs an intact live version, and a plan that replay covers.
	if d.Live == nil || d.Repairs || d.BeyondReplay(d.Plan.Zones) {
		return false, nil
	}
	// Most plans need no trial even if no node replays them, and should not wait for a replay here.
	if !d.needsTrial(new(rollout.Impact)) {
		return false, nil
	}
	if d.impact == nil {
		if err := s.pipeline.replay(ctx, d, false); err != nil {
			return false, err
		}
	}
	// The census notices a dead node later than replay does. Until then, it would abort the rollout.
	isSilent := func(n evidence.MissingNode) bool { return n.Silent }
	if d.impact.Nodes == 0 || slices.ContainsFunc(d.impact.Missing, isSilent) {
		return false, nil
	}
	// Harm refuses a plain apply at its turn.
	if d.impact.Harmful || !d.needsTrial(d.impact) {
		return false, nil
	}
	_, err := s.settings.Strengthen(ctx, d.method, rollout.Floor(r.Rollout), rollout.NeedsTrial)
	_, tooFewNodes := errors.AsType[*fleet.Shortage](err)
	_, notReady := errors.AsType[*model.ProblemsError](err)
	switch {
	case tooFewNodes, notReady:
		return false, nil
	case errors.Is(err, model.ErrRolloutOpen): // a request that may wait does so, and the queue refuses others
		return true, nil
	}
	return err == nil, err
}

func (d *draft) needsTrial(impact *rollout.Impact) bool {
	sides := d.Sides()
	return slices.ContainsFunc(d.Plan.Zones, func(z snapshot.ZoneChange) bool { return sides.ScrutinyOf(z, impact) == rollout.NeedsTrial })
}

// outlastingTrials calls apply until no other plain apply's trial is in its way, for at most trialWait.
// Otherwise one script's trial, which it did not ask for, would make the next script fail.
func (s *Applier) outlastingTrials(ctx context.Context, apply func() error) error {
	for deadline := time.Now().Add(trialWait); ; {
		err := apply()
		open, isBlocked := errors.AsType[*model.RolloutOpenError](err)
		if !isBlocked || time.Now().After(deadline) {
			return err
		}
		changes, _ := s.queue.recent(ctx, change.Filter{Version: open.Rollout.Version}) // without them, the refusal stands
		if !slices.ContainsFunc(changes, func(c *change.Change) bool { return c.PlainTrial }) {
			return err
		}

		select {
		case <-time.After(queuedPoll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitTrial completes res with the outcome of c's trial, because the author of a plain apply takes a
// response to mean that the edits are live. If the trial lasts too long, res keeps its rollout.
func (s *Applier) awaitTrial(ctx context.Context, p model.Principal, c *change.Change, res *ApplyResult) (*change.Change, error) {
	deadline := time.Now().Add(trialWait)
	for seen := ""; !c.State.Final() && time.Now().Before(deadline); {
		v, err := s.changes.Await(ctx, p, c.ID, seen, max(0, time.Until(deadline)), nil)
		// An unchanged view means that the time is up, or that the process is stopping. In each case the
		// change was accepted, and the response has its ID.
		if err != nil || v.Seen() == seen {
			break
		}
		c, seen = v.Change, v.Seen()
	}
	switch {
	case c.State == change.Published:
		res.Applied = true
		res.Reason, res.RolloutID = "", ""
		res.Version, res.Generation = c.Version, c.Generation
	case c.State.Final():
		return c, whyEnded(c)
	}
	return c, nil
}

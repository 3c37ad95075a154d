package publish

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// actionPropose is the audit log action for proposing a rollout.
const actionPropose = "rollout.propose"

// propose starts a coordinated rollout of c. If the store's response is lost, propose looks up the
// unique rollout ID to find out whether the proposal committed.
func (s *Publisher) propose(ctx context.Context, p model.Principal, h *publishing, c candidate, keep receipt) (*Rollout, error) {
	if err := s.versions.VerifyCandidate(c.sealed, c.snap); err != nil {
		return nil, fmt.Errorf("version %d: %w", c.sealed.Version, err)
	}
	n := NewRollout{
		Row: model.RolloutRow{
			ID: barrier.NewRolloutID(), Epoch: c.platform.Epoch, Kind: c.kind, Version: c.sealed.Version, ContentHash: c.sealed.ContentHash,
			Message: c.message, By: model.Actor(p), Margin: h.Margin, Trial: h.Policy.Trial, CreatedAt: c.at,
		},
		SeenGeneration: c.platform.Generation, Insert: c.insert, Zones: &c.zones, Stages: h.stages,
		Also: append(s.overrideEntries(p, h, c.sealed.Version), c.also...),
		Proposal: barrier.Proposal{
			Proposer: safetext.Clip(model.Actor(p), barrier.MaxNameBytes), Digest: barrier.Digest(nodeproto.CandidateDigest(c.sealed.ContentHash)), Version: c.sealed.Version,
			RosterRevision: h.roster.Revision, Seen: h.head.Generation, After: c.platform.Generation, Deadline: h.Deadline, Window: h.ConfirmWindow,
		},
	}
	n.Proposal.ID = n.Row.ID
	n.Observation = s.evidence.observe(h, &n.Row)
	if h.ConfirmWindow > 0 {
		n.Proposal.Soak = h.Soak
	}
	if c.reseal {
		n.Reseal = &c.sealed
	}
	n.Complete = func(ro barrier.Rollout) (model.AuditEntry, *model.Replay, error) {
		a := s.audit.Entry(p, "", actionPropose, fmt.Sprintf("rollout %s", ro.ID))
		told := maps.Clone(c.detail)
		maps.Copy(told, map[string]any{
			"kind": string(c.kind), "version": c.sealed.Version, "generation": ro.Generation, "content_hash": c.sealed.ContentHash,
			"message": c.message, "key_id": string(c.sealed.KeyID), "members": ro.EpochSize, "roster_revision": ro.RosterRevision,
			"deadline": h.Deadline.String(), "confirm_window": h.ConfirmWindow.String(),
		})
		addPolicy(told, Policy{Trial: h.Policy.Trial})
		a.Detail = model.AuditDetail(told)
		r, err := keep(ro.Generation, ro.ID)
		return a, r, err
	}
	ro, err := s.committer(c).ProposeRollout(ctx, n)
	if err != nil {
		if ro, err = s.proposedAfterAll(ctx, n, err); err != nil {
			return nil, err
		}
	}
	s.count.Proposals.Add(1)
	s.versions.Remember(c.sealed, c.snap)
	s.log.Info("a rollout was proposed", "rollout", string(ro.ID), "generation", ro.Generation, "version", ro.Version, "kind", string(c.kind),
		"members", ro.EpochSize, "deadline", ro.Deadline, "confirm_window", ro.Window, "by", model.Actor(p))
	if err := s.state.RefreshTrial(ctx); err != nil {
		s.log.Warn("the rollout could not be read after it was proposed", "error", err) // Plane.Run retries
	}
	n.Row.Generation = ro.Generation
	out := rolloutOf(n.Row, ro)
	return &out, nil
}

// proposedAfterAll checks whether a proposal committed even though the store returned the error
// why.
func (s *Publisher) proposedAfterAll(ctx context.Context, n NewRollout, why error) (barrier.Rollout, error) {
	switch {
	case errors.Is(why, barrier.ErrNoBaseline):
		return barrier.Rollout{}, model.JoinProblems(withoutLive())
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

func withoutLive() *model.Problem {
	return model.NewProblem("rollout", "nothing_live", "nothing is live yet: nodes need a configuration before "+
		"they can vote or revert; publish the first one directly (gdn apply --direct)")
}

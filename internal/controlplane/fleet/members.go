package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
)

// actionCohort is the audit log action for a node joining or leaving the cohort.
const actionCohort = "cohort.change"

// CreateMember is like CreateNode but also adds the node to the cohort. This aborts any rollout
// that is collecting votes. It returns a *RolloutOpenError during a trial.
func (s *Nodes) CreateMember(ctx context.Context, p model.Principal, name string) (NewNode, error) {
	return s.createNode(ctx, p, name, true)
}

// DrainNode removes a node, identified by ID or name, from the cohort. It does nothing if the node
// is not a member. Draining aborts any rollout that is collecting votes, and returns a
// *RolloutOpenError during a trial. The caller must be an operator.
func (s *Nodes) DrainNode(ctx context.Context, p model.Principal, ref string) (model.Node, error) {
	return s.setCohort(ctx, p, ref, false)
}

// UndrainNode adds a node to the cohort and waits briefly until it can vote. It otherwise behaves
// like DrainNode.
func (s *Nodes) UndrainNode(ctx context.Context, p model.Principal, ref string) (model.Node, error) {
	return s.setCohort(ctx, p, ref, true)
}

func (s *Nodes) setCohort(ctx context.Context, p model.Principal, ref string, member bool) (model.Node, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Node{}, err
	}
	if s.cohort == nil {
		return model.Node{}, model.Malformed("", "cohort", "rollout_unavailable", "%s", model.NoCohort)
	}
	n, err := s.findNode(ctx, ref)
	if err != nil {
		return model.Node{}, err
	}
	a := s.audit.Entry(p, "", actionCohort, n.Name)
	a.Detail = model.AuditDetail(map[string]any{"joined": member, "left": !member})
	if _, err := s.store.SetCohort(ctx, n.ID, member, a); err != nil {
		s.audit.RecordRefusal(ctx, p, actionCohort, n.Name, err)
		return model.Node{}, fmt.Errorf("node %q: %w", ref, rosterRefused(err))
	}
	if n.Cohort = member; member {
		s.awaitJoin(ctx, n)
	}
	return n, nil
}

// rosterRefused converts the barrier's error for a full roster to a user-facing problem.
func rosterRefused(err error) error {
	if errors.Is(err, barrier.ErrInvalid) {
		return model.Malformed("", "cohort", "cohort_full", "the cohort can have at most %d nodes", barrier.MaxMembers)
	}
	return err
}

// readRoster returns the current cohort members. Concurrent callers share one read.
func (s *Nodes) readRoster(ctx context.Context) (barrier.Roster, error) {
	if s.cohort == nil {
		return barrier.Roster{}, nil
	}
	return s.rosters.Do(ctx, func(ctx context.Context) (barrier.Roster, error) {
		row, err := s.cohort.Current(ctx)
		if err != nil {
			return barrier.Roster{}, fmt.Errorf("reading the cohort: %w", err)
		}
		return row.Roster, nil
	})
}

// NodeSelf returns the calling node's ID, name and cohort membership, and the fleet's recipient.
func (s *Nodes) NodeSelf(ctx context.Context, p model.Principal) (nodeproto.Self, error) {
	if err := model.RequireNode(p); err != nil {
		return nodeproto.Self{}, err
	}
	roster, err := s.readRoster(ctx)
	if err != nil {
		return nodeproto.Self{}, err
	}
	return nodeproto.Self{
		ID: p.NodeID, Name: p.NodeName, Cohort: roster.Contains(barrier.MemberID(p.NodeID)), SecretRecipient: s.secretRecipient,
	}, nil
}

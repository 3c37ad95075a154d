package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// actionCohort is the audit log action for a node joining or leaving the cohort.
const actionCohort = "cohort.change"

// CreateMember is like CreateNode but also adds the node to the cohort. It takes part from the next
// rollout on. A vote that needs the whole cohort is aborted.
func (s *Nodes) CreateMember(ctx context.Context, p model.Principal, name string) (NewNode, error) {
	return s.createNode(ctx, p, name, true)
}

// DrainNode removes a node, identified by ID or name, from the cohort. It does nothing if the node
// is not a member. Draining aborts a vote in which the node takes part, but the node finishes a
// trial. The caller must be an operator.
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
		s.awaitJoin(ctx, n.ID)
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

// NodeSelf records the calling node's heartbeat, and returns its identity and standing.
func (s *Nodes) NodeSelf(ctx context.Context, p model.Principal) (nodeproto.Self, error) {
	if err := model.RequireNode(p); err != nil {
		return nodeproto.Self{}, err
	}
	census, err := s.presence.lastCensus(ctx)
	if err != nil {
		return nodeproto.Self{}, err
	}
	member, err := s.presence.membership.has(ctx, p.NodeID, census.cohort)
	if err != nil {
		return nodeproto.Self{}, err
	}
	// A node that is drained during a trial finishes it.
	t := s.state.Trial()
	onTrial := t.Concerns(p.NodeID) && t.Rollout.OnTrial()
	self := nodeproto.Self{
		ID: p.NodeID, Name: p.NodeName, Cohort: member || onTrial, SecretRecipient: s.secretRecipient,
		Heartbeat: len(census.Nodes) <= heartbeatFleet+heartbeatMargin,
	}
	if self.Heartbeat {
		s.presence.Contact(p)
	}
	if n := census.Node(p.NodeID); n != nil && n.Fenced {
		self.Outdated = n.Acked.ContentHash
	}
	return self, nil
}

// WasRemoved reports whether a token that failed authentication belonged to a removed node.
func (s *Nodes) WasRemoved(ctx context.Context, token string) (bool, error) {
	// The caller is not authenticated, so all such callers share one database connection.
	select {
	case s.removalLookup <- struct{}{}:
		defer func() { <-s.removalLookup }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	return s.presence.membership.store.WasRemoved(ctx, access.HashSecret(token))
}

package fleet

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
)

const (
	// unreachableAfter is longer than any long poll or retry delay of a node.
	unreachableAfter = nodeproto.MaxBackoff + 10*time.Second
	// contactInterval limits how often a member's rollout requests update its last contact.
	contactInterval = 20 * time.Second
	// reconnectTime is how long members get to reach a control plane that has just started.
	reconnectTime = 10 * time.Second
)

// Presence decides which nodes are unreachable.
type Presence struct {
	store   Store
	cohort  model.Cohort // may be nil
	clock   *model.Clock
	reports *Reports

	// listening is the time since which this process has been able to record contact with nodes.
	listening atomic.Pointer[time.Time]
}

// SetListening records whether this process can record contact with nodes. Silence proves nothing
// while it cannot.
func (s *Presence) SetListening(ok bool) {
	if ok {
		s.listening.CompareAndSwap(nil, new(s.clock.Now()))
	} else {
		s.listening.Store(nil)
	}
}

// Unreachable reports whether a node that was seen before is known to have gone silent.
func (s *Presence) Unreachable(n *model.Node) bool {
	return !n.LastSeen.IsZero() && s.silentSince(n.LastSeen)
}

// connected reports whether a node has made contact recently, and is not known to have gone silent.
func (s *Presence) connected(n *model.Node) bool {
	return s.clock.DatabaseNow().Sub(n.LastSeen) <= silentAfter && !s.Unreachable(n)
}

// silentSince reports whether a running node would have made contact after t.
func (s *Presence) silentSince(t time.Time) bool {
	since := s.listening.Load()
	return since != nil && s.clock.Now().Sub(*since) > reconnectTime && s.clock.DatabaseNow().Sub(t) > unreachableAfter
}

// neverConnected reports whether a member has had time to start, but has not. Joining the barrier
// is a node's first write that every control plane sees at once, so it takes precedence over
// LastSeen.
func (s *Presence) neverConnected(ctx context.Context, n *model.Node) (bool, error) {
	if !n.LastSeen.IsZero() || !s.silentSince(n.CreatedAt) {
		return false, nil
	}
	view, err := s.cohort.Look(ctx, barrier.MemberID(n.ID))
	if err != nil {
		return false, fmt.Errorf("reading the registration of node %s: %w", n.Name, err)
	}
	return view.Registration.Incarnation == 0, nil
}

// Contact records a request from a cohort member, which may poll for configuration only rarely.
func (s *Presence) Contact(p model.Principal) {
	r, now := s.reports, s.clock.DatabaseNow()
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.node(p.NodeID); h != nil && now.Sub(h.seenAt) > contactInterval {
		r.touch(h, p.From, now)
	}
}

// CheckReachable returns a problem if a member of the roster cannot be expected to vote.
func (s *Presence) CheckReachable(ctx context.Context, roster barrier.Roster) (*model.Problem, error) {
	if err := s.reports.Flush(ctx); err != nil {
		return nil, err
	}
	nodes, err := s.store.ListNodes(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	var names []string
	for _, n := range nodes {
		if !roster.Contains(barrier.MemberID(n.ID)) {
			continue
		}
		absent, err := s.neverConnected(ctx, &n)
		if err != nil {
			return nil, err
		}
		if absent || s.Unreachable(&n) {
			names = append(names, n.Name)
		}
	}
	if names == nil {
		return nil, nil
	}
	return model.NewProblem("rollout", "cohort_unreachable", "the rollout needs the vote of unreachable %s (not seen for over %s): "+
		"restore contact, or run gdn node drain %s", NameNodes(names), unreachableAfter, names[0]), nil
}

// Expected returns the active nodes, except unreachable ones outside the cohort, which may be nil.
func (s *Presence) Expected(ctx context.Context, cohort model.Cohort, active []model.Node) (_ []model.Node, err error) {
	unreachable := func(n model.Node) bool { return s.Unreachable(&n) }
	if !slices.ContainsFunc(active, unreachable) {
		return active, nil
	}
	var row barrier.Row
	if cohort != nil {
		if row, err = cohort.Current(ctx); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(active), func(n model.Node) bool {
		return unreachable(n) && !row.Roster.Contains(barrier.MemberID(n.ID))
	}), nil
}

// LastReports yields the last report of each reachable node that has sent one.
func (s *Presence) LastReports(nodes []model.Node) iter.Seq[*nodeproto.Ack] {
	return func(yield func(*nodeproto.Ack) bool) {
		for _, n := range nodes {
			if n.Acked != nil && !s.Unreachable(&n) && !yield(n.Acked) {
				return
			}
		}
	}
}

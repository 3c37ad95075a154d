package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// CodeUnreachable is the code of the problem that a rollout lacks the nodes that it needs.
const CodeUnreachable = "cohort_unreachable"

// restartGrace is how long a rollout waits for the next process of a member that has stopped.
const restartGrace = 2 * time.Second

// Members returns the whole cohort.
func (c *Census) Members() []*Standing {
	return c.filter(func(n *Standing) bool { return n.Cohort })
}

// A Shortage is the error that fewer than half of the cohort could take part in a trial. Its text
// names no node, because tenants can read it.
type Shortage struct{ Able, Needed, Held int }

func (s *Shortage) Error() string {
	if s.Held > 0 {
		return fmt.Sprintf("its trial needs %s, and %d can take part, with %d on hold; %s",
			plural.Count(s.Needed, "node"), s.Able, s.Held, nodeproto.HowToEndHold)
	}
	return fmt.Sprintf("its trial needs %s, and %d can take part; an operator must start, repair or drain the others",
		plural.Count(s.Needed, "node"), s.Able)
}

// TrialRoster returns the members on which to try a safe change, or a *Shortage.
func (c *Census) TrialRoster() ([]*Standing, error) {
	counted := c.filter(func(n *Standing) bool { return n.Cohort && !n.Gone() })
	needed := max(1, (len(counted)+1)/2)
	// Members that may well fail the trial take part only if there would be none without them.
	able := c.filter(func(n *Standing) bool { return n.Cohort && n.canVote() })
	writable := slices.DeleteFunc(slices.Clone(able), (*Standing).DiskFailed)
	steady := slices.DeleteFunc(slices.Clone(writable), func(n *Standing) bool { return n.restless || n.Version() == 0 })
	for _, roster := range [][]*Standing{steady, writable, able} {
		if len(roster) >= needed {
			return roster, nil
		}
	}
	held := c.filter(func(n *Standing) bool { return n.Cohort && n.Presence == nodeproto.Held })
	return nil, &Shortage{Able: len(able), Needed: needed, Held: len(held)}
}

func (n *Standing) canVote() bool {
	mayBeStarting := n.Presence == nodeproto.NotStarted && n.silence <= n.patience
	followsLive := !n.Presence.Absent() && !n.rejects
	return mayBeStarting || followsLive
}

// DroppedOut reports whether a safe rollout should stop waiting for the member.
func (n *Standing) DroppedOut() bool {
	if n.Presence == nodeproto.Stopped {
		return n.silence > restartGrace
	}
	return !n.canVote()
}

// CannotStore reports whether the member's disk has kept it from serving a version.
func (n *Standing) CannotStore(version uint64) bool {
	return n.DiskFailed() && n.LastError.Version == version && n.Version() != version
}

// CheckReachable returns a problem if a member cannot be expected to vote on a rollout that needs the
// whole cohort. Such a rollout has its own deadline, so it is proposed unless that is hopeless.
func (s *Presence) CheckReachable(ctx context.Context, c *Census) (*model.Problem, error) {
	var names []string
	for _, n := range c.Members() {
		if !c.Unreachable(n) {
			continue
		}
		if n.Presence == nodeproto.NotStarted {
			// Joining the barrier is a node's first write that every control plane sees at once.
			view, err := s.membership.cohort.Look(ctx, barrier.MemberID(n.ID))
			if err != nil {
				return nil, fmt.Errorf("reading the registration of node %s: %w", n.Name, err)
			}
			if view.Registration.Incarnation != 0 {
				continue
			}
		}
		names = append(names, n.Name)
	}
	if names == nil {
		return nil, nil
	}
	return model.NewProblem("rollout", CodeUnreachable, "the rollout needs the vote of unreachable %s (not seen for over %s): "+
		"restore contact, or run gdn node drain %s", NameNodes(names), longPatience, names[0]), nil
}

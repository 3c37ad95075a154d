package fleet

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// MemberStore holds what operators have decided about nodes. The barrier's roster cannot: it omits
// absent members, and is fixed during a trial.
type MemberStore interface {
	// Memberships says, by node ID, which nodes belong to the cohort. A node has an entry from its first
	// change of membership or of the roster. Until then, it is a member if it is on the roster.
	Memberships(ctx context.Context) (map[string]bool, error)
	// Membership returns one entry of Memberships.
	Membership(ctx context.Context, nodeID string) (member, found bool, err error)
	// WasRemoved reports whether a token belonged to a node that an operator has removed.
	WasRemoved(ctx context.Context, tokenHash [32]byte) (bool, error)
}

// membership reads which nodes belong to the cohort.
type membership struct {
	cohort model.Cohort
	store  MemberStore

	reads model.SharedCall[cohortState]
}

type cohortState struct {
	roster  barrier.Roster
	entries map[string]bool
}

func (c cohortState) has(nodeID string) bool {
	if member, found := c.entries[nodeID]; found {
		return member
	}
	return c.roster.Contains(barrier.MemberID(nodeID))
}

func (m *membership) read(ctx context.Context) (cohortState, error) {
	return m.reads.Do(ctx, func(ctx context.Context) (c cohortState, _ error) {
		// In this order, a member that leaves the roster between the reads has its entry.
		row, err := m.cohort.Current(ctx)
		if err != nil {
			return c, fmt.Errorf("reading the cohort: %w", err)
		}
		c.roster = row.Roster
		c.entries, err = m.store.Memberships(ctx)
		return c, err
	})
}

// has reports whether one node belongs to the cohort now. earlier may be of any age.
func (m *membership) has(ctx context.Context, nodeID string, earlier cohortState) (bool, error) {
	member, found, err := m.store.Membership(ctx, nodeID)
	if found || err != nil {
		return member, err
	}
	return earlier.has(nodeID), nil
}

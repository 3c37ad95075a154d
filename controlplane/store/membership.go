package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

// memberships implements fleet.MemberStore. Its rows change only under the cohort's lock.
type memberships struct{ db *DB }

func (s memberships) Memberships(ctx context.Context) (map[string]bool, error) {
	return s.db.single().memberships(ctx)
}

func (s memberships) Membership(ctx context.Context, nodeID string) (member, found bool, err error) {
	err = s.db.single().row(ctx, `SELECT member FROM edge.node_membership WHERE node = $1`, nodeID).Scan(&member)
	if errors.Is(err, sql.ErrNoRows) {
		return false, false, nil
	}
	return member, err == nil, err
}

func (s memberships) WasRemoved(ctx context.Context, tokenHash [32]byte) (removed bool, err error) {
	err = s.db.single().row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.removed_node WHERE hash = $1)`, tokenHash[:]).Scan(&removed)
	return removed, err
}

func (q querier) memberships(ctx context.Context) (map[string]bool, error) {
	entries := map[string]bool{}
	err := q.each(ctx, func(rows *sql.Rows) error {
		var id string
		var member bool
		err := rows.Scan(&id, &member)
		entries[id] = member
		return err
	}, `SELECT node, member FROM edge.node_membership`)
	return entries, err
}

// members returns the set of the cohort's members.
func (q querier) members(ctx context.Context, roster barrier.Roster) (map[string]bool, error) {
	members, err := q.memberships(ctx)
	for _, m := range roster.Members {
		if _, found := members[string(m)]; !found {
			members[string(m)] = true
		}
	}
	maps.DeleteFunc(members, func(_ string, member bool) bool { return !member })
	return members, err
}

// putMembership does nothing if the node does not exist.
func (q querier) putMembership(ctx context.Context, id string, member bool) error {
	_, err := q.exec(ctx, `INSERT INTO edge.node_membership (node, member) SELECT id, CAST($2 AS boolean) FROM edge.node WHERE id = $1
		ON CONFLICT (node) DO UPDATE SET member = excluded.member`, id, member)
	return err
}

// changeMembership adds a node to the cohort or removes it, and reports whether that is a change.
func (q querier) changeMembership(ctx context.Context, id string, member bool) (changed bool, err error) {
	err = q.withCohort(ctx, func(c CohortTx) error {
		row, err := c.Current(ctx)
		if err != nil {
			return err
		}
		members, err := q.members(ctx, row.Roster)
		if err != nil || members[id] == member {
			return err
		}
		if member && len(members) >= barrier.MaxMembers {
			return fmt.Errorf("%w: the cohort is full", barrier.ErrInvalid)
		}
		changed = true
		if err := q.putMembership(ctx, id, member); err != nil {
			return err
		}
		if err := q.updateRoster(ctx, c, row, barrier.MemberID(id), member); err != nil {
			return err
		}
		return failpoint.Hit(failpoint.RosterChanged)
	})
	if err == nil && changed {
		err = q.countRollouts(ctx)
	}
	return changed, err
}

// updateRoster applies a change of membership to the roster, which aborts a vote. If the open rollout
// can do without the change, it is left to the next proposal.
func (q querier) updateRoster(ctx context.Context, c CohortTx, row barrier.Row, node barrier.MemberID, member bool) error {
	ro, roster := row.Rollout, row.Roster
	onTrial := ro != nil && ro.OnTrial()
	if roster.Contains(node) == member || onTrial {
		return nil
	}
	if member && ro != nil && ro.Voting() {
		presentOnly, err := q.rolloutHas(ctx, ro.ID, rollout.PresentOnly)
		if presentOnly || err != nil {
			return err
		}
	}
	next := slices.DeleteFunc(slices.Clone(roster.Members), func(m barrier.MemberID) bool { return m == node })
	if member {
		next = append(next, node)
	}
	if len(next) == 0 {
		_, err := c.EmptyRoster(ctx, roster.Revision)
		return err
	}
	_, err := c.SetRoster(ctx, roster.Revision, next)
	return err
}

// seat makes the chosen members the roster of p, and updates p to match. The others stay in the cohort.
func (q querier) seat(ctx context.Context, c CohortTx, row barrier.Row, p *barrier.Proposal, chosen []barrier.MemberID) error {
	// The barrier refuses such a proposal, or recognises its repetition.
	open := row.Rollout != nil && row.Rollout.Open()
	outOfDate := open || p.RosterRevision != row.Roster.Revision
	if chosen == nil || outOfDate {
		return nil
	}
	members, err := q.members(ctx, row.Roster)
	if err != nil {
		return err
	}
	for _, m := range chosen {
		if !members[string(m)] {
			return fmt.Errorf("%w: node %s has left the cohort", barrier.ErrRoster, m)
		}
	}
	next, err := c.SetRoster(ctx, row.Roster.Revision, chosen)
	if err != nil {
		return err
	}
	p.RosterRevision = next.Revision
	for _, m := range row.Roster.Members {
		if next.Contains(m) {
			continue
		}
		if err := q.putMembership(ctx, string(m), members[string(m)]); err != nil {
			return err
		}
	}
	return nil
}

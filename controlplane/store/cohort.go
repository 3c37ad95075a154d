package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// Pools returns the write and read connection pools, which are the same on Postgres. The caller
// must not close them.
func (db *DB) Pools() (writer, reader *sql.DB) { return db.writer, db.reader }

// Kind returns "postgres" or "sqlite".
func (db *DB) Kind() string { return db.dialect.kind() }

// CohortTx runs barrier store operations inside one of this store's transactions.
type CohortTx interface {
	// Lock takes the cohort's lock. It must be taken before any of this store's locks.
	Lock(ctx context.Context) error
	// Current returns the cohort's row as the transaction sees it.
	Current(ctx context.Context) (barrier.Row, error)
	// Propose and SetRoster behave as in barrier.Proposing.
	Propose(ctx context.Context, p barrier.Proposal) (barrier.Rollout, error)
	SetRoster(ctx context.Context, revision uint64, members []barrier.MemberID) (barrier.Roster, error)
	// EmptyRoster removes all members from the roster.
	EmptyRoster(ctx context.Context, revision uint64) (barrier.Roster, error)
	// Advance sets the committed pointer to p. It can return barrier.ErrInvalid or a
	// *barrier.OpenError.
	Advance(ctx context.Context, p barrier.Pointer) error
	// Raise ensures that future generations exceed generation. It can return a *barrier.OpenError.
	Raise(ctx context.Context, generation uint64) error
}

// JoinCohort makes the store update a cohort in the same transactions as its own data. The function
// in binds the cohort to a write transaction. Call JoinCohort once, before using the DB.
func (db *DB) JoinCohort(in func(tx *sql.Tx) CohortTx) { db.cohort = in }

var errNoCohort = errors.New("the store is not set up for coordinated rollouts: call JoinCohort first")

// withCohort runs f with the cohort locked and converts barrier errors to those of package model.
func (q querier) withCohort(ctx context.Context, f func(CohortTx) error) error {
	if q.cohort == nil {
		return errNoCohort
	}
	restore, err := q.dialect.keepTimeout(ctx, q)
	if err != nil {
		return err
	}
	c := q.cohort()
	if err = c.Lock(ctx); err == nil {
		err = f(c)
	}
	if err != nil {
		return cohortError(err)
	}
	// Restore the statement timeout, because writing a payload may take longer than the cohort
	// allows.
	return restore()
}

func cohortError(err error) error {
	if open, ok := errors.AsType[*barrier.OpenError](err); ok {
		return &model.RolloutOpenError{Rollout: open.Rollout}
	}
	if errors.Is(err, barrier.ErrRoster) || errors.Is(err, barrier.ErrStale) {
		return fmt.Errorf("%w: %w", model.ErrConflict, err)
	}
	return err
}

// SetCohort implements fleet.Store.
func (db *DB) SetCohort(ctx context.Context, nodeID string, member bool, a model.AuditEntry) (changed bool, err error) {
	err = db.write(ctx, func(q querier) error {
		changed, err = q.changeMembership(ctx, nodeID, member)
		if err != nil {
			return err
		}
		var one int
		if err := q.row(ctx, `SELECT 1 FROM edge.node WHERE id = $1`, nodeID).Scan(&one); err != nil {
			return missing(err)
		}
		if !changed {
			return nil
		}
		return q.appendAudit(ctx, a)
	})
	if err != nil {
		return false, fmt.Errorf("change the cohort membership of node %s: %w", nodeID, err)
	}
	return changed, nil
}

// AdoptLive implements rollout.Store.
func (db *DB) AdoptLive(ctx context.Context) error {
	err := db.write(ctx, func(q querier) error { return q.withCohort(ctx, q.adopt(ctx)) })
	if err != nil {
		return fmt.Errorf("record the live snapshot as the starting point for rollouts: %w", err)
	}
	return nil
}

// adopt returns a function that sets the cohort's committed pointer to the live snapshot, unless
// the cohort already has a pointer or an open rollout.
func (q querier) adopt(ctx context.Context) func(CohortTx) error {
	return func(c CohortTx) error {
		row, err := c.Current(ctx)
		if err != nil || !row.Committed.IsZero() || row.Rollout != nil && row.Rollout.Open() {
			return err
		}
		var (
			p    barrier.Pointer
			hash string
		)
		err = missing(q.row(ctx, `SELECT p.generation, s.version, s.content_hash
			FROM edge.platform p JOIN edge.snapshot s ON s.activated_at IS NOT NULL`).Scan(&p.Generation, &p.Version, &hash))
		if errors.Is(err, model.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		// Aborted rollouts may already have used higher generations.
		p.Generation = max(p.Generation, row.Generation+1)
		p.Digest = barrier.Digest(nodeproto.CandidateDigest(hash))
		return c.Advance(ctx, p)
	}
}

// advance sets the cohort's committed pointer to p's activation. It does nothing without a cohort.
func (q querier) advance(ctx context.Context, p model.Publication) error {
	if q.cohort == nil {
		return nil
	}
	err := q.withCohort(ctx, func(c CohortTx) error {
		return c.Advance(ctx, barrier.Pointer{
			Generation: p.Activation.Generation, Version: p.Activation.Version,
			Digest: barrier.Digest(nodeproto.CandidateDigest(p.Activation.ContentHash)),
		})
	})
	if errors.Is(err, barrier.ErrInvalid) {
		err = fmt.Errorf("%w: %w", model.ErrConflict, err)
	}
	if err != nil {
		return err
	}
	return failpoint.Hit(failpoint.PublishAdvanced)
}

// raise ensures that the cohort's future generations exceed generation. It does nothing without a
// cohort.
func (q querier) raise(ctx context.Context, generation uint64) error {
	if q.cohort == nil {
		return nil
	}
	return q.withCohort(ctx, func(c CohortTx) error { return c.Raise(ctx, generation) })
}

// countRollouts increments the counter that processes watch to detect rollout transitions.
func (q querier) countRollouts(ctx context.Context) error {
	q.touch()
	_, err := q.exec(ctx, `UPDATE edge.platform SET rollouts = rollouts + 1`)
	return err
}

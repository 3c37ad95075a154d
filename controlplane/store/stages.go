package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func (q querier) insertStages(ctx context.Context, id barrier.RolloutID, members [][]barrier.MemberID) error {
	if len(members) == 0 {
		return nil
	}
	_, err := q.exec(ctx, `INSERT INTO edge.rollout_stages (rollout, members, started) VALUES ($1, $2, 1)`,
		string(id), jsonColumn{&members})
	return err
}

func (q querier) stages(ctx context.Context, id barrier.RolloutID) (barrier.Stages, error) {
	var s barrier.Stages
	err := q.row(ctx, `SELECT members, started FROM edge.rollout_stages WHERE rollout = $1`, string(id)).
		Scan(jsonColumn{&s.Members}, &s.Started)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return barrier.Stages{}, fmt.Errorf("read the stages of rollout %s: %w", id, err)
	}
	return s, nil
}

// RolloutStages implements rollout.Store.
func (db *DB) RolloutStages(ctx context.Context, id barrier.RolloutID) (barrier.Stages, error) {
	return db.single().stages(ctx, id)
}

// StartedStages implements rollout.Store.
func (db *DB) StartedStages(ctx context.Context, id barrier.RolloutID) (started int, err error) {
	err = db.single().row(ctx, `SELECT started FROM edge.rollout_stages WHERE rollout = $1`, string(id)).Scan(&started)
	return started, missing(err)
}

// StartStage implements rollout.Store.
func (db *DB) StartStage(ctx context.Context, r barrier.Ref, t barrier.Token, stage int, a model.AuditEntry) error {
	return db.write(ctx, func(q querier) error {
		return q.withCohort(ctx, func(c CohortTx) error {
			row, err := c.Current(ctx)
			if err != nil {
				return err
			}
			before, err := q.stages(ctx, r.ID)
			if err != nil {
				return err
			}
			after, err := before.Start(row, r, t, stage)
			if err != nil || after.Started == before.Started {
				return err
			}
			if _, err := q.exec(ctx, `UPDATE edge.rollout_stages SET started = $1 WHERE rollout = $2`, after.Started, string(r.ID)); err != nil {
				return err
			}
			return q.appendAudit(ctx, a)
		})
	})
}

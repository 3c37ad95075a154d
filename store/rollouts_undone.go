package store

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
)

// undoneRollouts implements rollout.UndoStore.
type undoneRollouts struct{ db *DB }

func (s undoneRollouts) MarkUndone(ctx context.Context, id barrier.RolloutID) error {
	return s.db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `INSERT INTO edge.undone_rollout (rollout) VALUES ($1) ON CONFLICT DO NOTHING`, string(id))
		return err
	})
}

func (s undoneRollouts) IsUndone(ctx context.Context, id barrier.RolloutID) (undone bool, err error) {
	err = s.db.single().row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.undone_rollout WHERE rollout = $1)`, string(id)).Scan(&undone)
	return undone, err
}

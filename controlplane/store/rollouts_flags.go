package store

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// rolloutFlags implements rollout.FlagStore.
type rolloutFlags struct{ db *DB }

func (s rolloutFlags) Set(ctx context.Context, id barrier.RolloutID, f rollout.Flag) error {
	return s.db.write(ctx, func(q querier) error { return q.flagRollout(ctx, id, f) })
}

func (s rolloutFlags) Has(ctx context.Context, id barrier.RolloutID, f rollout.Flag) (bool, error) {
	return s.db.single().rolloutHas(ctx, id, f)
}

func (q querier) flagRollout(ctx context.Context, id barrier.RolloutID, f rollout.Flag) error {
	_, err := q.exec(ctx, `INSERT INTO edge.rollout_flag (rollout, flag) VALUES ($1, $2) ON CONFLICT DO NOTHING`, string(id), string(f))
	return err
}

func (q querier) rolloutHas(ctx context.Context, id barrier.RolloutID, f rollout.Flag) (has bool, err error) {
	err = q.row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.rollout_flag WHERE rollout = $1 AND flag = $2)`, string(id), string(f)).Scan(&has)
	return has, err
}

package store

import (
	"context"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
)

// bakeHarm implements rollout.HarmActionStore.
type bakeHarm struct{ db *DB }

func (s bakeHarm) HarmAction(ctx context.Context) (rollout.HarmAction, error) {
	var action string
	err := s.db.single().row(ctx, `SELECT on_bake_harm FROM edge.platform`).Scan(&action)
	return rollout.HarmAction(action), during("read the setting on_bake_harm", err)
}

func (s bakeHarm) SetHarmAction(ctx context.Context, action rollout.HarmAction, a model.AuditEntry) error {
	err := s.db.write(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.platform SET on_bake_harm = $1`, string(action))
	}, a)
	return during("save the setting on_bake_harm", err)
}

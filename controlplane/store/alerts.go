package store

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/alert"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// alertLedger implements alert.Store.
type alertLedger struct{ db *DB }

func (s alertLedger) Ledger(ctx context.Context) (l alert.Ledger, revision int64, err error) {
	err = missing(s.db.single().row(ctx, `SELECT ledger, revision FROM edge.alert_ledger`).Scan(jsonColumn{&l}, &revision))
	if errors.Is(err, model.ErrNotFound) {
		return alert.Ledger{}, 0, nil
	}
	return l, revision, during("read the announced problems", err)
}

func (s alertLedger) SaveLedger(ctx context.Context, l alert.Ledger, revision int64, events []rollout.RolloutEvent) error {
	return during("store the announced problems", s.db.write(ctx, func(q querier) error {
		err := q.execFound(ctx, `
			INSERT INTO edge.alert_ledger AS stored (id, revision, ledger) VALUES (1, $1, $2)
			ON CONFLICT (id) DO UPDATE SET revision = excluded.revision, ledger = excluded.ledger
			WHERE stored.revision = $3`, revision+1, jsonColumn{&l}, revision)
		if errors.Is(err, model.ErrNotFound) {
			return model.ErrConflict
		}
		if err != nil {
			return err
		}
		for _, e := range events {
			if err := q.queueEvent(ctx, e); err != nil {
				return err
			}
		}
		return nil
	}))
}

package store

import (
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Replay implements publish.Store.
func (db *DB) Replay(ctx context.Context, userID, key string, now time.Time) (model.Replay, error) {
	r := model.Replay{UserID: userID, Key: key}
	var request []byte
	err := db.single().row(ctx, `SELECT request, answer, at FROM edge.replay WHERE user_id = $1 AND key = $2 AND at > $3`,
		userID, key, timeArg(now.Add(-model.ReplayAge))).Scan(&request, &r.Answer, timeColumn{&r.At})
	if err != nil {
		return model.Replay{}, fmt.Errorf("read the result for idempotency key %q: %w", key, missing(err))
	}
	copy(r.Request[:], request)
	return r, nil
}

// PutReplay implements publish.Store.
func (db *DB) PutReplay(ctx context.Context, r model.Replay) error {
	return db.write(ctx, func(q querier) error { return q.insertReplay(ctx, r) })
}

// insertReplay stores r and deletes results beyond the age and count limits.
func (q querier) insertReplay(ctx context.Context, r model.Replay) error {
	_, err := q.exec(ctx, `DELETE FROM edge.replay WHERE at <= $1`, timeArg(r.At.Add(-model.ReplayAge)))
	if err == nil {
		_, err = q.exec(ctx, `
			INSERT INTO edge.replay (user_id, key, request, answer, at) VALUES ($1, $2, $3, $4, $5)`,
			r.UserID, r.Key, r.Request[:], string(r.Answer), timeArg(r.At))
		err = q.identity(err)
	}
	if err == nil {
		_, err = q.exec(ctx, `DELETE FROM edge.replay WHERE at <= (SELECT at FROM edge.replay ORDER BY at DESC LIMIT 1 OFFSET $1)`,
			model.MaxReplays)
	}
	if err != nil {
		return fmt.Errorf("store the result for idempotency key %q: %w", r.Key, err)
	}
	return nil
}

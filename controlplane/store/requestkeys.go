package store

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/idempotency"
)

// requestKeys implements idempotency.Store.
type requestKeys struct{ db *DB }

func (s requestKeys) Find(ctx context.Context, id []byte, since time.Time) (idempotency.Row, error) {
	r := idempotency.Row{ID: id}
	err := s.db.single().row(ctx, `SELECT user_id, request, response, at FROM edge.request_key WHERE id = $1 AND at > $2`,
		id, timeArg(since)).Scan(&r.UserID, &r.Request, &r.Response, timeColumn{&r.At})
	if errors.Is(err, sql.ErrNoRows) {
		return r, idempotency.ErrUnknown
	}
	return r, during("look up the idempotency key", err)
}

func (s requestKeys) Finish(ctx context.Context, r idempotency.Row) error {
	return during("store the response for the idempotency key", s.db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `DELETE FROM edge.request_key WHERE at <= $1`, timeArg(r.At.Add(-idempotency.MaxAge)))
		if err != nil {
			return err
		}
		_, err = q.exec(ctx, `
			INSERT INTO edge.request_key AS k (id, user_id, request, response, at) VALUES ($1, $2, $3, $4, $5)
			ON CONFLICT (id) DO UPDATE SET response = excluded.response WHERE k.request = excluded.request`,
			r.ID, r.UserID, r.Request, r.Response, timeArg(r.At))
		if err != nil {
			return err
		}
		_, err = q.exec(ctx, `DELETE FROM edge.request_key WHERE user_id = $1
			AND at < (SELECT at FROM edge.request_key WHERE user_id = $1 ORDER BY at DESC LIMIT 1 OFFSET $2)`,
			r.UserID, idempotency.MaxPerUser-1)
		return err
	}))
}

// claim stores c, which may be nil, or replaces an expired row. On PostgreSQL it waits for a
// concurrent claim of the same key, so it must precede the transaction's other locks.
func (q querier) claim(ctx context.Context, c *idempotency.Claim) error {
	if c == nil {
		return nil
	}
	n, err := q.exec(ctx, `
		INSERT INTO edge.request_key AS k (id, user_id, request, at) VALUES ($1, $2, $3, $4)
		ON CONFLICT (id) DO UPDATE SET request = excluded.request, response = NULL, at = excluded.at WHERE k.at <= $5`,
		c.ID, c.UserID, c.Request, timeArg(c.At), timeArg(c.At.Add(-idempotency.MaxAge)))
	if err == nil && n == 0 {
		return idempotency.ErrInUse
	}
	return err
}

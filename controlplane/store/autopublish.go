package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// AutoPublishOverrides implements autopublish.Store.
func (db *DB) AutoPublishOverrides(ctx context.Context) (map[string]string, error) {
	modes := map[string]string{}
	return modes, during("read auto_publish overrides", db.single().each(ctx, func(r *sql.Rows) error {
		var id, mode string
		err := r.Scan(&id, &mode)
		modes[id] = mode
		return err
	}, `SELECT id, auto_publish FROM edge.workspace WHERE auto_publish <> 'inherit'`))
}

// SetAutoPublish implements autopublish.Store.
func (db *DB) SetAutoPublish(ctx context.Context, ws, mode string, a model.AuditEntry) error {
	return during("set auto_publish of workspace "+ws, db.write(ctx, func(q querier) error {
		return missing(q.row(ctx, `UPDATE edge.workspace SET auto_publish = $1 WHERE id = $2 RETURNING 1`, mode, ws).Scan(new(int)))
	}, a))
}

// ClaimAutoPublish implements autopublish.Store.
func (db *DB) ClaimAutoPublish(ctx context.Context, generation uint64, now, until time.Time) (bool, error) {
	var n int64
	err := db.write(ctx, func(q querier) (err error) {
		n, err = q.exec(ctx, `
			INSERT INTO edge.auto_publish (one, generation, expires_at) VALUES (1, $1, $2)
			ON CONFLICT (one) DO UPDATE SET generation = excluded.generation, expires_at = excluded.expires_at
			WHERE auto_publish.generation < excluded.generation OR auto_publish.expires_at <= $3`,
			int64(generation), timeArg(until), timeArg(now))
		return err
	})
	return n == 1 && err == nil, during("claim automatic publishing", err)
}

// WithholdZones implements autopublish.Store.
func (db *DB) WithholdZones(ctx context.Context, attempts []model.ZoneAttempt) error {
	return during("record the zones that automatic publishing withheld", db.write(ctx, func(q querier) error {
		for _, a := range attempts {
			// The zone's ID is the key, so each zone has at most one such row. No version clears it yet.
			_, err := q.exec(ctx, `
				INSERT INTO edge.zone_attempt (id, zone_id, version, rollout, edits, cleared_by, reason, withheld)
				VALUES ($1, $2, $3, '', $4, 0, $5, TRUE)
				ON CONFLICT (id) DO UPDATE SET version = excluded.version, edits = excluded.edits, cleared_by = 0, reason = excluded.reason`,
				string(a.Zone), string(a.Zone), int64(a.Version), a.Edits, a.Reason)
			if err != nil {
				return err
			}
		}
		return nil
	}))
}

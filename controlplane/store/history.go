package store

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

const snapshotColumns = `version, parent_version, content_hash, created_by, message, created_at, zones, bytes, key_id, activated_at, pruned_at`

// listedParent is the SQL expression for the parent of the version s. If retention has deleted that
// row, it is the nearest ancestor that has one; see unlistable.
const listedParent = `(SELECT coalesce(max(p.version), 0) FROM edge.snapshot p WHERE p.version <= s.parent_version)`

// Live implements live.Store.
func (db *DB) Live(ctx context.Context) (model.SnapshotRow, error) {
	rows, err := db.snapshots(ctx, ` WHERE activated_at IS NOT NULL`)
	if err != nil {
		return model.SnapshotRow{}, fmt.Errorf("live snapshot: %w", err)
	}
	if len(rows) == 0 {
		return model.SnapshotRow{}, fmt.Errorf("live snapshot: %w", model.ErrNotFound)
	}
	return rows[0], nil
}

// SnapshotByVersion implements live.Store.
func (db *DB) SnapshotByVersion(ctx context.Context, version uint64) (model.SnapshotRow, error) {
	rows, err := db.snapshots(ctx, ` WHERE version = $1`, int64(version))
	if err != nil {
		return model.SnapshotRow{}, fmt.Errorf("snapshot version %d: %w", version, err)
	}
	if len(rows) == 0 {
		return model.SnapshotRow{}, fmt.Errorf("snapshot version %d: %w", version, model.ErrNotFound)
	}
	return rows[0], nil
}

// Activated implements live.Store.
func (db *DB) Activated(ctx context.Context, epoch, generation uint64) (version uint64, contentHash string, err error) {
	err = db.single().row(ctx, `
		SELECT s.version, s.content_hash FROM edge.activation a JOIN edge.snapshot s ON s.version = a.version
		WHERE a.epoch = $1 AND a.generation = $2
		UNION
		SELECT version, content_hash FROM edge.rollout WHERE epoch = $1 AND generation = $2 AND provisional IS NOT NULL`,
		int64(epoch), int64(generation)).Scan(&version, &contentHash)
	if err != nil {
		return 0, "", fmt.Errorf("look up generation %d of epoch %d: %w", generation, epoch, missing(err))
	}
	return version, contentHash, nil
}

// History implements fleet.TrafficHistoryStore.
func (db *DB) History(ctx context.Context, p model.Page) ([]model.SnapshotRow, error) {
	return db.history(ctx, where{}, p)
}

func (db *DB) history(ctx context.Context, w where, p model.Page) ([]model.SnapshotRow, error) {
	if err := checkPage(p); err != nil {
		return nil, fmt.Errorf("history: %w", err)
	}
	if p.After != "" {
		version, err := strconv.ParseInt(p.After, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("list history from page cursor %q: %w", p.After, model.ErrNotFound)
		}
		w.and(`version < ?`, version)
	}
	rows, err := db.snapshots(ctx, w.String()+` ORDER BY version DESC LIMIT `+w.arg(p.Limit), w.args...)
	if err != nil {
		return nil, fmt.Errorf("history: %w", err)
	}
	return rows, nil
}

// snapshots reads the rows selected by the SQL suffix tail, and their activations, in one
// transaction.
func (db *DB) snapshots(ctx context.Context, tail string, args ...any) ([]model.SnapshotRow, error) {
	var rows []model.SnapshotRow
	err := db.read(ctx, func(q querier) error {
		err := q.each(ctx, func(r *sql.Rows) error {
			var s model.SnapshotRow
			err := r.Scan(&s.Version, &s.ParentVersion, &s.ContentHash, &s.CreatedBy, &s.Message, timeColumn{&s.CreatedAt},
				&s.Zones, &s.Bytes, &s.KeyID, timeColumn{&s.ActivatedAt}, timeColumn{&s.PrunedAt})
			rows = append(rows, s)
			return err
		}, `SELECT `+snapshotColumns+` FROM edge.snapshot`+tail, args...)
		if err != nil || len(rows) == 0 {
			return err
		}
		return q.addActivations(ctx, rows)
	})
	return rows, err
}

// addActivations fills in the activation fields of rows.
func (q querier) addActivations(ctx context.Context, rows []model.SnapshotRow) error {
	byVersion := make(map[uint64]*model.SnapshotRow, len(rows))
	versions := make([]any, len(rows))
	for i := range rows {
		byVersion[rows[i].Version] = &rows[i]
		versions[i] = int64(rows[i].Version)
	}
	return q.each(ctx, func(r *sql.Rows) error {
		var (
			version    uint64
			generation uint64
			last       model.SnapshotRow
		)
		if err := r.Scan(&version, &last.Epoch, &generation, &last.Kind, &last.Activation); err != nil {
			return err
		}
		s := byVersion[version]
		s.Epoch, s.Kind, s.Activation = last.Epoch, last.Kind, last.Activation
		s.Generations = append(s.Generations, generation)
		return nil
	}, `SELECT version, epoch, generation, kind, signed FROM edge.activation WHERE version IN (`+places(len(rows), 1)+`)
		ORDER BY epoch, generation`, versions...)
}

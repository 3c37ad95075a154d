package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// unmarkedRollback is an activation that replaced the version undone with an older one.
type unmarkedRollback struct{ epoch, generation, version, undone int64 }

// markRollbacks records the edits that were rolled back before releases recorded them, so that they
// are not published again without consent. It needs the zone history, and can be resumed.
func (db *DB) markRollbacks(ctx context.Context) error {
	var pending []unmarkedRollback
	err := db.single().each(ctx, func(rows *sql.Rows) error {
		var r unmarkedRollback
		err := rows.Scan(&r.epoch, &r.generation, &r.version, &r.undone)
		pending = append(pending, r)
		return err
	}, `SELECT epoch, generation, version, undone FROM edge.unmarked_rollback`)
	for i := 0; err == nil && i < len(pending); i++ {
		err = db.markRollback(ctx, pending[i])
	}
	return during("mark the zones that were rolled back", err)
}

func (db *DB) markRollback(ctx context.Context, r unmarkedRollback) error {
	attempts, err := db.undoneBy(ctx, r)
	if err != nil {
		return fmt.Errorf("version %d: %w", r.undone, err)
	}
	return db.write(ctx, func(q querier) error {
		n, err := q.exec(ctx, `DELETE FROM edge.unmarked_rollback WHERE epoch = $1 AND generation = $2`, r.epoch, r.generation)
		if err != nil || n == 0 {
			return err // another process was first
		}
		return q.recordAttempts(ctx, "", &model.ZoneRecord{RolledBack: attempts})
	})
}

// undoneBy returns the edits that r undid, except in zones that have been published again since.
func (db *DB) undoneBy(ctx context.Context, r unmarkedRollback) ([]model.ZoneAttempt, error) {
	restored, err := db.readableSnapshot(ctx, r.version, nil)
	if restored == nil {
		return nil, err
	}
	undone, err := db.readableSnapshot(ctx, r.undone, restored)
	if undone == nil {
		return nil, err
	}
	published := map[zone.ID]bool{}
	err = db.single().each(bulk(ctx), func(rows *sql.Rows) error {
		var id zone.ID
		err := rows.Scan(&id)
		published[id] = true
		return err
	}, `SELECT DISTINCT zone_id FROM edge.zone_version WHERE version >= $1
		AND version IN (SELECT version FROM edge.activation WHERE (epoch, generation) > ($2, $3))`, r.undone, r.epoch, r.generation)
	if err != nil {
		return nil, err
	}
	attempts, err := history.UndoneEdits(restored, undone)
	return slices.DeleteFunc(attempts, func(a model.ZoneAttempt) bool { return published[a.Zone] }), err
}

// readableSnapshot returns the content of a version, or nil if it is pruned or damaged.
func (db *DB) readableSnapshot(ctx context.Context, version int64, similar *snapshot.Snapshot) (*snapshot.Snapshot, error) {
	sealed, err := db.Sealed(ctx, uint64(version))
	if _, damaged := errors.AsType[*archive.DamageError](err); damaged || errors.Is(err, model.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	snap, _ := seal.ReadUnverified(sealed, similar) // nil if it does not parse
	return snap, nil
}

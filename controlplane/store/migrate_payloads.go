package store

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// migratePayloads moves payloads that older builds stored whole into chunks, and records which zones
// each version changed. Each version has its own transaction and is readable in both forms, so the
// work can be interrupted and resumed.
func (db *DB) migratePayloads(ctx context.Context) error {
	var pending []model.SnapshotRow
	err := db.single().each(bulk(ctx), func(r *sql.Rows) error {
		var row model.SnapshotRow
		err := r.Scan(&row.Version, &row.ParentVersion)
		pending = append(pending, row)
		return err
	}, `SELECT version, parent_version FROM edge.snapshot WHERE length(payload) > 0 ORDER BY version`)
	if err != nil {
		return fmt.Errorf("list the snapshots to migrate: %w", err)
	}
	var last *snapshot.Snapshot
	for _, row := range pending {
		// ErrNotFound means that the version was pruned concurrently.
		if last, err = db.migratePayload(ctx, row, last); err != nil && !errors.Is(err, model.ErrNotFound) {
			return fmt.Errorf("migrate snapshot version %d: %w", row.Version, err)
		}
	}
	return nil
}

// migratePayload migrates one version and returns its content, which is usually the next version's
// parent. A payload that does not parse is preserved, without a zone history.
func (db *DB) migratePayload(ctx context.Context, row model.SnapshotRow, parent *snapshot.Snapshot) (*snapshot.Snapshot, error) {
	sealed, err := db.Sealed(ctx, row.Version)
	if err != nil {
		return nil, err
	}
	if parent == nil || parent.Meta().Version != row.ParentVersion {
		stored, err := db.Sealed(ctx, row.ParentVersion)
		if err != nil && !errors.Is(err, model.ErrNotFound) {
			return nil, err
		}
		parent, _ = seal.ReadUnverified(stored, parent) // without a parent, every zone counts as added
	}
	var record model.ZoneRecord
	snap, err := seal.ReadUnverified(sealed, parent)
	if err == nil {
		record.Changed = model.ChangedZones(parent, snap)
	}
	err = db.write(ctx, func(q querier) error {
		if err := q.lockPlatform(ctx); err != nil {
			return err
		}
		if err := q.recordZones(ctx, row.Version, "", &record); err != nil {
			return err
		}
		return q.replaceWithChunks(ctx, sealed)
	})
	if err != nil {
		return nil, err
	}
	return snap, failpoint.Hit(failpoint.PayloadCommitted)
}

func (q querier) replaceWithChunks(ctx context.Context, s seal.Sealed) error {
	root, err := q.putPayload(ctx, s.Payload)
	if err != nil {
		return err
	}
	stored, err := q.readPayload(ctx, root)
	if err != nil {
		return err
	}
	if !bytes.Equal(stored, s.Payload) {
		return errors.New("the stored chunks differ from the payload")
	}
	_, err = q.exec(bulk(ctx), `
		UPDATE edge.snapshot SET payload = $1, chunks = $2, written = `+nextWritten+`
		WHERE version = $3 AND signature = $4 AND pruned_at IS NULL`,
		[]byte{}, root, int64(s.Version), s.Signature)
	if err != nil {
		return err
	}
	return failpoint.Hit(failpoint.PayloadMoved)
}

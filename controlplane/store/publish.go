package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
)

// Platform implements fleet.Store.
func (db *DB) Platform(ctx context.Context) (model.Platform, error) {
	var p model.Platform
	var (
		a                          model.AheadNode
		epoch, generation, version sql.Null[int64]
	)
	err := db.single().row(ctx, `
		SELECT p.id, p.epoch, p.generation, a.epoch, a.generation, a.version, a.node, a.signed, a.seen_at
		FROM edge.platform p LEFT JOIN edge.ahead a ON a.one = p.one`).
		Scan(&p.ID, &p.Epoch, &p.Generation, &epoch, &generation, &version,
			textColumn{&a.Node}, textColumn{(*string)(&a.Activation)}, timeColumn{&a.SeenAt})
	if err != nil {
		return p, fmt.Errorf("read platform: %w", err)
	}
	if epoch.Valid {
		a.Epoch, a.Generation, a.Version = uint64(epoch.V), uint64(generation.V), uint64(version.V)
		p.Ahead = &a
	}
	return p, nil
}

// Revisions implements live.Store.
func (db *DB) Revisions(ctx context.Context) (model.Revisions, error) {
	var r model.Revisions
	err := db.single().row(ctx, `
		SELECT p.epoch, p.generation, p.directory, p.rollouts, l.head, l.head_id, (SELECT sequence FROM edge.managed_head), `+db.dialect.clock()+`
		FROM edge.platform p JOIN edge.purge_log l ON l.one = p.one`).
		Scan(&r.Epoch, &r.Generation, &r.Directory, &r.Rollouts, &r.Purges.Sequence, &r.Purges.ID, &r.Managed, timeColumn{&r.Now})
	if err != nil {
		return r, fmt.Errorf("read revisions: %w", err)
	}
	return r, nil
}

// NextVersion implements publish.Store. It commits immediately, so the number is not reused
// if the caller later fails.
func (db *DB) NextVersion(ctx context.Context) (uint64, error) {
	var version uint64
	err := db.write(ctx, func(q querier) error {
		if err := q.row(ctx, q.dialect.nextVersion()).Scan(&version); err != nil {
			return err
		}
		return failpoint.Hit(failpoint.VersionTaken)
	})
	if err == nil {
		err = failpoint.Hit(failpoint.VersionCommitted)
	}
	if err != nil {
		return 0, fmt.Errorf("allocate a version: %w", err)
	}
	return version, nil
}

// Publish implements publish.Store. It returns ErrExists if the version to insert exists,
// ErrNotFound if the version to activate does not, and ErrConflict if the activation is not in the
// platform's epoch.
func (db *DB) Publish(ctx context.Context, p model.Publication) error {
	return batch{db: db}.Publish(ctx, p)
}

func (b batch) Publish(ctx context.Context, p model.Publication) error {
	if err := checkPublication(p); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	contents, err := b.encode()
	if err != nil {
		return err
	}
	act := p.Activation
	err = b.db.write(ctx, func(q querier) error {
		if err := failpoint.Hit(failpoint.PublishBegin); err != nil {
			return err
		}
		// Every publisher locks the cohort first and the platform row second.
		if err := q.advance(ctx, p); err != nil {
			return err
		}
		request := change.Publication{Epoch: act.Epoch, Generation: act.Generation, To: act.Version, Rollback: act.Kind == seal.KindRollback, At: p.At}
		if err := b.noteRequest(ctx, q, p.By, request, p.Zones); err != nil {
			return err
		}
		if err := q.publish(ctx, p); err != nil {
			return err
		}
		if err := b.move(ctx, q, contents, change.Progress{State: change.Published, UpdatedAt: p.At, Version: act.Version, Epoch: act.Epoch, Generation: act.Generation}); err != nil {
			return err
		}
		if err := q.takeEffect(ctx, b.changes, act.Version); err != nil {
			return err
		}
		return b.checkDeadlines(ctx, q) // last, because each step can wait for a lock
	})
	if err == nil {
		err = failpoint.Hit(failpoint.PublishCommitted)
	}
	if err != nil {
		return fmt.Errorf("publish version %d as generation %d: %w", act.Version, act.Generation, err)
	}
	return nil
}

// publish writes p, including its snapshot, activation and audit entries, in the current
// transaction.
func (q querier) publish(ctx context.Context, p model.Publication) error {
	act := p.Activation
	n, err := q.exec(ctx, `UPDATE edge.platform SET generation = $1 WHERE id = $2 AND epoch = $3 AND generation = $4`,
		int64(act.Generation), act.Platform, int64(act.Epoch), int64(p.SeenGeneration))
	if err != nil {
		return err
	}
	if n == 0 {
		return q.publishConflict(ctx, p)
	}
	q.touch()
	if err := failpoint.Hit(failpoint.PublishGeneration); err != nil {
		return err
	}
	// Check in a separate statement, which sees any proof committed before the lock was acquired.
	if err := q.nobodyAhead(ctx); err != nil {
		return err
	}
	if err := q.checkRetained(ctx, act.Version); err != nil {
		return err
	}
	if p.Insert != nil {
		if err := q.insertSnapshot(ctx, p.Insert); err != nil {
			return err
		}
		if err := failpoint.Hit(failpoint.PublishInserted); err != nil {
			return err
		}
	}
	if p.Reseal != nil {
		if err := q.reseal(ctx, p.Reseal); err != nil {
			return err
		}
		if err := failpoint.Hit(failpoint.PublishResealed); err != nil {
			return err
		}
	}
	if p.Replay != nil {
		if err := q.insertReplay(ctx, *p.Replay); err != nil {
			return err
		}
		if err := failpoint.Hit(failpoint.PublishReplay); err != nil {
			return err
		}
	}
	if err := q.recordZones(ctx, act.Version, "", p.Zones); err != nil {
		return err
	}
	if _, err := q.exec(bulk(ctx), `DELETE FROM edge.zone_attempt WHERE cleared_by = $1`, int64(act.Version)); err != nil {
		return err
	}
	if err := q.settleDrafts(ctx, act.Version); err != nil {
		return err
	}
	if err := q.undoChangesAfter(ctx, act.Version); err != nil {
		return err
	}
	if err := q.deleteCopy(ctx, archive.PositionOf(act)); err != nil {
		return err
	}
	if err := q.moveLive(ctx, p); err != nil {
		return err
	}
	for _, a := range append([]model.AuditEntry{p.Audit}, p.Also...) {
		if err := q.appendAudit(ctx, a); err != nil {
			return err
		}
	}
	return failpoint.Hit(failpoint.PublishAudited)
}

// moveLive marks p's version as the only live snapshot and stores the activation.
func (q querier) moveLive(ctx context.Context, p model.Publication) error {
	act := p.Activation
	if _, err := q.exec(ctx, `UPDATE edge.snapshot SET activated_at = NULL WHERE activated_at IS NOT NULL`); err != nil {
		return err
	}
	if err := failpoint.Hit(failpoint.PublishCleared); err != nil {
		return err
	}
	n, err := q.exec(ctx, `UPDATE edge.snapshot SET activated_at = $1 WHERE version = $2`, timeArg(p.At), int64(act.Version))
	if err != nil {
		return err
	}
	if n == 0 {
		return fmt.Errorf("version %d: %w", act.Version, model.ErrNotFound)
	}
	if err := failpoint.Hit(failpoint.PublishMoved); err != nil {
		return err
	}
	_, err = q.exec(ctx, `
		INSERT INTO edge.activation (epoch, generation, version, kind, signed, by, at) VALUES ($1, $2, $3, $4, $5, $6, $7)`,
		int64(act.Epoch), int64(act.Generation), int64(act.Version), string(act.Kind), string(p.Signed), p.By, timeArg(p.At))
	if err != nil {
		return err
	}
	return failpoint.Hit(failpoint.PublishActivated)
}

// checkPublication checks that p is internally consistent.
func checkPublication(p model.Publication) error {
	if p.Activation.Generation <= p.SeenGeneration {
		return fmt.Errorf("the new generation %d must be greater than the live generation %d",
			p.Activation.Generation, p.SeenGeneration)
	}
	if p.At.IsZero() {
		return errors.New("the publication time (Publication.At) is not set")
	}
	if r := p.Reseal; r != nil && (p.Insert != nil || r.Version != p.Activation.Version) {
		return fmt.Errorf("invalid publication: re-signing version %d requires that no snapshot is inserted and "+
			"that it is the version being published (%d)", r.Version, p.Activation.Version)
	}
	if p.Insert == nil {
		return nil
	}
	row, sealed, act := p.Insert.Row, p.Insert.Sealed, p.Activation
	if row.Version != act.Version || sealed.Version != act.Version {
		return fmt.Errorf("version mismatch: the database row has %d, the signed snapshot %d and the activation %d", row.Version, sealed.Version, act.Version)
	}
	if row.ContentHash != sealed.ContentHash {
		return fmt.Errorf("version %d has content hash %s, but its signed snapshot has %s", row.Version, row.ContentHash, sealed.ContentHash)
	}
	return nil
}

// publishConflict returns an error that describes how the platform row differs from what p expects.
func (q querier) publishConflict(ctx context.Context, p model.Publication) error {
	var now model.Platform
	err := q.row(ctx, `SELECT id, epoch, generation FROM edge.platform`).Scan(&now.ID, &now.Epoch, &now.Generation)
	switch {
	case err != nil:
		return err
	case now.ID != p.Activation.Platform:
		return fmt.Errorf("the configuration is signed for another installation: its platform ID is %q, but this database has %s",
			p.Activation.Platform, now.ID)
	case now.Epoch != p.Activation.Epoch:
		return fmt.Errorf("%w: the database's recovery epoch is now %d, but the change was signed for epoch %d; try again",
			model.ErrConflict, now.Epoch, p.Activation.Epoch)
	default:
		return fmt.Errorf("%w: generation %d is now live, but the change was based on generation %d",
			model.ErrConflict, now.Generation, p.SeenGeneration)
	}
}

// reseal replaces the seal of a stored version, whose content must be the same.
func (q querier) reseal(ctx context.Context, s *seal.Sealed) error {
	root, err := q.putPayload(ctx, s.Payload)
	if err != nil {
		return err
	}
	n, err := q.exec(bulk(ctx), `
		UPDATE edge.snapshot SET payload = $8, chunks = $1, payload_blake3 = $2, signature = $3, key_id = $4, bytes = $5,
			written = `+nextWritten+`
		WHERE version = $6 AND content_hash = $7`,
		root, s.PayloadBLAKE3, s.Signature, string(s.KeyID), len(s.Payload), int64(s.Version), s.ContentHash, []byte{})
	if err == nil && n == 0 {
		err = fmt.Errorf("re-sign version %d with content hash %s: %w", s.Version, s.ContentHash, model.ErrNotFound)
	}
	return err
}

func (q querier) insertSnapshot(ctx context.Context, s *model.NewSnapshot) error {
	row, sealed := s.Row, s.Sealed
	root, err := q.putPayload(ctx, sealed.Payload)
	if err != nil {
		return err
	}
	_, err = q.exec(ctx, `
		INSERT INTO edge.snapshot (version, parent_version, content_hash, created_by, message, created_at,
		                           zones, bytes, key_id, payload_blake3, signature, payload, chunks, written)
		VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, `+nextWritten+`)`,
		int64(row.Version), int64(row.ParentVersion), row.ContentHash, row.CreatedBy, row.Message, timeArg(row.CreatedAt),
		row.Zones, len(sealed.Payload), string(sealed.KeyID), sealed.PayloadBLAKE3, sealed.Signature, []byte{}, root)
	return q.identity(err)
}

// Sealed implements live.Store.
func (db *DB) Sealed(ctx context.Context, version uint64) (seal.Sealed, error) {
	var s seal.Sealed
	err := db.read(ctx, func(q querier) (err error) {
		s, err = q.sealed(ctx, version)
		return err
	})
	if err != nil {
		return seal.Sealed{}, fmt.Errorf("snapshot version %d: %w", version, err)
	}
	return s, nil
}

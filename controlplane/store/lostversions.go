package store

import (
	"context"
	"database/sql"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
)

// lostVersions implements live.LostStore.
type lostVersions struct{ db *DB }

func (s lostVersions) DroppedIn(ctx context.Context, at live.Position, hash string) (epoch uint64, err error) {
	err = s.db.single().row(ctx, `SELECT coalesce(max(dropped_in), 0) FROM edge.lost_version WHERE epoch = $1 AND generation = $2 AND content_hash = $3`,
		int64(at.Epoch), int64(at.Generation), hash).Scan(&epoch)
	return epoch, during("look up a lost version", err)
}

func (s lostVersions) Record(ctx context.Context, n model.AheadNode, hash string, a model.AuditEntry) error {
	return during("record a lost version", s.db.write(ctx, func(q querier) error {
		// This no-op update takes the row lock that publications and recoveries also take.
		var epoch uint64
		if err := q.row(ctx, `UPDATE edge.platform SET directory = directory RETURNING epoch`).Scan(&epoch); err != nil {
			return err
		}
		state, err := q.archiveState(ctx)
		if err != nil {
			return err
		}
		// A started recovery covers the versions newer than the live one, because its plan shows them.
		droppedIn := max(epoch, n.Epoch+1)
		if (archive.Position{Epoch: n.Epoch, Generation: n.Generation}).Before(state.Live) {
			droppedIn = epoch + 1
		}
		added, err := q.exec(ctx, `INSERT INTO edge.lost_version (epoch, generation, content_hash, signed, dropped_in, seen_at)
			VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT DO NOTHING`,
			int64(n.Epoch), int64(n.Generation), hash, string(n.Activation), int64(droppedIn), timeArg(n.SeenAt))
		if err != nil || added == 0 || droppedIn == epoch {
			return err
		}
		_, err = q.putAhead(ctx, n, a)
		return err
	}))
}

func (s lostVersions) Expired(ctx context.Context, act seal.Activation) (expired bool, err error) {
	// Activations signed between a backup and its restore were never in this database.
	err = s.db.single().row(ctx, `SELECT (expired_epoch, expired_generation) >= ($1, $2)
			AND NOT EXISTS (SELECT 1 FROM edge.restore_point WHERE (epoch, generation) < ($1, $2) AND noticed_at > $3)
		FROM edge.database_copy`, int64(act.Epoch), int64(act.Generation), timeArg(act.IssuedAt)).Scan(&expired)
	return expired, during("read what retention has deleted", err)
}

// noteExpired records that retention is about to delete the activations of some versions.
func (q querier) noteExpired(ctx context.Context, versions []uint64) error {
	var epoch, generation int64
	err := q.row(ctx, `SELECT epoch, generation FROM edge.activation WHERE version IN (`+places(len(versions), 1)+`)
		ORDER BY epoch DESC, generation DESC LIMIT 1`, versionArgs(versions)...).Scan(&epoch, &generation)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = q.exec(ctx, `UPDATE edge.database_copy SET expired_epoch = $1, expired_generation = $2
		WHERE (expired_epoch, expired_generation) < ($1, $2)`, epoch, generation)
	return err
}

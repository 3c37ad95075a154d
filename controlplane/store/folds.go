package store

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/zone"
)

// folds implements controlplane.FoldStore.
type folds struct{ db *DB }

// isFold returns the condition that only dynamic updates have made a version, which is an SQL expression.
func isFold(version string) string {
	changed := `SELECT 1 FROM edge.zone_version z WHERE z.version = ` + version
	return `(EXISTS (` + changed + `) AND NOT EXISTS (` + changed + ` AND NOT dynamic))`
}

func (s folds) LastChange(ctx context.Context) (model.SnapshotRow, error) {
	var version uint64
	var at time.Time
	// A revert or rollback can activate a fold again, and that is a change.
	err := s.db.single().row(bulk(ctx), `
		SELECT a.version, a.at FROM edge.activation a WHERE a.kind IN ('rollback', 'reverted') OR (NOT `+isFold(`a.version`)+`
			AND NOT EXISTS (SELECT 1 FROM edge.change WHERE version = a.version AND `+isRenewal+`))
		ORDER BY a.epoch DESC, a.generation DESC LIMIT 1`).Scan(&version, timeColumn{&at})
	if err != nil {
		return model.SnapshotRow{}, during("find the last change", missing(err))
	}
	row, err := s.db.SnapshotByVersion(ctx, version)
	row.ActivatedAt = at
	return row, err
}

func (s folds) RenewalIn(ctx context.Context, version uint64) (*change.Change, error) {
	q := s.db.single()
	found, err := q.changes(ctx, ` WHERE version = $1 AND state || '' IN ('published', 'on_trial') AND NOT undone AND `+isRenewal, int64(version))
	if err != nil || len(found) == 0 {
		return nil, during("find a renewal", err)
	}
	return found[0], during("read a renewal", q.loadContent(ctx, found))
}

func (s folds) RenewalsAfter(ctx context.Context, ids []zone.ID, version uint64) ([]*change.Change, error) {
	found, err := s.publishedAfter(ctx, ids, version, isRenewal, math.MaxInt32)
	return found, during("read the renewals", err)
}

func (s folds) UpdatesAfter(ctx context.Context, ids []zone.ID, version uint64, limit int) ([]*change.Change, error) {
	found, err := s.publishedAfter(ctx, ids, version, isUpdate, limit)
	return found, during("read the folded updates", err)
}

// publishedAfter returns the matching changes of the zones with their content, or none if they exceed limit.
func (s folds) publishedAfter(ctx context.Context, ids []zone.ID, version uint64, condition string, limit int) (found []*change.Change, _ error) {
	q := s.db.single()
	// The expression avoids the index of all the zone's changes.
	query := fmt.Sprintf(`SELECT %s FROM edge.change WHERE version > %d AND state = 'published' AND %s AND zone_id || '' IN (?)
		ORDER BY version, position LIMIT %d`, changeColumns, version, condition, int64(limit)+1)
	err := q.eachIn(bulk(ctx), func(rows *sql.Rows) error {
		c, err := scanChange(rows.Scan)
		found = append(found, c)
		return err
	}, query, textArgs(ids))
	if err != nil || len(found) > limit {
		return nil, err
	}
	return found, q.loadContent(ctx, found)
}

func (s folds) ReplacedAt(ctx context.Context, epoch, generation uint64) (at time.Time, err error) {
	err = s.db.single().row(ctx, `
		SELECT at FROM edge.activation WHERE (epoch, generation) > (CAST($1 AS bigint), CAST($2 AS bigint)) ORDER BY epoch, generation LIMIT 1`,
		int64(epoch), int64(generation)).Scan(timeColumn{&at})
	return at, during("find the next activation", missing(err))
}

func (s folds) HistoryInRuns(ctx context.Context, p model.Page) ([]model.SnapshotRow, error) {
	const next = `(SELECT min(n.version) FROM edge.snapshot n WHERE n.version > snapshot.version)`
	var w where
	w.and(`(activated_at IS NOT NULL OR NOT ` + isFold(`snapshot.version`) + ` OR NOT ` + isFold(next) + `)`)
	return s.db.history(bulk(ctx), w, p)
}

func (s folds) VersionsWithoutFolds(ctx context.Context, ids []zone.ID, p model.Page) ([]model.ZoneVersion, error) {
	w := whereZones(ids)
	w.and(`NOT dynamic`)
	return s.db.zoneVersionPage(bulk(ctx), w, p)
}

func (s folds) RunUpTo(ctx context.Context, ids []zone.ID, update string) (run timeline.Run, err error) {
	const what = "read a run of dynamic updates"
	ctx = bulk(ctx)
	q := s.db.single()
	var before, last int64
	if err := q.row(ctx, `SELECT position FROM edge.change WHERE id = $1`, update).Scan(&last); err != nil {
		return run, during(what, missing(err))
	}
	// Each query reads an index backwards. A change of several zones has no zone_id.
	for _, id := range append(textArgs(ids), "") {
		err := q.row(ctx, `SELECT coalesce((SELECT position FROM edge.change WHERE zone_id = $1 AND position < $2 AND position > $3
			AND NOT (`+isUpdate+`) ORDER BY position DESC LIMIT 1), $3)`, id, last, before).Scan(&before)
		if err != nil {
			return run, during(what, err)
		}
	}
	w := whereZones(ids)
	w.and(`position > ? AND position <= ?`, before, last)
	err = q.row(ctx, `SELECT n, id, created_at FROM (SELECT count(*) AS n, min(position) AS oldest FROM edge.change`+w.String()+`) r
		JOIN edge.change ON position = oldest`, w.args...).Scan(&run.Updates, &run.First, timeColumn{&run.Since})
	return run, during(what, missing(err))
}

func (s folds) RestoredBy(ctx context.Context, version uint64) (restored uint64, err error) {
	// A rollback of single zones has a change, for as long as any older change is stored.
	err = s.db.single().row(ctx, `
		SELECT coalesce(max(restored_from), 0) FROM edge.zone_version WHERE version = $1
		AND NOT EXISTS (SELECT 1 FROM edge.change WHERE version = $1 AND NOT (`+isUpdate+`))
		AND EXISTS (SELECT 1 FROM edge.change WHERE version > 0 AND version < $1)`, int64(version)).Scan(&restored)
	return restored, during("read what a version restored", err)
}

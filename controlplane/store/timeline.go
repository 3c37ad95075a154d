package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/zone"
)

// timelineStore implements timeline.Store.
type timelineStore struct{ *DB }

func versionArgs(versions []uint64) []any {
	args := make([]any, len(versions))
	for i, v := range versions {
		args[i] = int64(v)
	}
	return args
}

// andIn adds the condition that a column has one of the values, which must not be empty.
func (w *where) andIn(column string, values []any) {
	w.conditions = append(w.conditions, column+` IN (`+places(len(values), len(w.args)+1)+`)`)
	w.args = append(w.args, values...)
}

func (s timelineStore) LoadContent(ctx context.Context, changes []*change.Change) error {
	return queue{s.DB}.LoadContent(ctx, changes)
}

func (s timelineStore) ZoneVersionsAmong(ctx context.Context, ids []zone.ID, versions []uint64) ([]model.ZoneVersion, error) {
	w := whereZones(ids)
	w.andIn(`version`, versionArgs(versions))
	return s.zoneVersions(ctx, w, len(versions))
}

func (s timelineStore) StoredVersions(ctx context.Context, versions []uint64) (map[uint64]timeline.StoredVersion, error) {
	found := map[uint64]timeline.StoredVersion{}
	err := s.single().eachIn(ctx, func(r *sql.Rows) error {
		var version uint64
		var v timeline.StoredVersion
		err := r.Scan(&version, &v.Bytes, &v.Pruned)
		found[version] = v
		return err
	}, `SELECT version, bytes, pruned_at IS NOT NULL FROM edge.snapshot WHERE version IN (?)`, versionArgs(versions))
	if err != nil {
		return nil, during("read versions", err)
	}
	// The oldest row of a version comes last, and a rollout after the activation that it made.
	return found, during("read the publications of versions", s.single().eachIn(ctx, func(r *sql.Rows) error {
		var version uint64
		var first timeline.StoredVersion
		err := r.Scan(&version, &first.Epoch, &first.Generation, &first.Rollout, &first.Tried)
		first.Bytes, first.Pruned = found[version].Bytes, found[version].Pruned
		found[version] = first
		return err
	}, `SELECT version, epoch, generation, '', FALSE FROM edge.activation WHERE version IN (?)
		UNION ALL SELECT version, epoch, generation, id, provisional IS NOT NULL FROM edge.rollout WHERE version IN (?)
		ORDER BY 2 DESC, 3 DESC, 4`, versionArgs(versions)))
}

func (s timelineStore) ChangesIn(ctx context.Context, ids []zone.ID, versions []uint64) ([]*change.Change, error) {
	var w where
	w.andIn(`version`, versionArgs(versions))
	// The expression keeps the planner from the index change_zone, which would read all of a zone's changes.
	w.andIn(`zone_id || ''`, append(textArgs(ids), ""))
	found, err := s.single().changes(ctx, w.String(), w.args...)
	return found, during("read the changes of versions", err)
}

func (s timelineStore) ContentSizes(ctx context.Context, changes []*change.Change) (map[string]int64, error) {
	sizes := map[string]int64{}
	return sizes, during("read the sizes of changes", s.single().eachIn(ctx, func(r *sql.Rows) error {
		var id string
		var size int64
		err := r.Scan(&id, &size)
		sizes[id] = size
		return err
	}, `SELECT id, `+contentSize+` FROM edge.change WHERE id IN (?)`, changeIDs(changes)))
}

// Rollbacks walks from both versions of each rollback to their common ancestor, as ZonesBetween does.
// The activation that confirms a trial has the kind confirmed, so its rollout identifies it.
func (s timelineStore) Rollbacks(ctx context.Context, ids []zone.ID, q timeline.RollbackQuery) (found []timeline.Rollback, _ error) {
	// SQLite would not seek to a row value here.
	const previous = `coalesce(
		(SELECT b.version FROM edge.activation b WHERE b.epoch = a.epoch AND b.generation < a.generation ORDER BY b.generation DESC LIMIT 1),
		(SELECT b.version FROM edge.activation b WHERE b.epoch < a.epoch ORDER BY b.epoch DESC, b.generation DESC LIMIT 1), 0)`
	var w where
	w.and(`a.epoch = k.epoch AND a.generation = k.generation`)
	if q.Before != (timeline.Position{}) {
		w.and(`(k.epoch, k.generation) < (?, ?)`, int64(q.Before.Epoch), int64(q.Before.Generation))
	}
	if q.To != 0 {
		w.and(`a.version = ?`, int64(q.To))
	}
	if q.From != 0 {
		w.and(previous+` = ?`, int64(q.From))
	}
	selected, limit := w.String(), w.arg(q.Limit)
	zones := places(len(ids), len(w.args)+1)
	query := fmt.Sprintf(`
		WITH RECURSIVE back AS (
			SELECT a.epoch, a.generation, a.version, a.by, a.at, %[1]s AS previous
			FROM (SELECT epoch, generation FROM edge.activation WHERE kind = 'rollback'
				UNION SELECT epoch, generation FROM edge.rollout WHERE kind = 'rollback') k
			CROSS JOIN edge.activation a %[2]s ORDER BY a.epoch DESC, a.generation DESC LIMIT %[3]s
		), walk (epoch, generation, newer, older) AS (
			SELECT epoch, generation, CASE WHEN previous > version THEN previous ELSE version END,
				CASE WHEN previous > version THEN version ELSE previous END
			FROM back a
			WHERE EXISTS (SELECT 1 FROM edge.activation b WHERE b.version = a.version AND (b.epoch, b.generation) < (a.epoch, a.generation))
				OR EXISTS (SELECT 1 FROM edge.rollout b WHERE b.version = a.version AND (b.epoch, b.generation) < (a.epoch, a.generation))
			UNION ALL SELECT w.epoch, w.generation, CASE WHEN %[5]s > w.older THEN %[5]s ELSE w.older END,
				CASE WHEN %[5]s > w.older THEN w.older ELSE %[5]s END
			FROM walk w JOIN edge.snapshot s ON s.version = w.newer
			WHERE w.newer > w.older AND NOT EXISTS (SELECT 1 FROM edge.zone_version WHERE zone_id IN (%[4]s) AND version = w.newer)
		), altering AS (
			SELECT DISTINCT epoch, generation FROM walk w
			WHERE newer > older AND EXISTS (SELECT 1 FROM edge.zone_version WHERE zone_id IN (%[4]s) AND version = w.newer)
		)
		SELECT a.epoch, a.generation, a.previous, a.version, a.by, a.at, coalesce(r.id, ''), coalesce(r.message, ''), z.epoch IS NOT NULL
		FROM back a
		LEFT JOIN edge.rollout r ON r.epoch = a.epoch AND r.generation = a.generation AND r.version = a.version
		LEFT JOIN altering z ON z.epoch = a.epoch AND z.generation = a.generation
		ORDER BY a.epoch DESC, a.generation DESC`, previous, selected, limit, zones, listedParent)
	err := s.single().each(ctx, func(r *sql.Rows) error {
		var b timeline.Rollback
		err := r.Scan(&b.Epoch, &b.Generation, &b.From, &b.To, &b.By, timeColumn{&b.At}, &b.Rollout, &b.Message, &b.Alters)
		found = append(found, b)
		return err
	}, query, append(w.args, textArgs(ids)...)...)
	return found, during("read rollbacks", err)
}

func (s timelineStore) Branches(ctx context.Context, oldest uint64) (map[uint64]uint64, error) {
	parents := map[uint64]uint64{}
	return parents, during("read the branches of the history", s.single().each(ctx, func(r *sql.Rows) error {
		var version, parent uint64
		err := r.Scan(&version, &parent)
		parents[version] = parent
		return err
	}, `SELECT version, parent_version FROM edge.snapshot WHERE parent_version < version - 1 AND version >= $1`, int64(oldest)))
}

func (s timelineStore) Users(ctx context.Context, workspace string, emails []string) (map[string]bool, error) {
	users := map[string]bool{}
	if len(emails) == 0 {
		return users, nil
	}
	var w where
	w.and(`(operator OR EXISTS (SELECT 1 FROM edge.membership m WHERE m.user_id = u.id AND m.workspace_id = ?))`, workspace)
	w.andIn(`email`, textArgs(emails))
	return users, during("read the authors of versions", s.single().each(ctx, func(r *sql.Rows) error {
		var email string
		var operator bool
		err := r.Scan(&email, &operator)
		users[email] = operator
		return err
	}, `SELECT email, operator FROM edge.app_user u`+w.String(), w.args...))
}

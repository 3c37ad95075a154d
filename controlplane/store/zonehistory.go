package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// recordZones stores the per-zone history of a version, and applies r.Edits to the saved zones.
// rollout is the rollout that proposes the version, or empty if the version is published directly.
// recordZones does nothing if r is nil.
func (q querier) recordZones(ctx context.Context, version uint64, rollout barrier.RolloutID, r *model.ZoneRecord) error {
	if r == nil {
		return nil
	}
	if err := q.allowWork(ctx, len(r.Changed)+len(r.Sources), zonesPerSecond); err != nil {
		return err
	}
	var changed [][]any
	var added, removed []zone.ID
	for _, c := range r.Changed {
		if c.Action == snapshot.ActionAdd {
			added = append(added, c.Zone)
		}
		if c.Action == snapshot.ActionRemove {
			removed = append(removed, c.Zone)
		}
		changed = append(changed, []any{string(c.Zone), int64(version), c.Action, int64(c.RestoredFrom)})
	}
	if err := q.insertAll(ctx, `edge.zone_version (zone_id, version, action, restored_from)`, changed); err != nil {
		return err
	}
	if err := q.recordCredits(ctx, version, rollout, &r.Credits); err != nil {
		return err
	}
	if err := q.verifyPublished(ctx, added); err != nil {
		return err
	}
	if err := q.eachIn(ctx, nil, `DELETE FROM edge.refused_edit WHERE zone_id IN (?)`, textArgs(removed)); err != nil {
		return err
	}
	if err := q.recordAttempts(ctx, rollout, r); err != nil {
		return err
	}
	retry := fmt.Sprintf(`UPDATE edge.zone_attempt SET cleared_by = %d WHERE id IN (?)`, version)
	if err := q.eachIn(ctx, nil, retry, textArgs(r.Retried)); err != nil {
		return err
	}
	for _, ch := range r.Edits {
		if err := q.changeZone(ctx, ch.Zone.Workspace, ch); err != nil {
			return err
		}
		for _, a := range ch.Audit {
			if err := q.appendAudit(ctx, a); err != nil {
				return err
			}
		}
	}
	return q.putSources(ctx, version, r.Sources)
}

func (q querier) recordAttempts(ctx context.Context, rollout barrier.RolloutID, r *model.ZoneRecord) error {
	var attempts [][]any
	for _, a := range r.Proposed {
		attempts = append(attempts, []any{a.ID, string(a.Zone), int64(a.Version), string(rollout), a.Edits, int64(a.Version), a.Reason, a.Values})
	}
	for _, a := range r.RolledBack {
		attempts = append(attempts, []any{a.ID, string(a.Zone), int64(a.Version), "", a.Edits, int64(a.Version), a.Reason, a.Values})
	}
	return q.insertAll(ctx, `edge.zone_attempt (id, zone_id, version, rollout, edits, cleared_by, reason, item_values)`, attempts)
}

// inheritSources gives a new version the sources of its parent, wherever a version between them
// stored others. Those versions were rolled back or never went live. The newest row up to a version
// is thus always that of its ancestry. If the parent has no source, the row gets a body that is not
// JSON, which readers treat as unknown.
func (q querier) inheritSources(ctx context.Context, version uint64) error {
	var parent int64
	err := q.row(ctx, `SELECT parent_version FROM edge.snapshot
		WHERE version = $1 AND NOT EXISTS (SELECT 1 FROM edge.activation WHERE version = $1)`, int64(version)).Scan(&parent)
	if errors.Is(err, sql.ErrNoRows) {
		return nil // the version is not new
	}
	if err != nil || parent+1 == int64(version) {
		return err
	}
	_, err = q.exec(bulk(ctx), `
		INSERT INTO edge.zone_source (zone_id, served, version, body)
		SELECT zone_id, served, CAST($1 AS bigint), coalesce((SELECT body FROM edge.zone_source p
			WHERE p.zone_id = s.zone_id AND p.served = s.served AND p.version <= $2 ORDER BY p.version DESC LIMIT 1), 'unknown')
		FROM edge.zone_source s WHERE version > $2 AND version < $1 GROUP BY zone_id, served
		ON CONFLICT DO NOTHING`, int64(version), parent)
	return err
}

// putSources stores the sources that differ from those of the version's parent.
func (q querier) putSources(ctx context.Context, version uint64, sources []model.ZoneSource) error {
	if err := q.inheritSources(ctx, version); err != nil {
		return err
	}
	ids, isNew := make([]any, len(sources)), make(map[model.ZoneSource]bool, len(sources))
	for i, s := range sources {
		ids[i], isNew[s] = string(s.Zone), true
	}
	err := q.eachIn(ctx, func(r *sql.Rows) error {
		var s model.ZoneSource
		err := r.Scan(&s.Zone, &s.Served, &s.Body)
		delete(isNew, s)
		return err
	}, `SELECT zone_id, served, body FROM edge.zone_source s WHERE zone_id IN (?)
		AND version = (SELECT max(version) FROM edge.zone_source WHERE zone_id = s.zone_id AND served = s.served)`, ids)
	if err != nil {
		return err
	}
	var rows [][]any
	for _, s := range sources {
		if isNew[s] {
			delete(isNew, s)
			rows = append(rows, []any{string(s.Zone), s.Served, int64(version), s.Body})
		}
	}
	for batch := range slices.Chunk(rows, chunkRows) {
		_, err := q.exec(bulk(ctx), `INSERT INTO edge.zone_source (zone_id, served, version, body) VALUES `+tuples(len(batch), 4)+`
			ON CONFLICT (zone_id, served, version) DO UPDATE SET body = excluded.body`, slices.Concat(batch...)...)
		if err != nil {
			return err
		}
	}
	return nil
}

// ZoneSource implements build.SourceReader.
func (db *DB) ZoneSource(ctx context.Context, id zone.ID, served string, version uint64) (body string, err error) {
	err = db.single().row(ctx, `
		SELECT body FROM edge.zone_source WHERE zone_id = $1 AND $2 IN (served, '') AND version <= $3 ORDER BY version DESC LIMIT 1`,
		string(id), served, int64(version)).Scan(&body)
	return body, during("read the saved form of zone "+string(id), missing(err))
}

// during adds the operation to err, which may be nil.
func during(operation string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", operation, err)
}

type zoneOwners map[zone.ID]string

func (o zoneOwners) scan(r *sql.Rows) error {
	var id, workspace string
	err := r.Scan(&id, &workspace)
	o[zone.ID(id)] = workspace
	return err
}

// ZoneOwners implements access.Store.
func (db *DB) ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error) {
	owners := zoneOwners{}
	return owners, during("read zone owners", db.single().eachIn(ctx, owners.scan, `
		SELECT id, workspace_id FROM edge.zone WHERE id IN (?)
		UNION ALL SELECT id, workspace_id FROM edge.deleted_zone WHERE id IN (?)`, textArgs(ids)))
}

// ZonesNamed implements access.Store.
func (db *DB) ZonesNamed(ctx context.Context, name zone.Name) (map[zone.ID]string, error) {
	owners := zoneOwners{}
	return owners, during("look up zone "+name.String(), db.single().each(ctx, owners.scan, `
		SELECT id, workspace_id FROM edge.zone WHERE backwards = $1
		UNION ALL SELECT id, workspace_id FROM edge.deleted_zone WHERE name = $2`, backwards(name), name.String()))
}

// ZoneVersions implements history.Store.
func (db *DB) ZoneVersions(ctx context.Context, ids []zone.ID, p model.Page) ([]model.ZoneVersion, error) {
	return db.zoneVersionPage(ctx, whereZones(ids), p)
}

func (db *DB) zoneVersionPage(ctx context.Context, w where, p model.Page) ([]model.ZoneVersion, error) {
	if err := checkPage(p); err != nil {
		return nil, fmt.Errorf("zone history: %w", err)
	}
	if p.After != "" {
		version, err := strconv.ParseInt(p.After, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("zone history: page after %q: %w", p.After, model.ErrNotFound)
		}
		w.and(`version < ?`, version)
	}
	return db.zoneVersions(ctx, w, p.Limit)
}

// LastZoneVersion implements fleet.Store.
func (db *DB) LastZoneVersion(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error) {
	w := whereZones(ids)
	// A busy platform makes many versions between two changes of a zone, and most follow their
	// parent directly. So this walks the ancestors in runs of consecutive versions.
	start := func(top string) string {
		return `coalesce((SELECT b.version FROM edge.snapshot b WHERE b.parent_version < b.version - 1 AND b.version <= ` + top + `
			ORDER BY b.version DESC LIMIT 1), 0)`
	}
	inRun, top := `FROM edge.zone_version v`+w.String()+` AND v.version BETWEEN r.bottom AND r.top`, `CAST(`+w.arg(int64(version))+` AS bigint)`
	w.and(`version = (WITH RECURSIVE run (top, bottom) AS (
		SELECT ` + top + `, ` + start(top) + `
		UNION SELECT s.parent_version, ` + start(`s.parent_version`) + ` FROM run r JOIN edge.snapshot s ON s.version = r.bottom
		WHERE NOT EXISTS (SELECT 1 ` + inRun + `)
	) SELECT max((SELECT max(v.version) ` + inRun + `)) FROM run r)`)
	found, err := db.zoneVersions(ctx, w, 1)
	if err != nil {
		return model.ZoneVersion{}, err
	}
	if len(found) == 0 {
		return model.ZoneVersion{}, fmt.Errorf("zone history up to version %d: %w", version, model.ErrNotFound)
	}
	return found[0], nil
}

func whereZones(ids []zone.ID) where {
	return where{[]string{`zone_id IN (` + places(len(ids), 1) + `)`}, textArgs(ids)}
}

// zoneVersions lists versions, newest first. Replacing one of the zones by another is a change.
func (db *DB) zoneVersions(ctx context.Context, w where, limit int) (found []model.ZoneVersion, err error) {
	query := `
		SELECT s.version, s.parent_version, s.created_at, coalesce(z.author, s.created_by), coalesce(z.message, s.message), s.pruned_at IS NOT NULL,
			EXISTS (SELECT 1 FROM edge.activation WHERE version = s.version), z.action, z.restored_from
		FROM (SELECT version, CASE count(*) WHEN 1 THEN min(action) ELSE 'change' END AS action, max(restored_from) AS restored_from,
				max(author) AS author, max(message) AS message
			FROM edge.zone_version` + w.String() + ` GROUP BY version ORDER BY version DESC LIMIT ` + w.arg(limit) + `) z
		JOIN edge.snapshot s ON s.version = z.version ORDER BY s.version DESC`
	err = db.single().each(ctx, func(r *sql.Rows) error {
		var v model.ZoneVersion
		err := r.Scan(&v.Version, &v.ParentVersion, timeColumn{&v.CreatedAt}, &v.CreatedBy, &v.Message, &v.Pruned,
			&v.Activated, &v.Action, &v.RestoredFrom)
		found = append(found, v)
		return err
	}, query, w.args...)
	return found, during("read the zone history", err)
}

// ZoneAttempts implements build.Store.
func (db *DB) ZoneAttempts(ctx context.Context, ids []zone.ID) (found []model.ZoneAttempt, err error) {
	err = db.single().eachIn(ctx, func(r *sql.Rows) error {
		var a model.ZoneAttempt
		err := r.Scan(&a.ID, &a.Zone, &a.Version, &a.Rollout, &a.Edits, &a.Reason, &a.Withheld, &a.Values)
		found = append(found, a)
		return err
	}, `SELECT id, zone_id, version, rollout, edits, reason, withheld, item_values FROM edge.zone_attempt WHERE zone_id IN (?) ORDER BY version, id`, textArgs(ids))
	return found, during("read undone changes", err)
}

// Endorsements implements live.Store.
func (db *DB) Endorsements(ctx context.Context) (found []string, err error) {
	err = db.single().each(ctx, func(r *sql.Rows) error {
		var signed string
		err := r.Scan(&signed)
		found = append(found, signed)
		return err
	}, `SELECT signed FROM edge.key_endorsement`)
	return found, during("read key endorsements", err)
}

// AddEndorsement implements live.Store.
func (db *DB) AddEndorsement(ctx context.Context, signed string) error {
	return during("store a key endorsement", db.write(ctx, func(q querier) error {
		return q.insertAll(ctx, `edge.key_endorsement (signed)`, [][]any{{signed}})
	}))
}

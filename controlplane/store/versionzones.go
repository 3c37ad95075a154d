package store

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// versionZones implements history.VersionIndex.
type versionZones struct{ db *DB }

// changedZones joins the changes of each version to their zones, which may have been deleted.
const changedZones = `edge.zone_version v
	LEFT JOIN edge.zone z ON z.id = v.zone_id LEFT JOIN edge.deleted_zone d ON d.id = v.zone_id
	LEFT JOIN edge.workspace w ON w.id = coalesce(z.workspace_id, d.workspace_id)`

func (s versionZones) WorkspaceHistory(ctx context.Context, ws string, p model.Page) ([]model.SnapshotRow, error) {
	var w where
	w.and(`zone_id IN (SELECT id FROM edge.zone WHERE workspace_id = ? UNION SELECT id FROM edge.deleted_zone WHERE workspace_id = $1)`, ws)
	if p.After != "" {
		version, err := strconv.ParseInt(p.After, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("list history from page cursor %q: %w", p.After, model.ErrNotFound)
		}
		w.and(`version < ?`, version)
	}
	rows, err := s.db.snapshots(ctx, ` WHERE version IN (SELECT DISTINCT version FROM edge.zone_version`+w.String()+
		` ORDER BY version DESC LIMIT `+w.arg(p.Limit)+`) ORDER BY version DESC`, w.args...)
	return rows, during("read the history of workspace "+ws, err)
}

func (s versionZones) ChangedZones(ctx context.Context, oldest, newest uint64, ws string, limit int) (map[uint64]model.VersionZones, error) {
	var w where
	w.and(`v.version >= ?`, int64(oldest))
	w.and(`v.version <= ?`, int64(newest))
	if ws != "" {
		w.and(`w.id = ?`, ws)
	}
	found := map[uint64]model.VersionZones{}
	return found, during("read the zones of versions", s.db.single().each(bulk(ctx), func(rows *sql.Rows) error {
		var version uint64
		var total int
		var z model.OwnedName
		err := rows.Scan(&version, &total, textColumn{&z.Name}, textColumn{&z.Workspace})
		found[version] = model.VersionZones{Total: total, First: append(found[version].First, z)}
		return err
	}, `SELECT version, total, name, workspace FROM (
			SELECT v.version, coalesce(z.name, d.name) AS name, w.name AS workspace, count(*) OVER (PARTITION BY v.version) AS total,
				row_number() OVER (PARTITION BY v.version ORDER BY coalesce(z.name, d.name)) AS place
			FROM `+changedZones+w.String()+`
		) changed WHERE place <= `+w.arg(limit)+` AND name IS NOT NULL ORDER BY version, place`, w.args...))
}

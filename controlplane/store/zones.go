package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

const zoneColumns = `id, workspace_id, name, revision, records, created_at`

func scanZone(scan func(...any) error) (model.ZoneRow, error) {
	var (
		z    model.ZoneRow
		name string
	)
	if err := scan(&z.ID, &z.Workspace, &name, &z.Revision, &z.Records, timeColumn{&z.CreatedAt}); err != nil {
		return model.ZoneRow{}, err
	}
	var err error
	if z.Name, err = zone.ParseName(name); err != nil {
		return model.ZoneRow{}, fmt.Errorf("stored zone %s: %w", z.ID, err)
	}
	return z, nil
}

// CreateZone implements edit.Store. It ignores z.Records and z.Revision: a new zone is empty
// and has revision 1, unless it continues from a deleted zone of the same name.
// It returns ErrNotFound if the workspace does not exist.
func (db *DB) CreateZone(ctx context.Context, ws string, z model.ZoneRow, a model.AuditEntry) error {
	err := db.write(ctx, func(q querier) error {
		revision, err := q.createZone(ctx, ws, z)
		if err != nil {
			return err
		}
		if err := q.noteEdits(ctx, z.ID, revision, a, model.ItemZone); err != nil {
			return err
		}
		return q.checkZoneCeiling(ctx, ws)
	}, a)
	if err != nil {
		return fmt.Errorf("create zone %s: %w", z.Name, err)
	}
	return nil
}

// createZone inserts a zone and returns its first revision.
func (q querier) createZone(ctx context.Context, ws string, z model.ZoneRow) (revision int64, err error) {
	if err := q.lockNames(ctx); err != nil {
		return 0, err
	}
	named, byOperator := namedZone{z.ID, ws, z.Name}, !z.NeedsConsent
	g, err := q.checkName(ctx, named, byOperator)
	if err != nil {
		return 0, model.ConcealHolder(err, !byOperator)
	}
	verified := byOperator || g.entitled
	if !verified {
		required, err := q.verifiesZones(ctx)
		if verified = !required; err != nil {
			return 0, err
		}
	}
	_, err = q.exec(ctx, `
		INSERT INTO edge.zone (id, workspace_id, name, backwards, revision, records, created_at, verified) VALUES ($1, $2, $3, $4, 1, 0, $5, $6)`,
		string(z.ID), ws, z.Name.String(), backwards(z.Name), timeArg(z.CreatedAt), verified)
	if err != nil {
		return 0, q.identity(err)
	}
	if verified {
		if err := q.takeName(ctx, named, g, z.CreatedAt); err != nil {
			return 0, err
		}
	}
	err = q.row(ctx, `SELECT coalesce(max(revision), 0) + 1 FROM edge.deleted_zone WHERE name = $1 AND workspace_id = $2`,
		z.Name.String(), ws).Scan(&revision)
	if err == nil && revision > 1 {
		_, err = q.exec(ctx, `UPDATE edge.zone SET revision = $2 WHERE id = $1`, string(z.ID), revision)
	}
	return revision, err
}

// DeleteZone implements edit.Store. It also deletes the zone's records and objects.
func (db *DB) DeleteZone(ctx context.Context, ws string, id zone.ID, a model.AuditEntry) error {
	err := db.write(ctx, func(q querier) error {
		if err := q.deleteZone(ctx, ws, id); err != nil {
			return err
		}
		return q.noteDeletion(ctx, id, a)
	}, a)
	if err != nil {
		return fmt.Errorf("delete zone %s: %w", id, err)
	}
	return nil
}

func (q querier) deleteZone(ctx context.Context, ws string, id zone.ID) error {
	if err := q.lockNames(ctx); err != nil {
		return err
	}
	if err := q.reserveName(ctx, id); err != nil {
		return err
	}
	z, err := scanZone(q.row(bulk(ctx), `DELETE FROM edge.zone WHERE id = $1 AND workspace_id = $2 RETURNING `+zoneColumns, string(id), ws).Scan)
	if err != nil {
		return missing(err)
	}
	if err := q.deleteEvents(ctx, id); err != nil {
		return err
	}
	_, err = q.exec(ctx, `
		INSERT INTO edge.deleted_zone (id, workspace_id, name, backwards, revision) VALUES ($1, $2, $3, $4, $5)
		ON CONFLICT (id) DO UPDATE SET revision = excluded.revision`, string(id), ws, z.Name.String(), backwards(z.Name), z.Revision)
	return err
}

// ZoneByName implements access.Store.
func (db *DB) ZoneByName(ctx context.Context, ws string, name zone.Name) (model.ZoneRow, error) {
	z, err := scanZone(db.single().row(ctx,
		`SELECT `+zoneColumns+` FROM edge.zone WHERE workspace_id = $1 AND name = $2`, ws, name.String()).Scan)
	if err != nil {
		return z, fmt.Errorf("zone %s: %w", name, missing(err))
	}
	return z, nil
}

// ZoneByID implements access.Store.
func (db *DB) ZoneByID(ctx context.Context, ws string, id zone.ID) (model.ZoneRow, error) {
	z, err := scanZone(db.single().row(ctx,
		`SELECT `+zoneColumns+` FROM edge.zone WHERE id = $1 AND workspace_id = $2`, string(id), ws).Scan)
	if err != nil {
		return z, fmt.Errorf("zone %s: %w", id, missing(err))
	}
	return z, nil
}

// ListZones implements access.Store.
func (db *DB) ListZones(ctx context.Context, ws string, p model.Page) ([]model.ZoneRow, error) {
	if err := checkPage(p); err != nil {
		return nil, fmt.Errorf("list zones: %w", err)
	}
	var zones []model.ZoneRow
	err := db.single().each(ctx, func(rows *sql.Rows) error {
		z, err := scanZone(rows.Scan)
		zones = append(zones, z)
		return err
	}, `SELECT `+zoneColumns+` FROM edge.zone WHERE workspace_id = $1 AND name > $2 ORDER BY name LIMIT $3`,
		ws, p.After, p.Limit)
	if err != nil {
		return nil, fmt.Errorf("list zones: %w", err)
	}
	return zones, nil
}

// editZone locks a zone and returns its incremented revision. It returns ErrNotFound if the zone is
// not in ws, and ErrConflict if ifRevision is neither 0 nor the previous revision.
func (q querier) editZone(ctx context.Context, ws string, id zone.ID, ifRevision int64) (int64, error) {
	var revision int64
	err := q.row(ctx, `UPDATE edge.zone SET revision = revision + 1 WHERE id = $1 AND workspace_id = $2 RETURNING revision`,
		string(id), ws).Scan(&revision)
	if err != nil {
		return 0, missing(err)
	}
	if ifRevision != 0 && ifRevision != revision-1 {
		return 0, fmt.Errorf("%w: the zone is at revision %d, expected %d", model.ErrConflict, revision-1, ifRevision)
	}
	return revision, nil
}

// zoneRevision returns a zone's revision, or ErrNotFound if the zone is not in ws.
func (q querier) zoneRevision(ctx context.Context, ws string, id zone.ID) (int64, error) {
	var revision int64
	err := q.row(ctx, `SELECT revision FROM edge.zone WHERE id = $1 AND workspace_id = $2`, string(id), ws).Scan(&revision)
	return revision, missing(err)
}

package store

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/protocol/managed"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// ownerRecords implements zoneowners.Store.
type ownerRecords struct {
	db *DB
	// always writes records even if the installation has one workspace and no origin grant.
	always bool
}

func (s ownerRecords) LastEdit(ctx context.Context) (position int64, err error) {
	err = s.db.single().row(ctx, `SELECT coalesce(max(position), 0) FROM edge.audit`).Scan(&position)
	return position, during("read the newest audit entry", err)
}

func (s ownerRecords) PublishZoneOwners(ctx context.Context, lifetime time.Duration, limit int) (int, error) {
	const what = "publish the owners of zones"
	now, err := s.db.single().now(ctx)
	if err != nil {
		return 0, during(what, err)
	}
	records, err := s.outdated(bulk(ctx), now, lifetime, limit)
	if err != nil || len(records) == 0 {
		return 0, during(what, err)
	}
	for part := range slices.Chunk(records, managed.MaxBatch) {
		if err := s.db.write(ctx, func(q querier) error {
			_, err := q.putManaged(ctx, part, now)
			return err
		}); err != nil {
			return 0, during(what, err)
		}
	}
	return len(records), during(what, s.db.write(ctx, func(q querier) error {
		// Without ACME, nothing else deletes expired records.
		_, err := q.exec(ctx, `DELETE FROM edge.managed_record WHERE kind = $1 AND expires < $2`, managed.KindOwner, timeArg(now))
		return err
	}))
}

// outdated returns the records to write. A zone that has a record keeps it, because nodes may serve an
// earlier version of the zone. Another zone needs one if it has an object, a proxied name or an alias.
func (s ownerRecords) outdated(ctx context.Context, now time.Time, lifetime time.Duration, limit int) (records []seal.ManagedRecord, err error) {
	var needed bool
	err = s.db.single().row(ctx, `
		SELECT (SELECT count(*) FROM edge.workspace) > 1 OR EXISTS (SELECT 1 FROM edge.managed_record WHERE kind = $1)
			OR EXISTS (SELECT 1 FROM edge.origin_grant)`,
		managed.KindOwner).Scan(&needed)
	if err != nil || !needed && !s.always {
		return nil, err
	}
	err = s.db.single().each(ctx, scanOwner(&records, now.Add(lifetime)), `
		SELECT z.id, z.workspace_id FROM edge.zone z
		LEFT JOIN edge.managed_record m ON m.kind = $1 AND m.zone = z.id
		WHERE CASE WHEN m.zone IS NOT NULL THEN m.expires <= $2 OR `+otherOwner+`
		ELSE EXISTS (SELECT 1 FROM edge.object o WHERE o.zone_id = z.id)
			OR EXISTS (SELECT 1 FROM edge.record r WHERE r.zone_id = z.id AND (r.proxied OR r.type = $3 OR r.type = $4 AND r.name = z.name))
		END LIMIT $5`, managed.KindOwner, timeArg(now.Add(lifetime/2)), int(zone.TypeALIAS), int(zone.TypeCNAME), limit)
	return records, err
}

// otherOwner is true if the record m does not name the workspace of the zone z.
const otherOwner = `m.value <> '{"workspace":"' || z.workspace_id || '"}'`

// scanOwner reads a zone's ID and workspace as a record.
func scanOwner(records *[]seal.ManagedRecord, expires time.Time) func(*sql.Rows) error {
	return func(rows *sql.Rows) error {
		var workspace string
		r := seal.ManagedRecord{Kind: managed.KindOwner, Name: managed.OwnerName, Expires: expires}
		err := rows.Scan(&r.Zone, &workspace)
		r.Value = map[string]string{managed.FieldWorkspace: workspace}
		*records = append(*records, r)
		return err
	}
}

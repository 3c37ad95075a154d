package store

import (
	"context"
	"database/sql"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// ownerRecords implements ownership.OwnerStore.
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

// ownersPass describes the database before a search for outdated records.
type ownersPass struct {
	edits    editList
	sequence int64 // of managed state
	// renewedTo is the expiry up to which the last search of all zones has renewed records.
	renewedTo time.Time
}

// renewalDelay is how long a renewal may wait for the next search of all zones.
const renewalDelay = 30 * time.Minute

// follows reports whether p needs to search only the zones that were edited since last.
func (p *ownersPass) follows(last *ownersPass) bool {
	if last == nil {
		return false
	}
	restored := p.sequence < last.sequence
	renewalsDue := p.renewedTo.Sub(last.renewedTo) > renewalDelay
	return !restored && !renewalsDue && p.edits.continues(last.edits)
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
	pass := &ownersPass{renewedTo: now.Add(lifetime / 2)}
	err = s.db.read(ctx, func(q querier) (err error) {
		if pass.edits, err = s.db.editList(ctx, q); err != nil {
			return err
		}
		return q.row(ctx, `SELECT sequence FROM edge.managed_head`).Scan(&pass.sequence)
	})
	if err != nil {
		return nil, err
	}
	zones := `TRUE`
	args := []any{managed.KindOwner, timeArg(pass.renewedTo), int(zone.TypeALIAS), int(zone.TypeCNAME), limit}
	if last := s.db.lastOwners.Load(); pass.follows(last) {
		edited := slices.Collect(maps.Keys(pass.edits.since(last.edits)))
		if len(edited) == 0 {
			return nil, nil
		}
		zones = `z.id IN (` + places(len(edited), len(args)+1) + `)`
		args = append(args, textArgs(edited)...)
		pass.renewedTo = last.renewedTo
	}
	err = s.db.single().each(ctx, scanOwner(&records, now.Add(lifetime)), `
		SELECT z.id, z.workspace_id FROM edge.zone z
		LEFT JOIN edge.managed_record m ON m.kind = $1 AND m.zone = z.id
		WHERE `+zones+` AND CASE WHEN m.zone IS NOT NULL THEN m.expires <= $2 OR `+otherOwner+`
		ELSE EXISTS (SELECT 1 FROM edge.object o WHERE o.zone_id = z.id)
			OR EXISTS (SELECT 1 FROM edge.record r WHERE r.zone_id = z.id AND (r.proxied OR r.type = $3 OR r.type = $4 AND r.name = z.name))
		END LIMIT $5`, args...)
	if err == nil && len(records) == 0 {
		s.db.lastOwners.Store(pass)
	}
	return records, err
}

// otherOwner is true if the record m does not name the workspace of the zone z.
const otherOwner = `m.value <> '{"workspace":"' || z.workspace_id || '"}'`

// scanOwner reads a zone's ID and workspace as a record.
func scanOwner(records *[]seal.ManagedRecord, expires time.Time) func(*sql.Rows) error {
	return func(rows *sql.Rows) error {
		var id zone.ID
		var workspace string
		err := rows.Scan(&id, &workspace)
		*records = append(*records, ownerRecord(id, workspace, expires))
		return err
	}
}

func ownerRecord(id zone.ID, workspace string, expires time.Time) seal.ManagedRecord {
	value := map[string]string{managed.FieldWorkspace: workspace}
	return seal.ManagedRecord{Kind: managed.KindOwner, Zone: id, Name: managed.OwnerName, Expires: expires, Value: value}
}

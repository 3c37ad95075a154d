package store

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/zone"
)

// nameStore implements edit.NameStore.
type nameStore struct{ db *DB }

const (
	selectZoneClaims = `
		SELECT z.name, z.id, w.id, w.name, CASE WHEN NOT z.verified THEN 'unverified'
			WHEN z.id IN (SELECT zone_id FROM edge.withdrawn_zone) THEN 'withdrawn' ELSE 'verified' END, z.created_at
		FROM edge.zone z JOIN edge.workspace w ON w.id = z.workspace_id `
	selectReservations = `
		SELECT r.name, '', w.id, w.name, 'reserved', r.reserved_at
		FROM edge.reserved_name r JOIN edge.workspace w ON w.id = r.workspace_id `
)

func (q querier) claims(ctx context.Context, query string, args ...any) (list []ownership.Claim, err error) {
	err = q.each(ctx, func(rows *sql.Rows) error {
		var c ownership.Claim
		err := rows.Scan(nameColumn{&c.Name}, &c.Zone, &c.Workspace, &c.WorkspaceName, &c.State, timeColumn{&c.Since})
		list = append(list, c)
		return err
	}, query, args...)
	return list, during("read the owners of names", err)
}

func (q querier) verifiesZones(ctx context.Context) (required bool, err error) {
	err = q.row(ctx, `SELECT verify FROM edge.zone_names`).Scan(&required)
	return required, during("read the setting verify_zones", err)
}

func (s nameStore) SetRequired(ctx context.Context, required bool, a model.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error { return q.execFound(ctx, `UPDATE edge.zone_names SET verify = $1`, required) }, a)
}

func (s nameStore) Required(ctx context.Context) (bool, error) {
	return s.db.single().verifiesZones(ctx)
}

func (s nameStore) Reservations(ctx context.Context) ([]ownership.Claim, error) {
	return s.db.single().claims(ctx, selectReservations)
}

func (s nameStore) Named(ctx context.Context, name zone.Name) ([]ownership.Claim, error) {
	return s.db.single().claims(ctx, selectZoneClaims+`WHERE z.backwards = $1 UNION ALL`+selectReservations+`WHERE r.backwards = $1 ORDER BY 4`, backwards(name))
}

func (s nameStore) Open(ctx context.Context, workspace string) ([]ownership.Claim, error) {
	return s.db.single().claims(ctx, selectZoneClaims+`WHERE NOT z.verified AND $1 IN ('', w.id) UNION ALL`+
		selectReservations+`WHERE $1 IN ('', w.id) ORDER BY 1, 3`, workspace)
}

// change runs f with the names locked, if c still describes a saved zone.
func (s nameStore) change(ctx context.Context, c ownership.Claim, f func(querier) error, entries ...model.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		if err := q.lockNames(ctx); err != nil {
			return err
		}
		if _, err := q.zoneRevision(ctx, c.Workspace, c.Zone); err != nil {
			return err
		}
		return f(q)
	}, entries...)
}

func (s nameStore) Entitled(ctx context.Context, c ownership.Claim) (entitled bool, err error) {
	err = s.db.read(ctx, func(q querier) error {
		g, err := q.checkName(ctx, namedZone{c.Zone, c.Workspace, c.Name}, false)
		entitled = g.entitled
		return err
	})
	return entitled, err
}

func (s nameStore) Verify(ctx context.Context, c ownership.Claim, byOperator bool, a model.AuditEntry) error {
	return s.change(ctx, c, func(q querier) error { return q.retakeName(ctx, c.Zone, byOperator, a.At) }, a)
}

// retakeName verifies a zone again, whether it holds its name or its consent was withdrawn.
func (q querier) retakeName(ctx context.Context, id zone.ID, byOperator bool, at time.Time) error {
	_, err := q.exec(ctx, `UPDATE edge.zone SET verified = FALSE WHERE id = $1`, string(id))
	if err == nil {
		_, err = q.exec(ctx, `DELETE FROM edge.withdrawn_zone WHERE zone_id = $1`, string(id))
	}
	if err != nil {
		return err
	}
	return q.verifyZone(ctx, id, byOperator, at)
}

func (s nameStore) Release(ctx context.Context, c ownership.Claim, a model.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		if err := q.lockNames(ctx); err != nil {
			return err
		}
		return q.execFound(ctx, `DELETE FROM edge.reserved_name WHERE backwards = $1 AND workspace_id = $2`, backwards(c.Name), c.Workspace)
	}, a)
}

func (s nameStore) Transfer(ctx context.Context, c ownership.Claim, to string, entries ...model.AuditEntry) error {
	left, err := s.db.grantsLeftBehind(ctx, c, to)
	if err != nil {
		return during("read the zone's inherited grants", err)
	}
	return s.change(ctx, c, func(q querier) error {
		if err := q.transferZone(ctx, c, to, entries[0].At); err != nil {
			return err
		}
		return q.revokeInherited(ctx, left)
	}, entries...)
}

func (q querier) transferZone(ctx context.Context, c ownership.Claim, to string, at time.Time) error {
	id := string(c.Zone)
	_, err := q.exec(ctx, `UPDATE edge.zone SET workspace_id = $2, revision = revision + 1 WHERE id = $1`, id, to)
	if err = q.identity(err); errors.Is(err, model.ErrExists) {
		return ownership.ErrSameName
	}
	if err == nil {
		_, err = q.exec(ctx, `DELETE FROM edge.zone_consent WHERE parent_id = $1 AND workspace_id = $2`, id, to)
	}
	if err == nil { // the zone's history includes earlier zones of its name
		_, err = q.exec(ctx, `UPDATE edge.deleted_zone SET workspace_id = $3 WHERE name = $1 AND workspace_id = $2`, c.Name.String(), c.Workspace, to)
	}
	if err == nil { // the control plane then revokes the previous workspace's TSIG keys
		_, err = q.exec(ctx, `UPDATE edge.zone_dns SET due = $2 WHERE name = $1`, c.Name.String(), timeArg(at))
	}
	if err == nil {
		err = q.retakeName(ctx, c.Zone, true, at)
	}
	if err == nil {
		err = q.shareKeys(ctx, c.Zone, to)
	}
	if err != nil {
		return err
	}
	return q.checkZoneCeiling(ctx, to)
}

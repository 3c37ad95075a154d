package store

import (
	"context"
	"database/sql"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane/zoneowners"
	"github.com/guardyn-edge/guardyn/internal/protocol/managed"
	"github.com/guardyn-edge/guardyn/internal/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// originGrants implements fleet.GrantStore and fleet.DirectoryGrantStore. The column prefix holds a
// range or a directory.
type originGrants struct{ db *DB }

// forever is the lifetime of a managed record that must never expire.
const forever = 100 * 365 * 24 * time.Hour

func (s originGrants) Grants(ctx context.Context) ([]origingrant.Grant, error) {
	all, err := s.db.single().originGrants(ctx)
	return all, during("list origin grants", err)
}

func (q querier) originGrants(ctx context.Context) (all []origingrant.Grant, err error) {
	err = q.each(ctx, func(rows *sql.Rows) (err error) {
		var g origingrant.Grant
		var prefix string
		if err = rows.Scan(&prefix, &g.Workspace, textColumn{&g.WorkspaceName}, timeColumn{&g.At}); err != nil {
			return err
		}
		if origingrant.IsDirectory(prefix) {
			g.Directory = prefix
		} else {
			g.Range, err = netip.ParsePrefix(prefix)
		}
		all = append(all, g)
		return err
	}, `SELECT g.prefix, g.workspace_id, w.name, g.granted_at FROM edge.origin_grant g
		LEFT JOIN edge.workspace w ON w.id = g.workspace_id ORDER BY g.prefix, g.workspace_id`)
	return all, err
}

func (s originGrants) AddGrants(ctx context.Context, p netip.Prefix, workspaces []string, a control.AuditEntry) error {
	return s.AddSubject(ctx, p.String(), workspaces, a)
}

func (s originGrants) AddSubject(ctx context.Context, subject string, workspaces []string, a control.AuditEntry) error {
	// Nodes must know a zone's workspace before the grant, or they would refuse its rightful user.
	if err := zoneowners.Publish(ctx, ownerRecords{db: s.db, always: true}); err != nil {
		return err
	}
	return s.change(ctx, a, func(q querier) error {
		for _, ws := range workspaces {
			_, err := q.exec(ctx, `INSERT INTO edge.origin_grant (prefix, workspace_id, granted_at) VALUES ($1, $2, $3)
				ON CONFLICT (prefix, workspace_id) DO NOTHING`, subject, ws, timeArg(a.At))
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (s originGrants) RemoveGrant(ctx context.Context, p netip.Prefix, workspace string, a control.AuditEntry) error {
	return s.RemoveSubject(ctx, p.String(), workspace, a)
}

func (s originGrants) HasSeveralWorkspaces(ctx context.Context) (several bool, err error) {
	err = s.db.single().row(ctx, `SELECT count(*) > 1 FROM (SELECT 1 FROM edge.workspace LIMIT 2) AS w`).Scan(&several)
	return several, during("count workspaces", err)
}

func (s originGrants) RemoveSubject(ctx context.Context, subject, workspace string, a control.AuditEntry) error {
	return s.change(ctx, a, func(q querier) error {
		return q.execFound(ctx, `DELETE FROM edge.origin_grant WHERE prefix = $1 AND workspace_id = $2`, subject, workspace)
	})
}

func (s originGrants) SendOwners(ctx context.Context, zones []zone.ID) error {
	return during("publish the owners of zones", s.db.write(ctx, func(q querier) error {
		now, err := q.now(ctx)
		if err != nil {
			return err
		}
		var records []seal.ManagedRecord
		err = q.eachIn(ctx, scanOwner(&records, now.Add(zoneowners.Lifetime)), `
			SELECT z.id, z.workspace_id FROM edge.zone z LEFT JOIN edge.managed_record m ON m.kind = '`+managed.KindOwner+`' AND m.zone = z.id
			WHERE z.id IN (?) AND (m.zone IS NULL OR `+otherOwner+`)`, textArgs(zones))
		if err == nil && len(records) > 0 {
			_, err = q.putManaged(ctx, records, now)
		}
		return err
	}))
}

// change edits the grants under the directory's lock, and sends the result to nodes.
func (s originGrants) change(ctx context.Context, a control.AuditEntry, edit func(querier) error) error {
	return s.db.writeDirectory(ctx, func(q querier) error {
		if err := edit(q); err != nil {
			return err
		}
		all, err := q.originGrants(ctx)
		if err != nil {
			return err
		}
		value, err := origingrant.EncodeAll(all)
		if err != nil {
			return err
		}
		now, err := q.now(ctx)
		if err != nil {
			return err
		}
		_, err = q.putManaged(ctx, []seal.ManagedRecord{{
			Kind: managed.KindOriginGrants, Zone: managed.NoZone, Name: managed.OwnerName,
			Expires: now.Add(forever), Value: value,
		}}, now)
		return err
	}, a)
}

package store

import (
	"context"
	"database/sql"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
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
	const holder = `coalesce(z.workspace_id, d.workspace_id, g.workspace_id)`
	err = q.each(ctx, func(rows *sql.Rows) (err error) {
		var prefix, workspace, name string
		var at time.Time
		var terms origingrant.Terms
		err = rows.Scan(&prefix, &workspace, textColumn{&name}, timeColumn{&at}, &terms.Zone, textColumn{&terms.ZoneName}, &terms.Revoked)
		if err != nil {
			return err
		}
		g, err := grantOf(prefix)
		g.Workspace, g.WorkspaceName, g.At = workspace, name, at
		g.Terms = terms
		all = append(all, g)
		return err
	}, `SELECT g.prefix, `+holder+`, w.name, g.granted_at, g.zone_id, coalesce(z.name, d.name), g.revoked FROM edge.origin_grant g
		LEFT JOIN edge.zone z ON z.id = g.zone_id LEFT JOIN edge.deleted_zone d ON d.id = g.zone_id
		LEFT JOIN edge.workspace w ON w.id = `+holder+` ORDER BY g.prefix, g.workspace_id, g.zone_id`)
	return all, err
}

// grantOf returns a grant with only its range or directory.
func grantOf(subject string) (origingrant.Grant, error) {
	if origingrant.IsDirectory(subject) {
		return origingrant.Grant{Directory: subject}, nil
	}
	p, err := netip.ParsePrefix(subject)
	return origingrant.Grant{Range: p}, err
}

func (s originGrants) AddGrants(ctx context.Context, p netip.Prefix, workspaces []string, a model.AuditEntry) error {
	return s.AddSubject(ctx, p.String(), workspaces, a)
}

func (s originGrants) AddSubject(ctx context.Context, subject string, workspaces []string, a model.AuditEntry) error {
	g, err := grantOf(subject)
	if err != nil {
		return err
	}
	if err := s.db.publishOwners(ctx); err != nil {
		return err
	}
	return s.change(ctx, a, func(all []origingrant.Grant) ([]origingrant.Grant, error) {
		for _, ws := range workspaces {
			g.Workspace, g.At = ws, a.At
			all = origingrant.Add(all, g)
		}
		return all, nil
	})
}

func (s originGrants) RemoveGrant(ctx context.Context, p netip.Prefix, workspace string, a model.AuditEntry) error {
	return s.RemoveSubject(ctx, p.String(), workspace, a)
}

func (s originGrants) HasSeveralWorkspaces(ctx context.Context) (bool, error) {
	n, err := s.db.single().workspacesUpToTwo(ctx)
	return n > 1, during("count workspaces", err)
}

func (q querier) workspacesUpToTwo(ctx context.Context) (int, error) {
	return q.countRows(ctx, `(SELECT 1 FROM edge.workspace LIMIT 2) AS w`)
}

func (s originGrants) RemoveSubject(ctx context.Context, subject, workspace string, a model.AuditEntry) error {
	return s.change(ctx, a, func(all []origingrant.Grant) ([]origingrant.Grant, error) {
		left, found := origingrant.Revoke(all, subject, workspace)
		if !found {
			return nil, model.ErrNotFound
		}
		return left, nil
	})
}

// unsavedLifetime is that of the owner record of a zone that only a dry run has.
const unsavedLifetime = 10 * time.Minute

func (s originGrants) SendOwners(ctx context.Context, workspaces map[zone.ID]string) error {
	zones := textArgs(slices.Collect(maps.Keys(workspaces)))
	return during("publish the owners of zones", s.db.write(ctx, func(q querier) error {
		now, err := q.now(ctx)
		if err != nil {
			return err
		}
		var records []seal.ManagedRecord
		err = q.eachIn(ctx, scanOwner(&records, now.Add(ownership.Lifetime)), `
			SELECT z.id, z.workspace_id FROM edge.zone z LEFT JOIN edge.managed_record m ON m.kind = '`+managed.KindOwner+`' AND m.zone = z.id
			WHERE z.id IN (?) AND (m.zone IS NULL OR `+otherOwner+`)`, zones)
		if err != nil {
			return err
		}
		unsaved := maps.Clone(workspaces)
		for _, r := range records {
			delete(unsaved, r.Zone)
		}
		err = q.eachIn(ctx, func(rows *sql.Rows) error {
			var id zone.ID
			err := rows.Scan(&id)
			delete(unsaved, id)
			return err
		}, `SELECT zone FROM edge.managed_record WHERE kind = '`+managed.KindOwner+`' AND zone IN (?)`, zones)
		for id, workspace := range unsaved {
			records = append(records, ownerRecord(id, workspace, now.Add(unsavedLifetime)))
		}
		if err == nil && len(records) > 0 {
			_, err = q.putManaged(ctx, records, now)
		}
		return err
	}))
}

// change edits the grants under the directory's lock, and sends the result to nodes.
func (s originGrants) change(ctx context.Context, a model.AuditEntry, edit func([]origingrant.Grant) ([]origingrant.Grant, error)) error {
	return s.db.writeDirectory(ctx, func(q querier) error {
		before, err := q.originGrants(ctx)
		if err != nil {
			return err
		}
		after, err := edit(before)
		if err != nil {
			return err
		}
		if err := q.replaceGrants(ctx, before, after); err != nil {
			return err
		}
		return q.sendGrants(ctx, after)
	}, a)
}

func (q querier) sendGrants(ctx context.Context, all []origingrant.Grant) error {
	value, err := origingrant.EncodeAll(all)
	if err != nil {
		return err
	}
	return q.putPermanent(ctx, seal.ManagedRecord{Kind: managed.KindOriginGrants, Zone: managed.NoZone, Name: managed.OwnerName, Value: value})
}

// replaceGrants stores the difference between two lists of grants.
func (q querier) replaceGrants(ctx context.Context, before, after []origingrant.Grant) error {
	for _, g := range grantsNotIn(after, before) {
		_, err := q.exec(ctx, `DELETE FROM edge.origin_grant WHERE prefix = $1 AND workspace_id = $2 AND zone_id = $3`, grantKey(g)...)
		if err != nil {
			return err
		}
	}
	return q.insertGrants(ctx, grantsNotIn(before, after))
}

// grantsNotIn returns the grants that others lacks.
func grantsNotIn(others, grants []origingrant.Grant) []origingrant.Grant {
	known := map[origingrant.Grant]bool{}
	for _, g := range others {
		known[g] = true
	}
	return slices.DeleteFunc(slices.Clone(grants), func(g origingrant.Grant) bool { return known[g] })
}

// grantKey returns the prefix, workspace_id and zone_id of a grant's row.
func grantKey(g origingrant.Grant) []any {
	if id := g.Terms.Zone; id != "" {
		return []any{g.Directory, "", string(id)}
	}
	return []any{g.Subject(), g.Workspace, ""}
}

// insertGrants stores new grants, and sends the inherited ones to nodes.
func (q querier) insertGrants(ctx context.Context, grants []origingrant.Grant) error {
	var rows [][]any
	var records []seal.ManagedRecord
	for _, g := range grants {
		rows = append(rows, append(grantKey(g), timeArg(g.At), g.Terms.Revoked))
		if g.Terms.Zone != "" {
			name, value := origingrant.EncodeInherited(g)
			records = append(records, seal.ManagedRecord{Kind: managed.KindInheritedGrant, Zone: g.Terms.Zone, Name: name, Value: value})
		}
	}
	err := q.insertAll(ctx, `edge.origin_grant (prefix, workspace_id, zone_id, granted_at, revoked)`, rows)
	if err != nil || records == nil {
		return err
	}
	return q.putPermanent(ctx, records...)
}

// putPermanent writes managed records that never expire.
func (q querier) putPermanent(ctx context.Context, records ...seal.ManagedRecord) error {
	now, err := q.now(ctx)
	if err != nil {
		return err
	}
	for i := range records {
		records[i].Expires = now.Add(forever)
	}
	_, err = q.putManaged(ctx, records, now)
	return err
}

package store

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// delegations implements delegation.Store.
type delegations struct{ db *DB }

func (s delegations) Get(ctx context.Context, ids []zone.ID) (map[zone.ID]zonedns.Delegation, error) {
	all := map[zone.ID]zonedns.Delegation{}
	err := s.db.single().eachIn(ctx, func(rows *sql.Rows) error {
		var id zone.ID
		var d zonedns.Delegation
		err := rows.Scan(&id, jsonColumn{&d})
		all[id] = d
		return err
	}, `SELECT zone_id, observation FROM edge.zone_delegation WHERE zone_id IN (?)`, textArgs(ids))
	return all, during("read the delegations of zones", err)
}

func (s delegations) Put(ctx context.Context, id zone.ID, d zonedns.Delegation, due time.Time) error {
	err := s.db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `
			INSERT INTO edge.zone_delegation AS d (zone_id, checked_at, due, observation) VALUES ($1, $2, $3, $4)
			ON CONFLICT (zone_id) DO UPDATE SET checked_at = excluded.checked_at, due = excluded.due, observation = excluded.observation
			WHERE d.checked_at <= excluded.checked_at`, string(id), timeArg(d.At), timeArg(due), jsonColumn{&d})
		return q.identity(err)
	})
	if errors.Is(err, control.ErrNotFound) {
		return nil // the zone was deleted
	}
	return during("save the delegation of a zone", err)
}

func (s delegations) Due(ctx context.Context, now time.Time, after zone.ID, limit int) (zones []control.ZoneRow, err error) {
	err = s.db.single().each(bulk(ctx), func(rows *sql.Rows) error {
		z, err := scanZone(rows.Scan)
		zones = append(zones, z)
		return err
	}, `SELECT `+zoneColumns+` FROM edge.zone z
		WHERE id > $1 AND NOT EXISTS (SELECT 1 FROM edge.zone_delegation d WHERE d.zone_id = z.id AND d.due > $2)
		ORDER BY id LIMIT $3`, string(after), timeArg(now), limit)
	return zones, during("list the delegations to check", err)
}

// nameServers implements edit.NameServerStore.
type nameServers struct{ db *DB }

func (s nameServers) Get(ctx context.Context) ([]string, error) {
	var list string
	err := s.db.single().row(ctx, `SELECT name_servers FROM edge.zone_names`).Scan(&list)
	return strings.Fields(list), during("read the setting name_servers", err)
}

func (s nameServers) Set(ctx context.Context, names []string, a control.AuditEntry) error {
	return during("save the setting name_servers", s.db.write(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.zone_names SET name_servers = $1`, strings.Join(names, " "))
	}, a))
}

package store

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/delegation"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// delegations implements delegation.Store and delegation.Index.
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
	return s.put(ctx, id, d, due)
}

func (s delegations) Accept(ctx context.Context, id zone.ID, d zonedns.Delegation, due time.Time, a model.AuditEntry) error {
	return s.put(ctx, id, d, due, a)
}

func (s delegations) put(ctx context.Context, id zone.ID, d zonedns.Delegation, due time.Time, audit ...model.AuditEntry) error {
	faults := len(d.Faults)
	delegated := d.State() == zonedns.Delegated
	err := s.db.write(ctx, func(q querier) error {
		stored, err := q.exec(ctx, `
			INSERT INTO edge.zone_delegation AS d (zone_id, checked_at, due, observation, faults, delegated) VALUES ($1, $2, $3, $4, $5, $6)
			ON CONFLICT (zone_id) DO UPDATE
			SET checked_at = excluded.checked_at, due = excluded.due, observation = excluded.observation, faults = excluded.faults,
				delegated = excluded.delegated
			WHERE d.checked_at <= excluded.checked_at`, string(id), timeArg(d.At), timeArg(due), jsonColumn{&d}, faults, delegated)
		if err != nil || stored == 0 {
			return q.identity(err)
		}
		return q.putDelegatedNames(ctx, id, d.Known)
	}, audit...)
	if errors.Is(err, model.ErrNotFound) {
		return nil // the zone was deleted
	}
	return during("save the delegation of a zone", err)
}

func (s delegations) Due(ctx context.Context, now time.Time, after zone.ID, limit int) (zones []model.ZoneRow, err error) {
	err = s.db.single().each(bulk(ctx), func(rows *sql.Rows) error {
		z, err := scanZone(rows.Scan)
		zones = append(zones, z)
		return err
	}, `SELECT `+zoneColumns+` FROM edge.zone z
		WHERE id > $1 AND NOT EXISTS (SELECT 1 FROM edge.zone_delegation d WHERE d.zone_id = z.id AND d.due > $2)
		ORDER BY id LIMIT $3`, string(after), timeArg(now), limit)
	return zones, during("list the delegations to check", err)
}

// putDelegatedNames stores the names of a zone's own servers under each domain that contains them.
func (q querier) putDelegatedNames(ctx context.Context, id zone.ID, servers []zonedns.KnownServer) error {
	if _, err := q.exec(ctx, `DELETE FROM edge.delegated_name WHERE zone_id = $1`, string(id)); err != nil {
		return err
	}
	var rows [][]any
	for _, s := range servers {
		for domain := s.Name; s.Own && domain != ""; _, domain, _ = strings.Cut(domain, ".") {
			rows = append(rows, []any{domain, s.Name, string(id)})
		}
	}
	return q.insertAll(ctx, `edge.delegated_name (domain, name, zone_id)`, rows)
}

func (s delegations) Faulty(ctx context.Context, workspace string) (all []delegation.Checked, err error) {
	var w where
	w.and(`d.faults > 0`)
	if workspace != "" {
		w.and(`z.workspace_id || '' = ?`, workspace) // the expression avoids the index of all the workspace's zones
	}
	err = s.db.single().each(ctx, func(rows *sql.Rows) (err error) {
		var c delegation.Checked
		var name string
		if err := rows.Scan(&c.ID, &name, jsonColumn{&c.Delegation}); err != nil {
			return err
		}
		c.Name, err = zone.ParseName(name)
		all = append(all, c)
		return err
	}, `SELECT z.id, z.name, d.observation FROM edge.zone_delegation d JOIN edge.zone z ON z.id = d.zone_id`+w.String(), w.args...)
	return all, during("list the faults of delegations", err)
}

func (s delegations) Dependents(ctx context.Context, domains []zone.Name) (map[string]delegation.Dependents, error) {
	var keys []any
	for _, domain := range domains {
		keys = append(keys, domain.String())
	}
	all := map[string]delegation.Dependents{}
	err := s.db.single().eachIn(bulk(ctx), func(rows *sql.Rows) error {
		var name string
		var d delegation.Dependents
		err := rows.Scan(&name, &d.Zones, &d.Example)
		all[name] = d
		return err
	}, `SELECT name, count(*), min(zone_id) FROM edge.delegated_name WHERE domain IN (?) GROUP BY domain, name`, keys)
	return all, during("count the zones of name servers", err)
}

func (s delegations) Expedite(ctx context.Context, ids []zone.ID, nameServers []string) error {
	return during("schedule checks of delegations", s.db.write(ctx, func(q querier) error {
		for _, name := range nameServers {
			_, err := q.exec(bulk(ctx), `UPDATE edge.zone_delegation SET due = checked_at
				WHERE zone_id IN (SELECT zone_id FROM edge.delegated_name WHERE domain = $1 AND name = $1)`, name)
			if err != nil {
				return err
			}
		}
		return q.eachIn(bulk(ctx), nil, `UPDATE edge.zone_delegation SET due = checked_at WHERE zone_id IN (?)`, textArgs(ids))
	}))
}

// nameServers implements edit.NameServerStore.
type nameServers struct{ db *DB }

func (s nameServers) Get(ctx context.Context) ([]string, error) {
	var list string
	err := s.db.single().row(ctx, `SELECT name_servers FROM edge.zone_names`).Scan(&list)
	return strings.Fields(list), during("read the setting name_servers", err)
}

func (s nameServers) Set(ctx context.Context, names []string, a model.AuditEntry) error {
	return during("save the setting name_servers", s.db.write(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.zone_names SET name_servers = $1`, strings.Join(names, " "))
	}, a))
}

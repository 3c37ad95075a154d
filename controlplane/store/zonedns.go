package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// zoneDNS implements authority.Store.
type zoneDNS struct{ db *DB }

const zoneDNSJoin = ` FROM edge.zone_dns d JOIN edge.managed_record m
	ON m.kind = '` + managed.KindZoneDNS + `' AND m.zone = '` + string(managed.NoZone) + `' AND m.name = d.name `

func (q querier) zoneDNS(ctx context.Context, clauses string, args ...any) (all []zonedns.Row, err error) {
	err = q.each(ctx, func(rows *sql.Rows) error {
		var r zonedns.Row
		var value map[string]string
		if err := rows.Scan(jsonColumn{&value}, &r.Sequence, timeColumn{&r.Due}, jsonColumn{&r.Progress}); err != nil {
			return err
		}
		s, err := zonedns.Decode[zonedns.State](value)
		if err == nil {
			r.State = *s
			all = append(all, r)
		}
		return err
	}, `SELECT m.value, m.sequence, d.due, d.progress`+zoneDNSJoin+clauses, args...)
	return all, during("read DNS state", err)
}

func (s zoneDNS) Get(ctx context.Context, name zone.Name) (zonedns.Row, error) {
	all, err := s.db.single().zoneDNS(ctx, `WHERE d.name = $1`, name.String())
	switch {
	case err != nil:
		return zonedns.Row{}, err
	case len(all) == 0:
		return zonedns.Row{}, model.ErrNotFound
	}
	return all[0], nil
}

func (s zoneDNS) After(ctx context.Context, sequence uint64) ([]zonedns.Row, error) {
	return s.db.single().zoneDNS(bulk(ctx), `WHERE m.sequence > $1 ORDER BY m.sequence`, int64(sequence))
}

func (s zoneDNS) OfWorkspace(ctx context.Context, workspace string) ([]zonedns.Row, error) {
	if workspace == "" {
		return s.db.single().zoneDNS(bulk(ctx), `ORDER BY d.name`)
	}
	return s.db.single().zoneDNS(ctx, `WHERE d.workspace = $1 ORDER BY d.name`, workspace)
}

func (s zoneDNS) Due(ctx context.Context, now time.Time, limit int) ([]zonedns.Row, error) {
	return s.db.single().zoneDNS(ctx, `WHERE d.due <= $1 ORDER BY d.due LIMIT $2`, timeArg(now), limit)
}

func (s zoneDNS) Checksum(ctx context.Context) (sum, sequence uint64, err error) {
	err = s.db.single().row(ctx, `SELECT CAST(coalesce(sum(d.checksum), 0) AS bigint), coalesce(max(m.sequence), 0)`+zoneDNSJoin).Scan(&sum, &sequence)
	return sum, sequence, during("sum DNS state", err)
}

func (s zoneDNS) Update(ctx context.Context, name zone.Name, f func(*zonedns.Row, time.Time) (bool, error), a ...model.AuditEntry) (r zonedns.Row, err error) {
	err = s.db.write(ctx, func(q querier) error {
		r, err = q.updateZoneDNS(ctx, name, f)
		return err
	}, a...)
	return r, during("save the DNS state of "+name.String(), err)
}

func (q querier) updateZoneDNS(ctx context.Context, name zone.Name, f func(*zonedns.Row, time.Time) (bool, error)) (r zonedns.Row, err error) {
	// This locks the row, even if it is new.
	_, err = q.exec(ctx, `INSERT INTO edge.zone_dns (name, workspace, checksum, progress) VALUES ($1, '', 0, '{}')
			ON CONFLICT (name) DO UPDATE SET name = excluded.name`, name.String())
	if err != nil {
		return r, err
	}
	stored, err := q.zoneDNS(ctx, `WHERE d.name = $1`, name.String())
	if err != nil {
		return r, err
	}
	r = append(stored, zonedns.Row{State: zonedns.State{Name: name}})[0]
	now, err := q.now(ctx)
	if err != nil {
		return r, err
	}
	publish, err := f(&r, now)
	if err == nil && publish {
		if r.Sequence, err = putDNS(ctx, q, managed.KindZoneDNS, name.String(), &r.State, now); r.Progress.Sequence == 0 {
			r.Progress.Sequence = r.Sequence
		}
	}
	if err != nil {
		return r, err
	}
	_, err = q.exec(ctx, `UPDATE edge.zone_dns SET workspace = $2, checksum = $3, due = $4, progress = $5 WHERE name = $1`,
		name.String(), r.Workspace, int64(r.Checksum()), timeArg(r.Due), jsonColumn{&r.Progress})
	return r, err
}

func putDNS[T zonedns.State | zonedns.Fleet](ctx context.Context, q querier, kind, name string, v *T, now time.Time) (uint64, error) {
	value, err := zonedns.Encode(v)
	if err != nil {
		return 0, err
	}
	return q.putManaged(ctx, []seal.ManagedRecord{{Kind: kind, Zone: managed.NoZone, Name: name, Expires: now.Add(forever), Value: value}}, now)
}

func (s zoneDNS) Fleet(ctx context.Context) (f *zonedns.Fleet, err error) {
	err = s.db.single().each(ctx, func(rows *sql.Rows) (err error) {
		var value map[string]string
		if err = rows.Scan(jsonColumn{&value}); err == nil {
			f, err = zonedns.Decode[zonedns.Fleet](value)
		}
		return err
	}, `SELECT value FROM edge.managed_record WHERE kind = $1`, managed.KindFleetDNS)
	return f, during("read the fleet's addresses", err)
}

func (s zoneDNS) SetFleet(ctx context.Context, f *zonedns.Fleet) error {
	return during("publish the fleet's addresses", s.db.write(ctx, func(q querier) error {
		now, err := q.now(ctx)
		if err == nil {
			_, err = putDNS(ctx, q, managed.KindFleetDNS, managed.OwnerName, f, now)
		}
		return err
	}))
}

func (s zoneDNS) SaveHolding(ctx context.Context, nodeID string, h authority.Holding) error {
	return during("save a node's DNS report", s.db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `INSERT INTO edge.node_dns (node, reported_at, holding) VALUES ($1, $2, $3)
			ON CONFLICT (node) DO UPDATE SET reported_at = excluded.reported_at, holding = excluded.holding`, nodeID, timeArg(h.At), jsonColumn{&h.Holding})
		return q.identity(err)
	}))
}

func (s zoneDNS) Holdings(ctx context.Context) (map[string]authority.Holding, error) {
	all := map[string]authority.Holding{}
	return all, during("read the nodes' DNS reports", s.db.single().each(ctx, func(rows *sql.Rows) error {
		var node string
		var h authority.Holding
		err := rows.Scan(&node, timeColumn{&h.At}, jsonColumn{&h.Holding})
		all[node] = h
		return err
	}, `SELECT node, reported_at, holding FROM edge.node_dns`))
}

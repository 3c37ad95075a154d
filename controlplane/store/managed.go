package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/seal"
)

// CertificateStore holds managed certificates, for the nodes' polls and for the issuer.
type CertificateStore interface {
	fleet.CertificateStore
	certstate.Store
}

// Certificates returns the storage for managed certificates.
func (db *DB) Certificates() CertificateStore { return certificateStore{db} }

type certificateStore struct{ db *DB }

// now returns the database's time, on which all control planes agree.
func (q querier) now(ctx context.Context) (now time.Time, err error) {
	if err = q.row(ctx, `SELECT `+q.dialect.clock()).Scan(timeColumn{&now}); now.IsZero() {
		now = time.Now()
	}
	return now, err
}

// updateLease runs a conditional update of the lease, which locks it until the transaction ends.
func (q querier) updateLease(ctx context.Context, clauses string, args ...any) error {
	n, err := q.exec(ctx, `UPDATE edge.issuer_lease SET `+clauses, args...)
	if err == nil && n == 0 {
		return certstate.ErrNotIssuer
	}
	return err
}

func (s certificateStore) AcquireLease(ctx context.Context, holder string, d time.Duration) error {
	return during("acquire the issuer's lease", s.db.write(ctx, func(q querier) error {
		now, err := q.now(ctx)
		if err != nil {
			return err
		}
		return q.updateLease(ctx, `holder = $1, expires = $2 WHERE expires IS NULL OR expires <= $3`, holder, timeArg(now.Add(d)), timeArg(now))
	}))
}

// asIssuer runs f in a transaction that excludes a change of issuer.
func (s certificateStore) asIssuer(ctx context.Context, holder string, f func(q querier, now time.Time) error) error {
	return s.db.write(ctx, func(q querier) error {
		if err := q.updateLease(ctx, `holder = holder WHERE holder = $1`, holder); err != nil {
			return err
		}
		now, err := q.now(ctx)
		if err != nil {
			return err
		}
		return f(q, now)
	})
}

func (s certificateStore) ExtendLease(ctx context.Context, holder string, d time.Duration) error {
	return during("extend the issuer's lease", s.asIssuer(ctx, holder, func(q querier, now time.Time) error {
		return q.updateLease(ctx, `expires = $1`, timeArg(now.Add(d)))
	}))
}

func (s certificateStore) Hosts(ctx context.Context, workspace string) ([]certstate.Host, error) {
	if workspace == "" {
		return s.hosts(bulk(ctx), "")
	}
	return s.hosts(ctx, `WHERE workspace = $1`, workspace)
}

func (s certificateStore) RequestedHosts(ctx context.Context) ([]certstate.Host, error) {
	return s.hosts(ctx, `WHERE requested = 1`)
}

func (s certificateStore) hosts(ctx context.Context, where string, args ...any) (all []certstate.Host, err error) {
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var h certstate.Host
		err := rows.Scan(jsonColumn{&h}, &h.Zone, &h.Name, &h.Workspace, &h.Requested)
		all = append(all, h)
		return err
	}, `SELECT state, zone, name, workspace, requested FROM edge.managed_host `+where, args...)
	return all, during("read managed hosts", err)
}

func (q querier) setRequested(ctx context.Context, k certstate.Key, value int) error {
	_, err := q.exec(ctx, `UPDATE edge.managed_host SET requested = $1 WHERE zone = $2 AND name = $3`, value, string(k.Zone), k.Name)
	return err
}

func (s certificateStore) RequestRenewal(ctx context.Context, k certstate.Key, a model.AuditEntry) error {
	return during("request a renewal", s.db.write(ctx, func(q querier) error { return q.setRequested(ctx, k, 1) }, a))
}

func (s certificateStore) Save(ctx context.Context, holder string, c certstate.Change) (sequence uint64, err error) {
	h := &c.Host
	err = s.asIssuer(ctx, holder, func(q querier, now time.Time) error {
		_, err := q.exec(ctx, `
			INSERT INTO edge.managed_host (zone, name, workspace, state) VALUES ($1, $2, $3, $4)
			ON CONFLICT (zone, name) DO UPDATE SET workspace = excluded.workspace, state = excluded.state`,
			string(h.Zone), h.Name, h.Workspace, jsonColumn{h})
		if err == nil && c.ClearRequest {
			err = q.setRequested(ctx, h.Key, 0)
		}
		if err == nil && len(c.Records) > 0 {
			sequence, err = q.putManaged(ctx, c.Records, now)
		}
		return err
	})
	return sequence, during("save managed host "+h.Name, err)
}

// putManaged stores records and returns the last sequence number. The numbers follow the clock, so
// they keep increasing after a restore. The lock on the head makes them commit in order.
func (q querier) putManaged(ctx context.Context, records []seal.ManagedRecord, now time.Time) (uint64, error) {
	q.touch()
	var last int64
	err := q.row(ctx, `
		UPDATE edge.managed_head SET sequence = CASE WHEN sequence < $1 THEN $1 ELSE sequence END + $2 RETURNING sequence`,
		now.UnixMicro(), int64(len(records))).Scan(&last)
	for i := 0; err == nil && i < len(records); i++ {
		r := &records[i]
		_, err = q.exec(ctx, `
			INSERT INTO edge.managed_record (kind, zone, name, epoch, sequence, expires, value)
			VALUES ($1, $2, $3, (SELECT epoch FROM edge.platform), $4, $5, $6)
			ON CONFLICT (kind, zone, name) DO UPDATE
			SET epoch = excluded.epoch, sequence = excluded.sequence, expires = excluded.expires, value = excluded.value`,
			r.Kind, string(r.Zone), r.Name, last-int64(len(records)-1-i), timeArg(r.Expires), jsonColumn{&r.Value})
	}
	return uint64(last), err
}

func (s certificateStore) Prune(ctx context.Context, holder string, hosts []certstate.Key, now time.Time) error {
	return during("prune managed state", s.asIssuer(ctx, holder, func(q querier, _ time.Time) error {
		for _, k := range hosts {
			if _, err := q.exec(ctx, `DELETE FROM edge.managed_host WHERE zone = $1 AND name = $2`, string(k.Zone), k.Name); err != nil {
				return err
			}
		}
		_, err := q.exec(ctx, `DELETE FROM edge.managed_record WHERE expires < $1`, timeArg(now))
		return err
	}))
}

func (s certificateStore) RecordsAfter(ctx context.Context, after uint64, limit int) (p managed.Page, err error) {
	err = s.db.read(ctx, func(q querier) error {
		p = managed.Page{}
		if err := q.row(ctx, `SELECT id, epoch FROM edge.platform`).Scan(&p.Platform, &p.Epoch); err != nil {
			return err
		}
		return q.each(ctx, func(rows *sql.Rows) error {
			r := seal.ManagedRecord{Platform: p.Platform}
			err := rows.Scan(&r.Kind, &r.Zone, &r.Name, &r.Epoch, &r.Sequence, timeColumn{&r.Expires}, jsonColumn{&r.Value})
			p.Records = append(p.Records, r)
			return err
		}, `SELECT kind, zone, name, epoch, sequence, expires, value FROM edge.managed_record
			WHERE sequence > $1 ORDER BY sequence LIMIT $2`, int64(after), limit)
	})
	return p, during("read managed state", err)
}

func (s certificateStore) ReportChallenges(ctx context.Context, nodeID string, sequences []uint64) error {
	return during("record served challenges", s.db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `
			INSERT INTO edge.node_challenges (node, sequences) VALUES ($1, $2)
			ON CONFLICT (node) DO UPDATE SET sequences = excluded.sequences`, nodeID, jsonColumn{&sequences})
		return q.identity(err)
	}))
}

func (s certificateStore) ServedChallenges(ctx context.Context) (map[string][]uint64, error) {
	served := map[string][]uint64{}
	return served, during("read served challenges", s.db.single().each(ctx, func(rows *sql.Rows) error {
		var node string
		var sequences []uint64
		err := rows.Scan(&node, jsonColumn{&sequences})
		served[node] = sequences
		return err
	}, `SELECT node, sequences FROM edge.node_challenges`))
}

package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

// Pruning chooses what to delete without holding a lock, and then deletes it in short transactions.
// Each of them checks what has come into use since, so that publishing can continue between them.

// pruneBatch is the number of versions or chunks that one transaction deletes.
const pruneBatch = 200

// Prune implements certstate.Store.
func (db *DB) Prune(ctx context.Context, p history.Pruning) (history.PruneResult, error) {
	plan := newPrunePlan(p)
	res, err := db.prune(ctx, plan)
	if err != nil {
		return history.PruneResult{}, fmt.Errorf("prune the history: %w", err)
	}
	return res, nil
}

func (db *DB) prune(ctx context.Context, p *prunePlan) (res history.PruneResult, err error) {
	if err := db.write(ctx, func(q querier) error { return p.readInUse(ctx, q) }); err != nil {
		return res, err
	}
	if err := p.choose(bulk(ctx), db.single()); err != nil {
		return res, err
	}
	sweep, err := findUnusedChunks(bulk(ctx), db.single(), p.prunable)
	if err != nil {
		return res, err
	}
	res = history.PruneResult{Versions: p.prunable, Bytes: sweep.unusedBytes(), AuditBefore: p.auditBefore}
	if p.DryRun {
		return res, nil
	}
	through, err := db.single().lastExported(bulk(ctx), p.Exported, p.auditBefore)
	if err != nil {
		return res, err
	}
	res.AuditEntries = p.Exported.Entries
	// The entry comes first, so that an interrupted run leaves a trace. SQLite would also reuse
	// positions if the log became empty.
	if idle := p.automatic && len(res.Versions) == 0; !idle {
		if err := db.Append(ctx, p.Audit(res)); err != nil {
			return res, err
		}
	}
	if res.Versions, err = db.pruneVersions(ctx, p, sweep); err != nil {
		return res, err
	}
	if res.Bytes, err = sweep.run(ctx, db); err != nil {
		return res, err
	}
	if err := db.deleteReplacedSources(ctx); err != nil {
		return res, err
	}
	if err := db.deleteAuditThrough(ctx, through); err != nil {
		return res, err
	}
	return res, failpoint.Hit(failpoint.PruneCommitted)
}

// pruneVersions deletes the payloads that p has chosen, and returns their versions. It tells sweep of
// those that have come into use instead.
func (db *DB) pruneVersions(ctx context.Context, p *prunePlan, sweep *chunkSweep) (pruned []uint64, _ error) {
	for batch := range slices.Chunk(p.prunable, pruneBatch) {
		var unused []uint64
		err := db.writeAndYield(ctx, func(q querier) error {
			if err := p.readInUse(ctx, q); err != nil {
				return err
			}
			unused = slices.DeleteFunc(slices.Clone(batch), func(version uint64) bool { return p.inUse[version] })
			return q.markPruned(ctx, unused, p.At)
		})
		if err != nil {
			return nil, err
		}
		pruned = append(pruned, unused...)
		spared := slices.DeleteFunc(slices.Clone(batch), func(version uint64) bool { return !p.inUse[version] })
		if err := sweep.markVersions(bulk(ctx), db.single(), spared); err != nil {
			return nil, err
		}
	}
	return pruned, nil
}

// markPruned drops the payloads of some versions, but not their chunks.
func (q querier) markPruned(ctx context.Context, versions []uint64, at time.Time) error {
	if len(versions) == 0 {
		return nil
	}
	var w where
	set := `pruned_at = ` + w.arg(timeArg(at)) + `, payload = ` + w.arg([]byte{}) + `, chunks = NULL`
	w.andIn(`version`, versionArgs(versions))
	if _, err := q.exec(bulk(ctx), `UPDATE edge.snapshot SET `+set+w.String(), w.args...); err != nil {
		return err
	}
	return failpoint.Hit(failpoint.PruneMarked)
}

// deleteReplacedSources deletes the saved forms of zones that apply only to pruned versions.
func (db *DB) deleteReplacedSources(ctx context.Context) error {
	var replaced [][]any
	err := db.single().each(bulk(ctx), func(r *sql.Rows) error {
		var id, served, version string
		err := r.Scan(&id, &served, &version)
		replaced = append(replaced, []any{id, served, version})
		return err
	}, `SELECT zone_id, served, version FROM (
			SELECT zone_id, served, version, lead(version) OVER (PARTITION BY zone_id, served ORDER BY version) AS next FROM edge.zone_source) z
		WHERE next IS NOT NULL AND NOT EXISTS (SELECT 1 FROM edge.snapshot s WHERE s.version >= z.version AND s.version < z.next AND s.pruned_at IS NULL)`)
	if err != nil {
		return err
	}
	return db.deleteRows(ctx, `gone (z, s, v)`, replaced,
		`DELETE FROM edge.zone_source WHERE (zone_id, served, version) IN (SELECT z, s, CAST(v AS bigint) FROM gone)`)
}

// deleteRows is like querier.eachWith, with a transaction for each batch of rows.
func (db *DB) deleteRows(ctx context.Context, table string, rows [][]any, statement string) error {
	for batch := range slices.Chunk(rows, chunkRows) {
		if err := db.writeAndYield(ctx, func(q querier) error { return q.eachWith(bulk(ctx), nil, table, batch, statement) }); err != nil {
			return err
		}
	}
	return nil
}

// lastExported returns the position of the newest exported audit entry, or 0 without an export. The
// export must hold exactly the oldest entries.
func (q querier) lastExported(ctx context.Context, e history.AuditExport, before time.Time) (through int64, err error) {
	if e == (history.AuditExport{}) {
		return 0, nil
	}
	var entries int64
	err = q.row(ctx, `SELECT position, (SELECT count(*) FROM edge.audit b WHERE b.position <= a.position) FROM edge.audit a WHERE id = $1 AND at < $2`,
		e.Through, timeArg(before)).Scan(&through, &entries)
	if countDiffers := err == nil && entries != e.Entries; countDiffers || errors.Is(err, sql.ErrNoRows) {
		return 0, history.ErrAuditExport
	}
	return through, err
}

// deleteAuditThrough deletes the audit entries up to a position, oldest first.
func (db *DB) deleteAuditThrough(ctx context.Context, through int64) error {
	if through == 0 {
		return nil
	}
	return db.deleteInBatches(ctx, chunkRows, func(q querier, limit int64) (int64, error) {
		if err := q.insertAll(ctx, `edge.audit_archive (through)`, [][]any{{through}}); err != nil {
			return 0, err
		}
		return q.exec(bulk(ctx), `DELETE FROM edge.audit WHERE position IN (
			SELECT position FROM edge.audit WHERE position <= $1 ORDER BY position LIMIT $2)`, through, limit)
	})
}

// lockPlatform takes the row lock that every publication holds.
func (q querier) lockPlatform(ctx context.Context) error {
	_, err := q.exec(ctx, `UPDATE edge.platform SET directory = directory`)
	return err
}

// checkRetained fails if version has been pruned. The caller must hold the platform's lock.
func (q querier) checkRetained(ctx context.Context, version uint64) error {
	var pruned bool
	err := q.row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.snapshot WHERE version = $1 AND pruned_at IS NOT NULL)`, int64(version)).Scan(&pruned)
	if pruned {
		return &model.TargetError{Code: model.CodeVersionPruned, Version: version}
	}
	return err
}

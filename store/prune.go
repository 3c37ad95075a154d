package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

var _ control.RetentionStore = (*DB)(nil)

// errDryRun rolls back the transaction of a dry run.
var errDryRun = errors.New("dry run")

// Prune implements control.RetentionStore.
func (db *DB) Prune(ctx context.Context, p control.Pruning) (res control.PruneResult, err error) {
	err = db.write(ctx, func(q querier) (err error) {
		if res, err = q.pruneVersions(ctx, p); err != nil {
			return err
		}
		if err := failpoint.Hit(failpoint.PruneMarked); err != nil {
			return err
		}
		var unused []any
		if unused, res.Bytes, err = q.unusedChunks(bulk(ctx)); err != nil {
			return err
		}
		if p.DryRun {
			return errDryRun
		}
		if err := q.eachIn(bulk(ctx), nil, `DELETE FROM edge.chunk WHERE hash IN (?)`, unused); err != nil {
			return err
		}
		_, err = q.exec(bulk(ctx), `
			DELETE FROM edge.zone_source AS z WHERE EXISTS (SELECT 1 FROM edge.zone_source n
				WHERE n.zone_id = z.zone_id AND n.served = z.served AND n.version > z.version
				AND n.version <= (SELECT min(version) FROM edge.snapshot WHERE pruned_at IS NULL))`)
		if err != nil {
			return err
		}
		// Append first, because SQLite would reuse positions if the log became empty.
		res.AuditEntries = p.Exported.Entries
		if err := q.appendAudit(ctx, p.Audit(res)); err != nil {
			return err
		}
		if err := q.deleteExported(bulk(ctx), p.Exported, res.AuditBefore); err != nil {
			return err
		}
		return failpoint.Hit(failpoint.PruneSwept)
	})
	if err == nil {
		err = failpoint.Hit(failpoint.PruneCommitted)
	}
	if err != nil && !errors.Is(err, errDryRun) {
		return control.PruneResult{}, fmt.Errorf("prune the history: %w", err)
	}
	return res, nil
}

// pruneVersions takes the publishers' locks and marks the versions that p does not retain.
func (q querier) pruneVersions(ctx context.Context, p control.Pruning) (res control.PruneResult, err error) {
	var candidate uint64
	err = q.withCohort(ctx, func(c CohortTx) error {
		row, err := c.Current(ctx)
		if ro := row.Rollout; ro != nil && ro.Open() {
			candidate = ro.Version
		}
		return err
	})
	joined := !errors.Is(err, errNoCohort)
	if err == nil || !joined {
		err = q.lockPlatform(ctx)
	}
	if err == nil && !joined {
		// Without the cohort, assume that the newest rollout is open.
		err = q.row(ctx, `SELECT coalesce((SELECT version FROM edge.rollout ORDER BY epoch DESC, generation DESC LIMIT 1), 0)`).Scan(&candidate)
	}
	if err != nil {
		return res, err
	}
	// A bake needs its version and the one that it would roll back to.
	baking := map[uint64]bool{}
	err = q.each(ctx, func(r *sql.Rows) error {
		var (
			o       control.Observation
			version uint64
		)
		err := r.Scan(jsonColumn{&o}, &version)
		baking[o.Base], baking[version] = true, true
		return err
	}, `SELECT o.terms, r.version FROM edge.observation o JOIN edge.rollout r ON r.id = o.id WHERE o.open`)
	if err != nil {
		return res, err
	}
	recent, err := q.recentZoneVersions(ctx, p.Keep)
	if err != nil {
		return res, err
	}
	res.AuditBefore = p.Before
	seen := 0
	err = q.each(bulk(ctx), func(r *sql.Rows) error {
		var (
			version   uint64
			created   time.Time
			protected bool
		)
		err := r.Scan(&version, timeColumn{&created}, &protected)
		if seen++; seen > p.Keep && created.Before(p.Before) && !protected && !baking[version] {
			// The last versions of a quiet zone must not prevent archiving the audit log.
			if !recent[version] {
				res.Versions = append(res.Versions, version)
			}
		} else if created.Before(res.AuditBefore) {
			res.AuditBefore = created
		}
		return err
	}, `WITH active AS (SELECT version, parent_version FROM edge.snapshot WHERE activated_at IS NOT NULL OR version = $1)
		SELECT version, created_at, version IN (SELECT version FROM active UNION SELECT parent_version FROM active)
		FROM edge.snapshot WHERE pruned_at IS NULL ORDER BY version DESC`, int64(candidate))
	for i := 0; err == nil && i < len(res.Versions); i++ {
		_, err = q.exec(ctx, `UPDATE edge.snapshot SET pruned_at = $1, payload = $2, chunks = NULL WHERE version = $3`,
			timeArg(p.At), []byte{}, int64(res.Versions[i]))
	}
	return res, err
}

// deleteExported deletes the oldest audit entries, if they are exactly those that were exported.
func (q querier) deleteExported(ctx context.Context, e control.AuditExport, before time.Time) error {
	if e == (control.AuditExport{}) {
		return nil
	}
	var through int64
	err := q.row(ctx, `SELECT position FROM edge.audit WHERE id = $1 AND at < $2`, e.Through, timeArg(before)).Scan(&through)
	if errors.Is(err, sql.ErrNoRows) {
		return control.ErrAuditExport
	}
	if err == nil {
		_, err = q.exec(ctx, `INSERT INTO edge.audit_archive (through) VALUES ($1)`, through)
	}
	if err != nil {
		return err
	}
	n, err := q.exec(ctx, `DELETE FROM edge.audit WHERE position <= $1`, through)
	if err == nil && n != e.Entries {
		return control.ErrAuditExport
	}
	return err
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
		return &control.TargetError{Code: control.CodeVersionPruned, Version: version}
	}
	return err
}

package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// restores implements live.RestoreStore. A restore changes the identity of the database, but not the
// row that records it.
type restores struct {
	db     *DB
	opened time.Time // sessions that began since then are not from a backup
}

func (s restores) Identify(ctx context.Context, verified bool, entry model.AuditEntry) (replaced bool, _ error) {
	var recorded string
	if err := s.db.single().row(ctx, `SELECT identity FROM edge.database_copy`).Scan(&recorded); err != nil {
		return false, err
	}
	actual, err := s.db.dialect.copyIdentity(ctx, s.db.single())
	if err != nil || actual == recorded {
		return false, err
	}
	err = s.db.write(ctx, func(q querier) error {
		changed, err := q.exec(ctx, `UPDATE edge.database_copy SET identity = $1 WHERE identity = $2`, actual, recorded)
		replaced = changed > 0 && recorded != ""
		if err != nil || !replaced {
			return err
		}
		if err := q.appendAudit(ctx, entry); err != nil || verified {
			return err
		}
		// Restore has done this, unless another tool restored the database.
		_, err = q.exec(ctx, `DELETE FROM edge.session WHERE created_at IS NULL OR created_at < $1`, timeArg(s.opened))
		if err != nil {
			return err
		}
		_, err = q.exec(ctx, `UPDATE edge.database_copy SET held_epoch = (SELECT epoch FROM edge.platform), first_report_at = NULL`)
		if err != nil {
			return err
		}
		state, err := q.archiveState(ctx)
		if err != nil {
			return err
		}
		_, err = q.exec(ctx, `INSERT INTO edge.restore_point (noticed_at, epoch, generation) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`,
			timeArg(s.opened), int64(state.Live.Epoch), int64(state.Live.Generation))
		if err != nil {
			return err
		}
		_, err = q.exec(ctx, `INSERT INTO edge.unreported_node (node) SELECT id FROM edge.node WHERE last_seen IS NOT NULL ON CONFLICT DO NOTHING`)
		return err
	})
	return replaced, err
}

func (s restores) Progress(ctx context.Context) (live.RestoreProgress, error) {
	p := live.RestoreProgress{Unreported: map[string]bool{}}
	if err := s.db.single().row(ctx, `SELECT max(noticed_at) FROM edge.restore_point`).Scan(timeColumn{&p.RestoredAt}); err != nil {
		return p, err
	}
	err := s.db.single().each(ctx, func(rows *sql.Rows) error {
		var id string
		err := rows.Scan(&id, &p.Held, timeColumn{&p.FirstReport})
		p.Unreported[id] = true
		return err
	}, `SELECT n.node, coalesce(c.held_epoch, 0) = p.epoch AND NOT EXISTS (SELECT 1 FROM edge.ahead), c.first_report_at
		FROM edge.unreported_node n, edge.database_copy c, edge.platform p`)
	return p, err
}

func (s restores) MarkReported(ctx context.Context, nodes []string, at time.Time) error {
	return s.db.write(ctx, func(q querier) error {
		// This comes first, so that its row lock orders concurrent deletions.
		_, err := q.exec(ctx, `UPDATE edge.database_copy SET first_report_at = coalesce(first_report_at, $1)`, timeArg(at))
		if err != nil {
			return err
		}
		for _, id := range nodes {
			if _, err := q.exec(ctx, `DELETE FROM edge.unreported_node WHERE node = $1`, id); err != nil {
				return err
			}
		}
		return nil
	})
}

// copyIdentity combines the ID of a table, which changes when a dump is loaded, with the server's ID
// and its timeline, which changes at a point-in-time recovery or a promotion.
func (postgresDialect) copyIdentity(ctx context.Context, q querier) (string, error) {
	var table, server string
	if err := q.row(ctx, `SELECT 'edge.database_copy'::regclass::oid::text`).Scan(&table); err != nil {
		return "", err
	}
	err := q.row(ctx, `SELECT system_identifier || '/' || left(pg_walfile_name(pg_current_wal_lsn()), 8) FROM pg_control_system()`).Scan(&server)
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && slices.Contains(functionWithheld, pg.Code) {
		return table, nil
	}
	return table + "/" + server, err
}

// functionWithheld holds the codes with which a managed server may refuse a system function:
// unsupported, forbidden, undefined, disabled by a setting, and unclassified.
var functionWithheld = []string{"0A000", "42501", "42883", "55000", "XX000"}

func (sqliteDialect) copyIdentity(ctx context.Context, q querier) (identity string, err error) {
	err = q.row(ctx, `SELECT user_version FROM pragma_user_version`).Scan(&identity)
	return identity, err
}

// signInSecrets lists what a restore deletes, because it may have been used up or ended since the backup.
// Each statement needs a table that a backup of an earlier schema lacks.
var signInSecrets = []struct{ needs, statement string }{
	{"session", `DELETE FROM edge.session`},
	{"challenge_key", `DELETE FROM edge.challenge_key`},
	{"challenge_key", `UPDATE edge.invitation SET code = NULL`},
}

// markRestoredSQLite gives a SQLite file of any schema version a new identity, and deletes signInSecrets.
func markRestoredSQLite(ctx context.Context, path string) (err error) {
	pool, err := sql.Open("sqlite", "file:"+(&url.URL{Path: path}).EscapedPath())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, pool.Close()) }()
	for _, secrets := range signInSecrets {
		var exists bool
		err := pool.QueryRowContext(ctx, `SELECT count(*) FROM sqlite_master WHERE name = ?`, secrets.needs).Scan(&exists)
		if err == nil && exists {
			_, err = pool.ExecContext(ctx, sqliteDialect{}.rewrite(secrets.statement))
		}
		if err != nil {
			return err
		}
	}
	var identity int32
	if err := pool.QueryRowContext(ctx, `PRAGMA user_version`).Scan(&identity); err != nil {
		return err
	}
	_, err = pool.ExecContext(ctx, fmt.Sprintf(`PRAGMA user_version = %d`, identity+1))
	return err
}

// markRestoredPostgres returns SQL that deletes signInSecrets, and marks a restored database that has not
// recorded an identity yet. If it lacks the table, the migration that adds it reads the comment.
func markRestoredPostgres() string {
	var deletions string
	for _, secrets := range signInSecrets {
		deletions += fmt.Sprintf(`IF to_regclass('edge.%s') IS NOT NULL THEN %s; END IF;`, secrets.needs, secrets.statement)
	}
	return `DO $$ BEGIN ` + deletions + `
		IF to_regclass('edge.database_copy') IS NULL THEN
			COMMENT ON TABLE edge.platform IS 'restored';
		ELSE
			UPDATE edge.database_copy SET identity = 'restored';
		END IF;
	END $$`
}

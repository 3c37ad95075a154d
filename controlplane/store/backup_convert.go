package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

// restoreConverted loads a SQLite backup into PostgreSQL. It migrates a copy of the backup and the
// target to this build's schema, and then copies every row in one transaction.
func restoreConverted(ctx context.Context, rawURL, backup string) (err error) {
	target, err := connect(ctx, rawURL, false)
	if err != nil {
		return err
	}
	if err := errors.Join(target.checkUnused(ctx), target.Close()); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "gdn-restore-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	path := filepath.Join(dir, "backup.db")
	if err := restoreSQLite(ctx, path, "sqlite:"+path, backup); err != nil {
		return err
	}
	for _, url := range []string{"sqlite:" + path, rawURL} {
		if err := Migrate(ctx, url); err != nil {
			return err
		}
		if err := sqlstore.MigrateURL(ctx, url); err != nil {
			return err
		}
	}
	source, err := connect(ctx, "sqlite:"+path, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	conn, err := pgx.ConnectConfig(ctx, target.listen)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return copyDatabase(ctx, tx, source.reader) }); err != nil {
		return fmt.Errorf("copy %s into PostgreSQL: %w", backup, err)
	}
	return failpoint.Hit(failpoint.Restored)
}

// checkUnused accepts a PostgreSQL database that is empty, or that has only been migrated. A failed
// conversion leaves it so.
func (db *DB) checkUnused(ctx context.Context) error {
	for _, table := range []string{"edge.app_user", "edge.workspace", "barrier.head"} {
		var used bool
		err := db.reader.QueryRowContext(ctx, `SELECT to_regclass('`+table+`') IS NOT NULL`).Scan(&used)
		if err == nil && used {
			err = db.reader.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM `+table+`)`).Scan(&used)
		}
		if err != nil {
			return err
		}
		if used {
			return fmt.Errorf("a control plane has used the PostgreSQL schemas edge and barrier: %w", ErrNotEmpty)
		}
	}
	return nil
}

// copiedTable is a table of PostgreSQL. SQLite has one with the same columns.
type copiedTable struct {
	Schema, Name   string
	Columns, Types []string
	References     []string // other tables, as SCHEMA.NAME
	Identity       []string // the columns that take their values from a sequence
}

func (t *copiedTable) String() string { return t.Schema + "." + t.Name }

func (t *copiedTable) inSQLite() string {
	if t.Schema == "barrier" {
		return "barrier_" + t.Name
	}
	return t.Name
}

// listTables returns the tables to copy, each after those that it references.
func listTables(ctx context.Context, tx pgx.Tx) (ordered []copiedTable, err error) {
	rows, _ := tx.Query(ctx, `
		SELECT c.relnamespace::regnamespace::text, c.relname::text,
			array_agg(a.attname::text ORDER BY a.attnum), array_agg(a.atttypid::regtype::text ORDER BY a.attnum),
			ARRAY(SELECT r.relnamespace::regnamespace::text || '.' || r.relname FROM pg_constraint k JOIN pg_class r ON r.oid = k.confrelid
				WHERE k.conrelid = c.oid AND r.oid <> c.oid),
			array_agg(a.attname::text) FILTER (WHERE a.attidentity <> '')
		FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
		WHERE c.relkind = 'r' AND c.relnamespace IN ('edge'::regnamespace, 'barrier'::regnamespace) AND c.relname <> 'schema_version'
		GROUP BY c.oid, c.relnamespace, c.relname`)
	left, err := pgx.CollectRows(rows, pgx.RowToStructByPos[copiedTable])
	for err == nil && len(left) > 0 {
		i := slices.IndexFunc(left, func(t copiedTable) bool {
			return !slices.ContainsFunc(left, func(o copiedTable) bool { return slices.Contains(t.References, o.String()) })
		})
		if i < 0 {
			return nil, errors.New("the tables reference each other in a cycle")
		}
		ordered = append(ordered, left[i])
		left = slices.Delete(left, i, i+1)
	}
	return ordered, err
}

func copyDatabase(ctx context.Context, tx pgx.Tx, source *sql.DB) error {
	tables, err := listTables(ctx, tx)
	if err != nil {
		return err
	}
	// The triggers guard against edits of history, which this is not. Foreign keys stay in force.
	before, after, names := `SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0;`, "", []string{}
	for _, t := range tables {
		before += `ALTER TABLE ` + t.String() + ` DISABLE TRIGGER USER;`
		after += `ALTER TABLE ` + t.String() + ` ENABLE TRIGGER USER; ANALYZE ` + t.String() + `;`
		for _, column := range t.Identity {
			after += fmt.Sprintf(`SELECT setval(pg_get_serial_sequence('%s', '%s'), max(%[2]s)) FROM %[1]s;`, t.String(), column)
		}
		names = append(names, t.String())
	}
	// Migrations have inserted the initial rows.
	if _, err := tx.Exec(ctx, before+`TRUNCATE `+strings.Join(names, ", ")); err != nil {
		return err
	}
	for _, t := range tables {
		if err := copyTable(ctx, tx, source, &t); err != nil {
			return fmt.Errorf("table %s: %w", t.inSQLite(), err)
		}
	}
	var version int64
	if err := source.QueryRowContext(ctx, `SELECT last FROM config_version_seq`).Scan(&version); err != nil {
		return err
	}
	if version > 0 {
		after += fmt.Sprintf(`SELECT setval('edge.config_version_seq', %d)`, version)
	}
	_, err = tx.Exec(ctx, after)
	return err
}

func copyTable(ctx context.Context, tx pgx.Tx, source *sql.DB, t *copiedTable) error {
	// Brackets, unlike double quotes, never make a missing column a string.
	rows, err := source.QueryContext(ctx, `SELECT [`+strings.Join(t.Columns, `], [`)+`] FROM [`+t.inSQLite()+`]`)
	if err != nil {
		return err
	}
	defer rows.Close()
	values, pointers := make([]any, len(t.Columns)), make([]any, len(t.Columns))
	for i := range values {
		pointers[i] = &values[i]
	}
	_, err = tx.CopyFrom(ctx, pgx.Identifier{t.Schema, t.Name}, t.Columns, pgx.CopyFromFunc(func() ([]any, error) {
		if !rows.Next() {
			return nil, rows.Err()
		}
		err := rows.Scan(pointers...)
		for i, v := range values {
			values[i] = toPostgres(v, t.Types[i])
		}
		return values, err
	}))
	return err
}

// toPostgres converts a SQLite value for a column of the given type.
func toPostgres(value any, columnType string) any {
	switch v := value.(type) {
	case int64:
		switch columnType {
		case "boolean":
			return v != 0
		case "timestamp with time zone":
			return time.UnixMicro(v)
		}
	case []byte:
		if columnType == "uuid" && len(v) == 16 {
			return [16]byte(v)
		}
		if v == nil { // the driver's form of an empty blob
			return []byte{}
		}
	}
	return value
}

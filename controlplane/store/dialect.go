package store

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
)

// fault classifies a database error.
type fault int

const (
	faultOther     fault = iota
	faultUnique          // unique constraint violation
	faultReference       // foreign key violation
	faultTransient       // serialization failure or deadlock; safe to retry
	faultDisk            // the storage is full or failing
)

// A dialect abstracts the differences between Postgres and SQLite.
type dialect interface {
	// rewrite translates a statement from Postgres syntax ($1, edge.zone).
	rewrite(statement string) string
	fault(err error) fault
	// valuesRows returns the best number of rows for one VALUES list.
	valuesRows() int
	// snapshotRead returns the options for a read transaction with snapshot isolation.
	snapshotRead() *sql.TxOptions
	// nextVersion returns the statement that allocates a snapshot version.
	nextVersion() string
	// skipLocked returns the clause with which a query locks its rows, and omits those that it
	// would have to wait for.
	skipLocked() string
	// lockForEdit returns the clause with which a query locks its rows as an UPDATE would.
	lockForEdit() string
	// zoneStamp returns the expression for the bytes of a zone's stamp.
	zoneStamp() string
	// advanceVersion returns the statement that makes future versions exceed $1.
	advanceVersion() string
	schema() sqlconn.Schema
	// auditZone returns the expression of the index audit_zone.
	auditZone() string
	// size returns the query for the bytes that the tables and their indexes take.
	size() string
	// copyIdentity returns a text that differs between a database and its restored backup.
	copyIdentity(ctx context.Context, q querier) (string, error)
	// kind returns the database's URL scheme.
	kind() string
	// clock returns the SQL expression for the server's time, or NULL if the database uses the
	// local clock.
	clock() string
	// keepTimeout saves the transaction's statement timeout and returns a function that restores
	// it.
	keepTimeout(ctx context.Context, q querier) (restore func() error, err error)
	// extendIdleTimeout lets the transaction be idle for d longer, if it has such a limit.
	extendIdleTimeout(ctx context.Context, q querier, d time.Duration) error
	// dropCache frees the pages that the connection caches in this process.
	dropCache(ctx context.Context, q querier) error
}

type postgresDialect struct{}

func (postgresDialect) rewrite(statement string) string { return statement }

func (postgresDialect) valuesRows() int { return chunkRows }

// fault classifies err by its SQLSTATE code (PostgreSQL manual, appendix A).
func (postgresDialect) fault(err error) fault {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return faultOther
	}
	switch pg.Code {
	case "23505":
		return faultUnique
	case "23503":
		return faultReference
	case "53100", "58030":
		return faultDisk
	case "40001", "40P01", sqlconn.CodeReadOnly: // after the last, the pool reconnects
		return faultTransient
	}
	return faultOther
}

func (postgresDialect) snapshotRead() *sql.TxOptions {
	return &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true}
}

func (postgresDialect) nextVersion() string { return `SELECT nextval('edge.config_version_seq')` }

func (postgresDialect) skipLocked() string { return `FOR UPDATE SKIP LOCKED` }

func (postgresDialect) lockForEdit() string { return `FOR NO KEY UPDATE` }

func (postgresDialect) zoneStamp() string { return `uuid_send(stamp)` }

// advanceVersion calls setval even if last_value equals $1, to mark that value as used.
func (postgresDialect) advanceVersion() string {
	return `SELECT setval('edge.config_version_seq', $1) FROM edge.config_version_seq WHERE $1 > 0 AND last_value <= $1`
}

func (postgresDialect) auditZone() string { return `left(split_part(target, ' ', 1), 255)` }

func (postgresDialect) size() string {
	return `SELECT CAST(sum(pg_total_relation_size(c.oid)) AS bigint) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relkind = 'r' AND n.nspname IN ('edge', 'barrier')`
}

func (postgresDialect) kind() string { return "postgres" }

func (postgresDialect) clock() string { return "clock_timestamp()" }

func (postgresDialect) keepTimeout(ctx context.Context, q querier) (func() error, error) {
	var was string
	err := q.row(ctx, `SELECT current_setting('statement_timeout')`).Scan(&was)
	return func() error {
		_, err := q.exec(ctx, `SELECT set_config('statement_timeout', $1, true)`, was)
		return err
	}, err
}

func (postgresDialect) extendIdleTimeout(ctx context.Context, q querier, d time.Duration) error {
	_, err := q.exec(ctx, `SELECT set_config(name, CAST(CAST(setting AS bigint) + $1 AS text), true) FROM pg_settings
		WHERE name = 'idle_in_transaction_session_timeout' AND setting <> '0'`, d.Milliseconds())
	return err
}

func (postgresDialect) dropCache(context.Context, querier) error { return nil }

type sqliteDialect struct{}

// rewrite removes the schema prefix and converts parameters to SQLite's "?" syntax. Statements must
// not use "edge." or "$" for any other purpose.
func (sqliteDialect) rewrite(statement string) string {
	statement = strings.ReplaceAll(statement, "edge.", "")
	if inOrder, ok := unnumbered(statement); ok {
		return inOrder
	}
	return strings.ReplaceAll(statement, "$", "?")
}

// SQLite has no round trips to save. Short statements stay prepared, and the driver's time to bind
// parameters grows with the square of their number.
func (sqliteDialect) valuesRows() int { return 32 }

// unnumbered replaces $1, $2, ... with a plain "?" if each appears once and in order. The driver
// looks up numbered parameters by linear search, which would make bulk edits quadratic.
func unnumbered(statement string) (string, bool) {
	var b strings.Builder
	b.Grow(len(statement))
	for next := 1; ; next++ {
		text, rest, more := strings.Cut(statement, "$")
		b.WriteString(text)
		if !more {
			return b.String(), true
		}
		digits := 0
		for digits < len(rest) && '0' <= rest[digits] && rest[digits] <= '9' {
			digits++
		}
		if rest[:digits] != strconv.Itoa(next) {
			return "", false
		}
		b.WriteByte('?')
		statement = rest[digits:]
	}
}

// fault classifies err by its extended result code (https://sqlite.org/rescode.html).
func (sqliteDialect) fault(err error) fault {
	lite, ok := errors.AsType[*sqlite.Error](err)
	if !ok {
		return faultOther
	}
	if primary := lite.Code() & 0xff; primary == sqlite3.SQLITE_FULL || primary == sqlite3.SQLITE_IOERR {
		return faultDisk
	}
	switch lite.Code() {
	case sqlite3.SQLITE_CONSTRAINT_UNIQUE, sqlite3.SQLITE_CONSTRAINT_PRIMARYKEY:
		return faultUnique
	case sqlite3.SQLITE_CONSTRAINT_FOREIGNKEY:
		return faultReference
	case sqlite3.SQLITE_BUSY_SNAPSHOT:
		return faultTransient
	}
	return faultOther
}

// snapshotRead needs no options, because a SQLite transaction sees the database as of its first
// read.
func (sqliteDialect) snapshotRead() *sql.TxOptions { return nil }

func (sqliteDialect) nextVersion() string {
	return `UPDATE config_version_seq SET last = last + 1 RETURNING last`
}

// skipLocked needs no clause, because SQLite has one writer at a time.
func (sqliteDialect) skipLocked() string { return "" }

func (sqliteDialect) lockForEdit() string { return "" }

func (sqliteDialect) zoneStamp() string { return `stamp` }

func (sqliteDialect) advanceVersion() string {
	return `UPDATE config_version_seq SET last = $1 WHERE last < $1`
}

func (sqliteDialect) auditZone() string { return `substr(target, 1, instr(target || ' ', ' ') - 1)` }

func (sqliteDialect) size() string {
	return `SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size`
}

func (sqliteDialect) kind() string { return "sqlite" }

func (sqliteDialect) clock() string { return "NULL" }

func (sqliteDialect) extendIdleTimeout(context.Context, querier, time.Duration) error { return nil }

func (sqliteDialect) keepTimeout(context.Context, querier) (func() error, error) {
	return func() error { return nil }, nil
}

func (sqliteDialect) dropCache(ctx context.Context, q querier) error {
	_, err := q.exec(ctx, `PRAGMA shrink_memory`)
	return err
}

// timeArg converts t to a query argument. The zero time becomes NULL.
func timeArg(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.UTC().Truncate(time.Microsecond)
}

// timeColumn scans a Postgres timestamp or a SQLite count of Unix microseconds. NULL becomes the
// zero time.
type timeColumn struct{ to *time.Time }

func (c timeColumn) Scan(v any) error {
	switch v := v.(type) {
	case nil:
		*c.to = time.Time{}
	case time.Time:
		*c.to = v.UTC()
	case int64:
		*c.to = time.UnixMicro(v).UTC()
	default:
		return errors.New("the database value is not a timestamp")
	}
	return nil
}

// textArg converts s to a query argument. The empty string becomes NULL.
func textArg(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// textColumn scans a nullable text column. NULL becomes the empty string.
type textColumn struct{ to *string }

func (c textColumn) Scan(v any) error {
	switch v := v.(type) {
	case nil:
		*c.to = ""
	case string:
		*c.to = v
	case []byte:
		*c.to = string(v)
	default:
		return errors.New("the database column is not a text value")
	}
	return nil
}

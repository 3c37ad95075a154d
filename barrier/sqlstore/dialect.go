package sqlstore

import (
	"database/sql"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Dialect identifies a database engine.
type Dialect string

// Supported dialects and the database/sql drivers that they require.
const (
	Postgres Dialect = "postgres" // github.com/jackc/pgx/v5/stdlib
	SQLite   Dialect = "sqlite"   // modernc.org/sqlite
)

// rewrite translates PostgreSQL placeholders ($1) and table names (barrier.head) to this dialect.
// Statements must not use "barrier." or "$" for anything else.
func (d Dialect) rewrite(statement string) string {
	if d == Postgres {
		return statement
	}
	return strings.ReplaceAll(strings.ReplaceAll(statement, "barrier.", "barrier_"), "$", "?")
}

// Transient reports whether err is a conflict after which the whole transaction can be retried.
// That covers PostgreSQL serialization failures and deadlocks, a busy SQLite file, and a row
// changed by another transaction.
func Transient(err error) bool {
	if errors.Is(err, errLost) {
		return true
	}
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pg.Code == "40001" || pg.Code == "40P01"
	}
	if lite, ok := errors.AsType[*sqlite.Error](err); ok {
		primary := lite.Code() & 0xff
		return primary == sqlite3.SQLITE_BUSY || primary == sqlite3.SQLITE_LOCKED
	}
	return false
}

// SQLSTATE codes raised by the trigger that runs at COMMIT; see the migrations.
const (
	stateLate = "ZB001" // the deadline has passed
	stateSlow = "ZB002" // maxDecision has passed
)

// refused reports whether the database itself returned err, which means that nothing took effect.
func refused(err error) bool {
	_, pg := errors.AsType[*pgconn.PgError](err)
	_, lite := errors.AsType[*sqlite.Error](err)
	return pg || lite
}

// instant converts t to a query argument. The zero time becomes NULL.
func (d Dialect) instant(t time.Time) any {
	switch {
	case t.IsZero():
		return nil
	case d == SQLite:
		return t.UnixMicro()
	default:
		return t.UTC()
	}
}

// micros returns SQL that converts a timestamp column to Unix microseconds.
func (d Dialect) micros(column string) string {
	if d == SQLite {
		return column
	}
	return "(extract(epoch FROM " + column + ") * 1000000)::bigint"
}

// clock returns SQL for the database's time at evaluation, or NULL on SQLite.
func (d Dialect) clock() string {
	if d == SQLite {
		return "NULL"
	}
	return "clock_timestamp()"
}

// jsonObjects returns SQL that aggregates rows into a JSON array of objects. Its arguments
// alternate between keys and expressions.
func (d Dialect) jsonObjects(pairs ...string) string {
	if d == SQLite {
		return "json_group_array(json_object(" + strings.Join(pairs, ", ") + "))"
	}
	return "coalesce(json_agg(json_build_object(" + strings.Join(pairs, ", ") + ")), '[]')::text"
}

// lookUp returns a LEFT JOIN on a full primary key. On PostgreSQL it uses a lateral subquery to fix
// the query plan, because the planner scans every row when it has no statistics.
func (d Dialect) lookUp(table, as, key string) string {
	if d == SQLite {
		return "LEFT JOIN " + table + " " + as + " ON " + key
	}
	return "LEFT JOIN LATERAL (SELECT * FROM " + table + " " + as + " WHERE " + key + " LIMIT 1) " + as + " ON true"
}

// instantColumn scans a PostgreSQL timestamp or SQLite microseconds. NULL becomes the zero time.
type instantColumn struct{ to *time.Time }

func (c instantColumn) Scan(v any) error {
	switch v := v.(type) {
	case nil:
		*c.to = time.Time{}
	case time.Time:
		*c.to = v.UTC()
	case int64:
		*c.to = time.UnixMicro(v).UTC()
	default:
		return errors.New("column is not a timestamp")
	}
	return nil
}

// column scans a value. NULL becomes the zero value.
type column[T any] struct{ to *T }

func (c column[T]) Scan(v any) error {
	var n sql.Null[T]
	err := n.Scan(v)
	*c.to = n.V
	return err
}

// milliseconds scans a duration.
type milliseconds struct{ to *time.Duration }

func (c milliseconds) Scan(v any) error {
	var n sql.NullInt64
	err := n.Scan(v)
	*c.to = time.Duration(n.Int64) * time.Millisecond
	return err
}

// number converts n to a query argument. The caller must have validated it with checkNumber.
func number[T ~uint64](n T) int64 { return int64(n) }

// maxNumber is the largest integer that both databases can store.
const maxNumber = 1<<63 - 1

// clean returns m as a query argument. A malformed ID becomes "", which matches no row.
func clean(m barrier.MemberID) string {
	if barrier.CheckMember(m, "boot") != nil {
		return ""
	}
	return string(m)
}

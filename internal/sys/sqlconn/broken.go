package sqlconn

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/internal/sys/dberr"
)

// unavailableError makes an error match dberr.ErrUnavailable, without changing its message.
type unavailableError struct{ error }

func (e unavailableError) Unwrap() []error { return []error{e.error, dberr.ErrUnavailable} }

// unavailable marks the error of a connection that failed, unless the caller gave it up.
func unavailable(err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	return unavailableError{err}
}

// markIfBroken marks err if it has left c closed. The error alone does not show that: a broken
// connection can give any network error, io.ErrUnexpectedEOF or a fatal message of the server.
func markIfBroken(c *pgx.Conn, err error) error {
	if err == nil || !c.IsClosed() {
		return err
	}
	return unavailable(err)
}

// postgresConn lists the driver's methods that database/sql and the stores use.
type postgresConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	Conn() *pgx.Conn
}

// markingConn, markingTx and markingRows pass their errors through markIfBroken.
type markingConn struct{ postgresConn }

func (c markingConn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	tx, err := c.postgresConn.BeginTx(ctx, o)
	if err != nil {
		return nil, markIfBroken(c.Conn(), err)
	}
	return markingTx{tx, c.Conn()}, nil
}

func (c markingConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	result, err := c.postgresConn.ExecContext(ctx, query, args)
	return result, markIfBroken(c.Conn(), err)
}

func (c markingConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	rows, err := c.postgresConn.QueryContext(ctx, query, args)
	if err != nil {
		return nil, markIfBroken(c.Conn(), err)
	}
	return markingRows{rows, c.Conn()}, nil
}

type markingTx struct {
	tx   driver.Tx
	conn *pgx.Conn
}

func (t markingTx) Commit() error   { return markIfBroken(t.conn, t.tx.Commit()) }
func (t markingTx) Rollback() error { return markIfBroken(t.conn, t.tx.Rollback()) }

type markingRows struct {
	driver.Rows
	conn *pgx.Conn
}

func (r markingRows) Next(dest []driver.Value) error {
	err := r.Rows.Next(dest)
	if err == io.EOF { // database/sql compares the end of the rows with ==
		return err
	}
	return markIfBroken(r.conn, err)
}

func (r markingRows) Close() error { return markIfBroken(r.conn, r.Rows.Close()) }

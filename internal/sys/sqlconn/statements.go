package sqlconn

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Limits of one connection's statements. Longer ones insert batches, and rarely repeat.
const (
	maxStatements    = 128
	maxStatementText = 4 << 10
)

// cachingConnector makes connections that reuse prepared statements, as pgx does. SQLite takes longer to
// prepare most of the control plane's statements than to run them.
type cachingConnector struct{ driver.Connector }

func (c cachingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := connectSQLite(ctx, c.Connector)
	if err != nil {
		return nil, err
	}
	return newCachingConn(conn), nil
}

func connectSQLite(ctx context.Context, c driver.Connector) (sqliteConn, error) {
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	full, ok := conn.(sqliteConn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("unsupported SQLite connection %T", conn), conn.Close())
	}
	return full, nil
}

// sqliteConn and sqliteStmt list the driver's methods that database/sql uses.
type (
	sqliteConn interface {
		driver.Conn
		driver.ConnBeginTx
		driver.ConnPrepareContext
		driver.ExecerContext
		driver.QueryerContext
		driver.Pinger
		driver.SessionResetter
		driver.Validator
	}
	sqliteStmt interface {
		driver.Stmt
		driver.StmtExecContext
		driver.StmtQueryContext
	}
)

// cachingConn needs no lock, because database/sql serializes the use of a connection and its rows.
type cachingConn struct {
	sqliteConn
	idle map[string]sqliteStmt // by text; nil once the connection is closed
}

func newCachingConn(c sqliteConn) *cachingConn { return &cachingConn{c, map[string]sqliteStmt{}} }

// reusable excludes PRAGMA statements, some of which act when they are prepared, and schema changes.
func reusable(query string) bool {
	text := strings.TrimSpace(query)
	return len(query) <= maxStatementText &&
		slices.ContainsFunc([]string{"SELECT", "INSERT", "UPDATE", "DELETE", "WITH"}, func(verb string) bool { return strings.HasPrefix(text, verb) })
}

// take removes a statement from the cache while it runs, so that a nested use gets its own.
func (c *cachingConn) take(ctx context.Context, query string) (sqliteStmt, error) {
	if s, ok := c.idle[query]; ok {
		delete(c.idle, query)
		return s, nil
	}
	s, err := c.PrepareContext(ctx, query)
	if err != nil {
		return nil, err
	}
	return s.(sqliteStmt), nil
}

// release caches a statement that has ended with the result err, unless it has failed.
func (c *cachingConn) release(query string, s sqliteStmt, err error) {
	if err != nil || c.idle == nil || c.idle[query] != nil {
		_ = s.Close() // returns at most the same error
		return
	}
	if len(c.idle) == maxStatements {
		for text, evicted := range c.idle { // a random one
			delete(c.idle, text)
			_ = evicted.Close()
			break
		}
	}
	c.idle[query] = s
}

func (c *cachingConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if !reusable(query) {
		return c.sqliteConn.ExecContext(ctx, query, args)
	}
	s, err := c.take(ctx, query)
	if err != nil {
		return nil, err
	}
	result, err := s.ExecContext(ctx, args)
	c.release(query, s, err)
	return result, err
}

func (c *cachingConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if !reusable(query) {
		return c.sqliteConn.QueryContext(ctx, query, args)
	}
	s, err := c.take(ctx, query)
	if err != nil {
		return nil, err
	}
	rows, err := s.QueryContext(ctx, args)
	if err != nil {
		c.release(query, s, err)
		return nil, err
	}
	return &statementRows{rows, c, query, s}, nil
}

func (c *cachingConn) Close() error {
	for _, s := range c.idle {
		_ = s.Close() // it has been reset, so it has no error
	}
	c.idle = nil
	return c.sqliteConn.Close()
}

// statementRows releases its statement when it is closed.
type statementRows struct {
	driver.Rows
	conn  *cachingConn
	query string
	stmt  sqliteStmt
}

func (r *statementRows) Close() error {
	err := r.Rows.Close()
	r.conn.release(r.query, r.stmt, err)
	return err
}

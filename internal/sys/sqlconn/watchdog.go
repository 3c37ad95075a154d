package sqlconn

import (
	"context"
	"database/sql/driver"
	"errors"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/guardyn-edge/guardyn/internal/sys/dberr"
)

// The client enforces these timeouts, because the server's statement_timeout has no effect when
// the network drops the response.
const (
	// statementTimeout applies to BEGIN and to statements outside a transaction.
	statementTimeout = 8 * time.Second
	// txStatementTimeout applies to statements in a transaction, which may wait for locks.
	txStatementTimeout = 30 * time.Second
	// BulkTimeout is for statements that read or write a whole snapshot or zone.
	BulkTimeout = 5 * time.Minute
	// MigrationTimeout is for schema changes and for waiting on another process's migration.
	MigrationTimeout = time.Hour

	// A pooled connection is checked before use if its last check is older than checkInterval.
	checkInterval = time.Second
	checkTimeout  = 3 * time.Second
)

// CodeReadOnly is the SQLSTATE of a write in a read-only transaction.
const CodeReadOnly = "25006"

type (
	timeoutKey struct{}
	cancelKey  struct{}
)

// WithStatementTimeout returns a context in which each PostgreSQL statement may take up to d.
func WithStatementTimeout(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, timeoutKey{}, d)
}

// watchdog removes unresponsive and read-only connections from a pool. Such faults usually affect
// all connections to a server, so one fault retires every connection that was open at the time.
// Otherwise each of them would cost a request its own timeout.
type watchdog struct {
	allowReadOnly bool
	faults        atomic.Uint64
}

// connState is stored in the custom data of each connection.
type connState struct {
	faults  uint64 // watchdog.faults when the connection was opened
	checked time.Time
}

const connStateKey = "guardyn"

// install adds the watchdog to cfg and returns the options that the pool needs for it.
func (w *watchdog) install(cfg *pgx.ConnConfig) []stdlib.OptionOpenDB {
	validate, keepOpen := cfg.ValidateConnect, cfg.OnPgError
	cfg.Tracer = w
	cfg.ValidateConnect = func(ctx context.Context, c *pgconn.PgConn) error {
		c.CustomData()[connStateKey] = &connState{w.faults.Load(), time.Now()}
		if err := w.check(ctx, c); err != nil || validate == nil {
			return err
		}
		return validate(ctx, c)
	}
	cfg.OnPgError = func(c *pgconn.PgConn, err *pgconn.PgError) bool {
		if err.Code == CodeReadOnly {
			w.faults.Add(1)
		}
		return keepOpen(c, err)
	}
	return []stdlib.OptionOpenDB{
		// The driver's own ping has no deadline.
		stdlib.OptionShouldPing(func(context.Context, stdlib.ShouldPingParams) bool { return false }),
		stdlib.OptionResetSession(w.beforeReuse),
	}
}

func (w *watchdog) check(ctx context.Context, c *pgconn.PgConn) error {
	if w.allowReadOnly {
		return c.Ping(ctx)
	}
	err := pgconn.ValidateConnectTargetSessionAttrsReadWrite(ctx, c)
	if errors.Is(err, pgconn.ErrReadOnlyConnection) {
		return dberr.ErrReadOnly
	}
	return err
}

// beforeReuse returns driver.ErrBadConn to make database/sql use another connection.
func (w *watchdog) beforeReuse(ctx context.Context, c *pgx.Conn) error {
	state, ok := c.PgConn().CustomData()[connStateKey].(*connState)
	if !ok || state.faults != w.faults.Load() {
		return driver.ErrBadConn
	}
	if time.Since(state.checked) < checkInterval {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := w.check(ctx, c.PgConn()); err != nil {
		if !errors.Is(err, context.Canceled) {
			w.faults.Add(1)
		}
		return driver.ErrBadConn
	}
	state.checked = time.Now()
	return nil
}

// TraceQueryStart implements pgx.QueryTracer. pgx runs the statement with the returned context.
func (w *watchdog) TraceQueryStart(ctx context.Context, c *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	timeout := statementTimeout
	if c.PgConn().TxStatus() != 'I' {
		timeout = txStatementTimeout
	}
	if d, ok := ctx.Value(timeoutKey{}).(time.Duration); ok {
		timeout = d
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	return context.WithValue(ctx, cancelKey{}, cancel)
}

// TraceQueryEnd implements pgx.QueryTracer.
func (w *watchdog) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, end pgx.TraceQueryEndData) {
	if errors.Is(end.Err, context.DeadlineExceeded) {
		w.faults.Add(1)
	}
	if cancel, ok := ctx.Value(cancelKey{}).(context.CancelFunc); ok {
		cancel()
	}
}

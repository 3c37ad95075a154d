package sqlconn

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// sessionProbes is the number of rounds in which SharesSessions looks for a shared session.
const sessionProbes = 8

func backendPID(ctx context.Context, c *pgx.Conn) (pid uint32, err error) {
	err = c.QueryRow(ctx, `SELECT pg_backend_pid()`, pgx.QueryExecModeExec).Scan(&pid)
	if err != nil {
		return 0, fmt.Errorf("check for a connection pooler: %w", err)
	}
	return pid, nil
}

// behindPooler reports whether c leads to a connection pooler. A pooler routes cancellation
// requests itself, so the process ID that it announces is not the server's.
func behindPooler(ctx context.Context, c *pgx.Conn) (bool, error) {
	pid, err := backendPID(ctx, c)
	return err == nil && pid != c.PgConn().PID(), err
}

// SharesSessions reports whether c leads to a pooler that reassigns server sessions between
// transactions. Poolers do not announce their mode, so it checks whether c moves to another session
// or a second connection receives the session of c.
func SharesSessions(ctx context.Context, c *pgx.Conn) (bool, error) {
	first, err := backendPID(ctx, c)
	if err != nil || first == c.PgConn().PID() {
		return false, err
	}
	other, err := pgx.ConnectConfig(ctx, c.Config())
	if err != nil {
		return false, err
	}
	defer other.Close(ctx)
	for range sessionProbes {
		// Query c twice in a row, because two clients could alternate in step with two sessions.
		for _, probe := range []*pgx.Conn{c, c, other} {
			if pid, err := backendPID(ctx, probe); err != nil || (pid == first) != (probe == c) {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// PollChanges replaces LISTEN where sessions are shared. It runs a query for one text array at
// every interval, and calls changed with the index of each element that is new or different. It
// returns when the query fails or ctx ends.
func PollChanges(ctx context.Context, c *pgx.Conn, interval time.Duration, changed func(int), query string, args ...any) {
	args = append([]any{pgx.QueryExecModeExec}, args...)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var last []string
	for {
		var values []string
		queryCtx, cancel := context.WithTimeout(ctx, statementTimeout)
		err := c.QueryRow(queryCtx, query, args...).Scan(&values)
		cancel()
		if err != nil {
			return
		}
		for i, v := range values {
			if i >= len(last) || v != last[i] {
				changed(i)
			}
		}
		last = values
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

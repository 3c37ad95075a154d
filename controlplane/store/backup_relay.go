package store

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// withPinnedSession opens a transaction on conn and lends it to pg_dump through a private socket.
//
// pg_dump changes session settings before it begins its own transaction. A transaction pooler would
// apply them to arbitrary sessions and leave them for other clients. An open transaction pins one
// session, which the pooler discards when the client disconnects without ending the transaction.
func withPinnedSession(ctx context.Context, conn *pgx.Conn, dump func(target string, env []string) error) error {
	dir, err := os.MkdirTemp("", "gdn-") // mode 0700
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var relay sync.WaitGroup
	defer relay.Wait()
	listener, err := net.Listen("unix", filepath.Join(dir, ".s.PGSQL.5432"))
	if err != nil {
		return fmt.Errorf("create a socket for pg_dump (check TMPDIR): %w", err)
	}
	defer listener.Close()
	const begin = `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL idle_in_transaction_session_timeout = 0`
	if _, err := conn.Exec(ctx, begin); err != nil {
		return err
	}
	if err := conn.PgConn().SyncConn(ctx); err != nil {
		return err
	}
	server, err := conn.PgConn().Hijack()
	if err != nil {
		return err
	}
	defer server.Conn.Close()
	// pg_dump reports any failure of the relay as a lost connection.
	relay.Go(func() {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		defer client.Close()
		if acceptStartup(client, server) == nil {
			relay.Go(func() { _, _ = io.Copy(server.Conn, client) })
			_, _ = io.Copy(client, server.Conn)
		}
	})
	// The libpq variables describe the real server. PGCLUSTER selects the tool version on Debian.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "PG") && !strings.HasPrefix(v, "PGCLUSTER=")
	})
	return dump(fmt.Sprintf("postgres://gdn@%s:5432/%s", url.PathEscape(dir), url.PathEscape(server.Config.Database)), env)
}

// acceptStartup completes the client's handshake on behalf of an authenticated connection.
func acceptStartup(client net.Conn, server *pgconn.HijackedConn) error {
	backend := pgproto3.NewBackend(client, client)
	if _, err := backend.ReceiveStartupMessage(); err != nil {
		return err
	}
	backend.Send(&pgproto3.AuthenticationOk{})
	for name, value := range server.ParameterStatuses {
		backend.Send(&pgproto3.ParameterStatus{Name: name, Value: value})
	}
	backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	return backend.Flush()
}

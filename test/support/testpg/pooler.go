package testpg

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
)

// PoolSize is the number of server connections that Pooler allows.
const PoolSize = 6

// Pooler runs PgBouncer in front of a database until the test ends, and returns its URL. The mode
// is "session", "transaction" or "statement". Server connections are used in turn, which exposes
// any reliance on session state.
func Pooler(t testing.TB, database, mode string) string {
	t.Helper()
	cfg, err := pgx.ParseConfig(database)
	if err != nil {
		t.Fatal(err)
	}
	as, err := serverUser()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("/tmp", "guardyn-pgbouncer-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	target := fmt.Sprintf("host=%s port=%d user=%s", cfg.Host, cfg.Port, cfg.User)
	if cfg.Password != "" {
		target += " password=" + cfg.Password
	}
	err = os.WriteFile(filepath.Join(dir, "pgbouncer.ini"), fmt.Appendf(nil, `[databases]
%s = %s
[pgbouncer]
unix_socket_dir = %s
listen_port = 5432
auth_type = any
pool_mode = %s
default_pool_size = %d
max_client_conn = 500
server_round_robin = 1
`, cfg.Database, target, dir, mode, PoolSize), 0o644)
	if err == nil && as != nil {
		err = os.Chown(dir, int(as.Uid), int(as.Gid))
	}
	if err != nil {
		t.Fatal(err)
	}
	program, _ := exec.LookPath("pgbouncer")
	c := &Cluster{dir: dir, port: "5432", exited: make(chan struct{}), log: &tail{most: 16 << 10}}
	err = c.run(t.Context(), exec.Command(cmp.Or(program, "/usr/sbin/pgbouncer"), "pgbouncer.ini"), as, "process up")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.server.Kill()
		<-c.exited
	})
	return c.URL(cfg.Database)
}

// WithIsolation sets the default isolation level of a database and returns its URL.
func WithIsolation(t testing.TB, database, level string) string {
	t.Helper()
	cfg, err := pgx.ParseConfig(database)
	if err != nil {
		t.Fatal(err)
	}
	execute(t, t.Context(), database, fmt.Sprintf(`ALTER DATABASE %s SET default_transaction_isolation = '%s'`, cfg.Database, level))
	return database
}

//go:build integration

package controlhost_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, database string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), database)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// relay forwards connections to a database, and can break them.
type relay struct {
	net.Listener
	url   string
	conns sync.Map
}

func startRelay(t *testing.T, database string) *relay {
	t.Helper()
	cfg, err := pgx.ParseConfig(database)
	must(t, err)
	protocol, address := "tcp", net.JoinHostPort(cfg.Host, strconv.Itoa(int(cfg.Port)))
	if strings.HasPrefix(cfg.Host, "/") {
		protocol, address = "unix", cfg.Host+"/.s.PGSQL."+strconv.Itoa(int(cfg.Port))
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	relayed := url.URL{
		Scheme: "postgres", User: url.UserPassword(cfg.User, cfg.Password), Host: listener.Addr().String(),
		Path: cfg.Database, RawQuery: "sslmode=disable",
	}
	r := &relay{Listener: listener, url: relayed.String()}
	t.Cleanup(func() {
		_ = r.Close()
		r.cut()
	})
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial(protocol, address)
			if err != nil {
				_ = caller.Close()
				continue
			}
			r.conns.Store(caller, true)
			go forward(server, caller)
			go forward(caller, server)
		}
	}()
	return r
}

func (r *relay) cut() {
	for conn := range r.conns.Range {
		_ = conn.(net.Conn).Close()
	}
}

func TestIntegrationBrokenDatabaseConnectionCanBeRetried(t *testing.T) {
	database := testpg.URL(t)
	relay, cfg := startRelay(t, database), controlConfig(t)
	cfg.DatabaseURL, cfg.Migrate = relay.url, true
	c, err := controlhost.StartControl(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) }) // the database is unreachable by then
	op := operator(t, plane{c, http.DefaultClient})
	_, err = op.CreateZone(t.Context(), client.NewZone{Name: "example.com"})
	must(t, err)
	wantUnavailable := func(t *testing.T, err error) {
		t.Helper()
		e, ok := errors.AsType[*client.Error](err)
		if !ok || e.Status != http.StatusServiceUnavailable || e.Code != "database_unavailable" || e.RetryAfter == 0 {
			t.Errorf("got %v, want 503 database_unavailable with Retry-After", err)
		}
	}

	locker, observer := connect(t, database), connect(t, database)
	const blocked = ` FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
	requests := map[string]func() error{
		"read": func() error {
			_, err := op.Audit(t.Context(), client.AuditOptions{})
			return err
		},
		"write": func() error {
			_, err := op.SetFreeze(t.Context(), client.Freeze{Frozen: true})
			return err
		},
	}
	// A background job reads the audit log every second, and waits for the lock too. The text of the
	// statement tells a request from that job.
	statements := map[string]string{"read": `%outcome, detail FROM edge.audit%`, "write": `%INSERT INTO edge.audit%`}
	faults := map[string]func(){
		"the network fails": relay.cut,
		"the server ends the session": func() {
			_, err := observer.Exec(t.Context(), `SELECT pg_terminate_backend(pid)`+blocked)
			must(t, err)
		},
	}
	awaitBlocked := func(t *testing.T, statement string, want bool) {
		t.Helper()
		testwait.Until(t, "the request reaches or leaves the lock", func() bool {
			var waits bool
			must(t, observer.QueryRow(t.Context(), `SELECT count(*) > 0`+blocked+` AND query LIKE $1`, statement).Scan(&waits))
			return waits == want
		})
	}
	for kind, request := range requests {
		for name, fault := range faults {
			t.Run(kind+"/"+name, func(t *testing.T) {
				_, err := locker.Exec(t.Context(), `BEGIN; LOCK TABLE edge.audit`)
				must(t, err)
				result := make(chan error, 1)
				go func() { result <- request() }()
				awaitBlocked(t, statements[kind], true)
				fault()
				wantUnavailable(t, <-result)

				_, err = locker.Exec(t.Context(), `ROLLBACK`)
				must(t, err)
				awaitBlocked(t, statements[kind], false)
				testwait.Eventually(t, "a retry succeeds", request)
			})
		}
	}

	must(t, relay.Close())
	relay.cut()
	for range 20 { // more than the pool's connections, so that some must connect
		wantUnavailable(t, requests["read"]())
	}
}

// When the holder of the lease stops, it is free until another control plane's next attempt.
func TestIntegrationMigrationWaitsForTheNextLeaseHolder(t *testing.T) {
	t.Parallel()
	database := testpg.URL(t)
	must(t, controlhost.Migrate(t.Context(), database))
	successor, err := sqlstore.Open(t.Context(), database, "nodes")
	must(t, err)
	defer successor.Close()

	// Without its last migration, the schema looks like that of an earlier release.
	db := connect(t, database)
	_, err = db.Exec(t.Context(), `DELETE FROM edge.schema_version WHERE version_id = (SELECT max(version_id) FROM edge.schema_version)`)
	must(t, err)
	result := make(chan error, 1)
	go func() { result <- controlhost.MigrateAlone(t.Context(), database) }()

	testwait.Until(t, "the migration has found the lease free", func() bool {
		var probed bool
		must(t, db.QueryRow(t.Context(), `SELECT count(*) > 0 FROM barrier.lease WHERE token > 0 AND holder = ''`).Scan(&probed))
		return probed
	})
	testwait.Eventually(t, "the other control plane takes the lease", func() error {
		_, err := successor.Acquire(t.Context(), "older control plane", barrier.MaxLease)
		return err
	})
	if err := <-result; !errors.Is(err, controlhost.ErrOlderPlane) {
		t.Errorf("got %v, want ErrOlderPlane", err)
	}
}

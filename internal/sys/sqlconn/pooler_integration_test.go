//go:build integration

package sqlconn

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// The order in which a pooler assigns sessions depends on how many it has.
func TestIntegrationSharesSessions(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	pool, cfg, err := Postgres(ctx, testpg.Pooler(t, testpg.URL(t), "transaction"), PostgresOptions{MaxConns: testpg.PoolSize})
	check(err)
	defer pool.Close()
	conn, err := pgx.ConnectConfig(ctx, cfg)
	check(err)
	defer conn.Close(ctx)
	openSessions := func(n int) {
		for range n {
			tx, err := pool.Begin()
			check(err)
			defer tx.Rollback()
		}
	}
	for n := 1; n <= testpg.PoolSize; n++ {
		openSessions(n)
		if shared, err := SharesSessions(ctx, conn); err != nil || !shared {
			t.Errorf("with %d sessions: shared = %t, %v", n, shared, err)
		}
	}
}

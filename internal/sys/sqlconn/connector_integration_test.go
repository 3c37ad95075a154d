//go:build integration

package sqlconn

import (
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

func TestIntegrationStatementsAreNotCompiled(t *testing.T) {
	database := testpg.URL(t)
	for name, url := range map[string]string{"direct": database, "pooled": testpg.Pooler(t, database, "transaction")} {
		t.Run(name, func(t *testing.T) {
			pool, _, err := Postgres(t.Context(), url, PostgresOptions{MaxConns: 1})
			if err != nil {
				t.Fatal(err)
			}
			defer pool.Close()
			tx, err := pool.BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer tx.Rollback()
			var jit string
			if err := tx.QueryRow(`SHOW jit`).Scan(&jit); err != nil {
				t.Fatal(err)
			}
			if jit != "off" {
				t.Errorf("jit is %s, want off", jit)
			}
		})
	}
}

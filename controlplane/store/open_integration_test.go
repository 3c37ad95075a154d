//go:build integration

package store_test

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

func TestIntegrationPostgresLivesInSchemaEdge(t *testing.T) {
	url := testpg.URL(t)
	open(t, url)
	rows, err := openSQL(t, "pgx", url).QueryContext(t.Context(), `
		SELECT n.nspname || '.' || c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE n.nspname NOT IN ('edge', 'pg_catalog', 'pg_toast', 'information_schema')`)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			t.Fatal(err)
		}
		t.Errorf("%s is outside of edge", name)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
}

// A role that may not create schemas migrates inside one that was made for it.
func TestIntegrationMigrateInAReadyMadeSchema(t *testing.T) {
	admin := testpg.URL(t)
	u, err := url.Parse(admin)
	if err != nil {
		t.Fatal(err)
	}
	role := strings.TrimPrefix(u.Path, "/") // unique, as the database is
	raw := openSQL(t, "pgx", admin)
	run := func(ctx context.Context, statement string) {
		t.Helper()
		if _, err := raw.ExecContext(ctx, statement); err != nil {
			t.Fatal(err)
		}
	}
	run(t.Context(), `CREATE ROLE `+role+` LOGIN`)
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		run(ctx, `DROP OWNED BY `+role+` CASCADE`)
		run(ctx, `DROP ROLE `+role)
	})
	q := u.Query()
	if q.Get("user") == "" {
		u.User = url.User(role)
	} else {
		q.Set("user", role)
		u.RawQuery = q.Encode()
	}
	if err := store.Migrate(t.Context(), u.String()); err == nil || !strings.Contains(err.Error(), "create schema edge") {
		t.Errorf("without the schema: %v", err)
	}
	run(t.Context(), `CREATE SCHEMA edge AUTHORIZATION `+role)
	fill(t, open(t, u.String()))
}

// A process that is suspended in a transaction keeps its rows for a while, not for good.
func TestIntegrationPostgresEndsIdleTransactions(t *testing.T) {
	url := testpg.URL(t)
	if err := store.Migrate(t.Context(), url); err != nil {
		t.Fatal(err)
	}
	db, err := store.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	writer, _ := db.Pools()
	var limit string
	if err := writer.QueryRowContext(t.Context(), `SHOW idle_in_transaction_session_timeout`).Scan(&limit); err != nil || limit != "10s" {
		t.Errorf("%q, %v", limit, err)
	}
}

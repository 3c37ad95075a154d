//go:build integration

package store_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/store"
)

func TestIntegrationRestoreConvertsEveryTable(t *testing.T) {
	lite, pg := allDatabases[0], allDatabases[1]
	from, to, path := lite.url(t), pg.url(t), filepath.Join(t.TempDir(), "backup")
	fillDatabase(t, open(t, from))
	if err := store.Backup(t.Context(), from, path); err != nil {
		t.Fatal(err)
	}

	// A row that PostgreSQL rejects fails the whole copy, and the next attempt can use the database.
	broken := filepath.Join(t.TempDir(), "broken")
	text, _ := os.ReadFile(path)
	if err := os.WriteFile(broken, text, 0o600); err != nil {
		t.Fatal(err)
	}
	raw := lite.raw(t, "sqlite:"+broken)
	if _, err := raw.ExecContext(t.Context(), `UPDATE workspace SET name = CAST(x'ff' AS TEXT) || id; PRAGMA wal_checkpoint(TRUNCATE)`); err != nil {
		t.Fatal(err)
	}
	if err := store.Restore(t.Context(), to, broken); err == nil || !strings.Contains(err.Error(), "table workspace") {
		t.Fatalf("restoring invalid text: %v", err)
	}
	if err := store.Restore(t.Context(), to, path); err != nil {
		t.Fatal(err)
	}
	if err := store.Restore(t.Context(), to, path); !errors.Is(err, store.ErrNotEmpty) {
		t.Errorf("restoring again: %v", err)
	}

	// The copy follows PostgreSQL's columns, so SQLite must have no others.
	source, target := lite.raw(t, from), pg.raw(t, to)
	rows, err := source.QueryContext(t.Context(), `SELECT t.name, c.name FROM sqlite_master t, pragma_table_info(t.name) c
		WHERE t.type = 'table' AND t.name NOT IN ('sqlite_sequence', 'config_version_seq', 'schema_version') AND t.name NOT LIKE 'barrier%'`)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	var queries []string
	for rows.Next() {
		var table, column string
		if err := rows.Scan(&table, &column); err != nil {
			t.Fatal(err)
		}
		queries = append(queries, `SELECT count("`+column+`") FROM edge.`+table)
	}
	var counts []int
	for _, query := range queries {
		var want, got int
		err := errors.Join(source.QueryRowContext(t.Context(), strings.Replace(query, "edge.", "", 1)).Scan(&want), target.QueryRowContext(t.Context(), query).Scan(&got))
		if strings.HasSuffix(query, "edge.session") || strings.HasSuffix(query, "edge.challenge_key") {
			want = 0 // a restore signs everyone out
		}
		if counts = append(counts, got); err != nil || got != want {
			t.Errorf("%s: got %d, want %d: %v", query, got, want, err)
		}
	}
	if rows.Err() != nil || slices.Max(counts) == 0 {
		t.Errorf("nothing was compared: %v", rows.Err())
	}
	if _, err := target.ExecContext(t.Context(), `UPDATE edge.activation SET version = version`); err == nil {
		t.Error("the triggers are still disabled")
	}
}

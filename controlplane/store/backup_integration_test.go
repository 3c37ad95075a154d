//go:build integration

package store_test

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// A schema that stands ready and empty is filled; the role may not be one that makes schemas.
func TestIntegrationRestoreIntoReadySchema(t *testing.T) {
	pg := allDatabases[1]
	url := pg.url(t)
	fillDatabase(t, open(t, url))
	path := filepath.Join(t.TempDir(), "backup")
	if err := store.Backup(t.Context(), url, path); err != nil {
		t.Fatal(err)
	}
	fresh := pg.url(t)
	if _, err := pg.raw(t, fresh).ExecContext(t.Context(), `CREATE SCHEMA edge`); err != nil {
		t.Fatal(err)
	}
	if err := store.Restore(t.Context(), fresh, path); err != nil {
		t.Fatal(err)
	}
	open(t, fresh)
}

func TestIntegrationRestoreRefuses(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	backup := func(d int, change string) string {
		url := allDatabases[d].url(t)
		fillDatabase(t, open(t, url))
		if change != "" {
			if _, err := allDatabases[d].raw(t, url).ExecContext(t.Context(), change); err != nil {
				t.Fatal(err)
			}
		}
		path := filepath.Join(t.TempDir(), "backup")
		// By the tools themselves: what is made here is no database of this build.
		if change == "" {
			if err := store.Backup(t.Context(), url, path); err != nil {
				t.Fatal(err)
			}
			return path
		}
		if err := store.BackupAsIs(t.Context(), url, path); err != nil {
			t.Fatal(err)
		}
		return path
	}
	lite, pg := backup(0, ""), backup(1, "")
	whole, err := os.ReadFile(lite)
	if err != nil {
		t.Fatal(err)
	}
	torn := append([]byte{}, whole...)
	for i := len(torn) / 2; i < len(torn)/2+4096; i++ {
		torn[i] ^= 0xff
	}
	archive, err := os.ReadFile(pg)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, url, path, want string
	}{
		{"no file", sqliteURL(t), filepath.Join(dir, "none"), "no such file"},
		{"neither", sqliteURL(t), file("text", "hello"), "is not a backup"},
		{"empty", sqliteURL(t), file("empty", ""), "is not a backup"},
		{"damaged SQLite into Postgres", allDatabases[1].url(t), file("tornpg", string(torn)), "damaged"},
		{"Postgres into SQLite", sqliteURL(t), pg, "is a backup of PostgreSQL"},
		{"unknown database", "mysql://x", lite, "unknown scheme"},
		{"damaged SQLite", sqliteURL(t), file("torn", string(torn)), "damaged"},
		{"cut SQLite", sqliteURL(t), file("cut", string(whole[:len(whole)/2])), "damaged"},
		{"cut archive", allDatabases[1].url(t), file("cutpg", string(archive[:len(archive)/2])), "pg_restore"},
		{"newer SQLite", sqliteURL(t), backup(0, `INSERT INTO schema_version (version_id, is_applied) VALUES (999, 1)`), "upgrade gdn"},
		{"newer Postgres", allDatabases[1].url(t), backup(1, `INSERT INTO edge.schema_version (version_id, is_applied) VALUES (999, true)`), "upgrade gdn"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := store.Restore(t.Context(), tt.url, tt.path)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Fatalf("%v, want %q", err, tt.want)
			}
			if path, ok := strings.CutPrefix(tt.url, "sqlite:"); ok {
				if left, _ := os.ReadDir(filepath.Dir(path)); len(left) > 0 {
					t.Errorf("left behind: %v", left)
				}
			} else if strings.HasPrefix(tt.url, "postgres:") {
				var there sql.NullString
				if err := allDatabases[1].raw(t, tt.url).QueryRowContext(t.Context(), `SELECT to_regnamespace('edge')::text`).Scan(&there); err != nil || there.Valid {
					t.Errorf("schema edge: %v, %v", there, err)
				}
			}
		})
	}
}

func TestIntegrationBackupWithoutTools(t *testing.T) {
	url := allDatabases[1].url(t)
	open(t, url)
	t.Setenv("PATH", t.TempDir())
	path := filepath.Join(t.TempDir(), "backup")
	var missing *store.MissingToolError
	if err := store.Backup(t.Context(), url, path); !errors.As(err, &missing) || !strings.Contains(err.Error(), "postgresql-client") {
		t.Errorf("%v", err)
	}
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

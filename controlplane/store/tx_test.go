package store

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/suite"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

func openFresh(t *testing.T, url string) *DB {
	t.Helper()
	if err := Migrate(t.Context(), url); err != nil {
		t.Fatal(err)
	}
	db, err := Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

func TestSQLiteConnections(t *testing.T) {
	db := openFresh(t, "sqlite:"+filepath.Join(t.TempDir(), "guardyn.db"))
	for pragma, want := range map[string][2]string{ // of the writer, of a reader
		"journal_mode": {"wal", "wal"},
		"synchronous":  {"2", "2"}, // FULL
		"foreign_keys": {"1", "1"},
		"busy_timeout": {"10000", "10000"},
		"query_only":   {"0", "1"},
	} {
		var got [2]string
		if err := db.writer.QueryRowContext(t.Context(), `PRAGMA `+pragma).Scan(&got[0]); err != nil {
			t.Fatal(err)
		}
		if err := db.reader.QueryRowContext(t.Context(), `PRAGMA `+pragma).Scan(&got[1]); err != nil {
			t.Fatal(err)
		}
		if got != want {
			t.Errorf("%s is %v, not %v", pragma, got, want)
		}
	}
}

var freshDatabases = suite.Databases(map[string]func(testing.TB) string{
	"SQLite":   func(t testing.TB) string { return "sqlite:" + filepath.Join(t.TempDir(), "guardyn.db") },
	"Postgres": testpg.URL,
})

// A reader does not wait for the writer, and does not see what is not committed.
func TestReadDuringAWrite(t *testing.T) {
	for name, url := range freshDatabases {
		t.Run(name, func(t *testing.T) {
			db := openFresh(t, url(t))
			before, err := db.Revisions(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			err = db.write(t.Context(), func(q querier) error {
				if err := q.touchDirectory(t.Context()); err != nil {
					return err
				}
				during, err := db.Revisions(t.Context())
				during.Now = before.Now // the clock goes on
				if err == nil && during != before {
					err = fmt.Errorf("read %v before the commit, not %v", during, before)
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
			if after, err := db.Revisions(t.Context()); err != nil || after.Directory != before.Directory+1 {
				t.Errorf("after the commit %v, %v", after, err)
			}
		})
	}
}

func TestReadersCannotWrite(t *testing.T) {
	for name, url := range freshDatabases {
		t.Run(name, func(t *testing.T) {
			db := openFresh(t, url(t))
			err := db.read(t.Context(), func(q querier) error { return q.touchDirectory(context.Background()) })
			if err == nil {
				t.Error("a read wrote")
			}
		})
	}
}

package sqlconn

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestSQLiteStatementsAreReusedSafely(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	writer, reader, err := SQLite(t.Context(), path, nil)
	must(err)
	tx, err := writer.Begin()
	must(err)
	exec := func(query string, args ...any) error { _, err := tx.Exec(query, args...); return err }
	must(exec(`CREATE TABLE item (n INTEGER PRIMARY KEY, name TEXT)`))

	// No argument survives from the previous run, and neither does a failure.
	const insert = `INSERT INTO item VALUES ($1, $2)`
	must(exec(insert, 1, "one"))
	if exec(insert, 1, "again") == nil {
		t.Error("a duplicate key was accepted")
	}
	must(exec(insert, 2, nil))

	// A statement can run while its earlier rows are open.
	const from = `SELECT n, name FROM item WHERE n >= $1 ORDER BY n`
	var got string
	var walk func(first int)
	walk = func(first int) {
		rows, err := tx.Query(from, first)
		must(err)
		defer rows.Close()
		for rows.Next() {
			var n int
			var name sql.NullString
			must(rows.Scan(&n, &name))
			got += fmt.Sprintf("%d%s ", n, name.String)
			walk(n + 1)
		}
		must(rows.Err())
	}
	walk(1)
	must(exec(`CREATE INDEX item_name ON item (name)`))
	walk(2)
	if want := "1one 2 2 2 "; got != want {
		t.Errorf("read %q, want %q", got, want)
	}
	for i := range 2 * maxStatements {
		must(exec(fmt.Sprintf(`UPDATE item SET name = '%d'`, i)))
	}
	must(tx.Commit())

	conn, err := writer.Conn(t.Context())
	must(err)
	must(conn.Raw(func(c any) error {
		if n := len(c.(*cachingConn).idle); n != maxStatements {
			t.Errorf("the connection holds %d statements, want %d", n, maxStatements)
		}
		return nil
	}))
	must(conn.Close())

	// A cached query holds no snapshot, even if not all of its rows were read.
	for _, want := range []string{"a", "b"} {
		var name string
		_, err := writer.Exec(`UPDATE item SET name = $1`, want)
		must(err)
		if must(reader.QueryRow(`SELECT name FROM item`).Scan(&name)); name != want {
			t.Errorf("read %q, want %q", name, want)
		}
	}

	// SQLite removes the log only when every statement has been finalized.
	must(reader.Close())
	must(writer.Close())
	if _, err := os.Stat(path + "-wal"); !os.IsNotExist(err) {
		t.Errorf("the log remains after closing: %v", err)
	}
}

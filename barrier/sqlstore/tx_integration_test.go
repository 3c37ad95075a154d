//go:build integration

package sqlstore_test

import (
	"context"
	"database/sql"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
)

// A connection that dies before COMMIT takes the decision and the host's pointer with it, and one that dies after leaves both.
func TestIntegrationConnectionDiesInADecision(t *testing.T) {
	url := allDatabases[1].url(t)
	migrate(t, url)
	raw := allDatabases[1].raw(t, url)
	pointer := hostTable(t, raw)
	kill := false
	c := newCohort(t, open(t, url, "c", sqlstore.OnChange(func(ctx context.Context, tx *sql.Tx, before, after barrier.Head) error {
		if err := movePointer(ctx, tx, before, after); err != nil || !kill {
			return err
		}
		var pid int
		if err := tx.QueryRowContext(ctx, `SELECT pg_backend_pid()`).Scan(&pid); err != nil {
			return err
		}
		// From outside, and the hook succeeds: it is the COMMIT that meets a dead connection.
		_, err := raw.ExecContext(ctx, `SELECT pg_terminate_backend($1, 10000)`, pid)
		return err
	})), 2)
	ro := c.propose(0)
	c.ackAll(ro)
	before := c.row().Head
	kill = true
	err := c.s.Commit(c.ctx, ro.Ref, c.token)
	kill = false
	if err == nil || barrier.Code(err) != "" {
		t.Errorf("got %v from a dead connection", err)
	}
	if diff := cmp.Diff(before, c.row().Head); diff != "" || pointer() != "test:baseline" {
		t.Errorf("(-before +after):\n%s\nlive: %s", diff, pointer())
	}

	// The same in the caller's transaction.
	tx := begin(t, raw)
	c.ok(c.s.In(tx).Commit(c.ctx, ro.Ref, c.token))
	if _, err := tx.ExecContext(c.ctx, `UPDATE live SET digest = 'mine'`); err != nil {
		t.Fatal(err)
	}
	var pid int
	c.ok(tx.QueryRowContext(c.ctx, `SELECT pg_backend_pid()`).Scan(&pid))
	if _, err := raw.ExecContext(c.ctx, `SELECT pg_terminate_backend($1, 10000)`, pid); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(); err == nil {
		t.Error("a dead connection committed")
	}
	if diff := cmp.Diff(before, c.row().Head); diff != "" || pointer() != "test:baseline" {
		t.Errorf("(-before +after):\n%s\nlive: %s", diff, pointer())
	}

	c.ok(c.s.Commit(c.ctx, ro.Ref, c.token))
	if row := c.row(); row.Committed.Digest != ro.Digest || pointer() != string(ro.Digest) {
		t.Errorf("live %s, committed %v", pointer(), row.Committed)
	}
}

func TestIntegrationIsolationIsChecked(t *testing.T) {
	url := allDatabases[1].url(t)
	migrate(t, url)
	raw := allDatabases[1].raw(t, url)
	c := newCohort(t, open(t, url, "c"), 1)
	for _, level := range []sql.IsolationLevel{sql.LevelRepeatableRead, sql.LevelSerializable} {
		tx, err := raw.BeginTx(c.ctx, &sql.TxOptions{Isolation: level})
		c.ok(err)
		if err := c.s.In(tx).Claim(c.ctx, 99); err == nil || !strings.Contains(err.Error(), "read committed is needed") {
			t.Errorf("%v: got %v", level, err)
		}
		c.ok(tx.Rollback())
	}
	// The Store's own transactions do not depend on what the database's default is.
	if _, err := raw.ExecContext(c.ctx, `DO $$ BEGIN
		EXECUTE format('ALTER DATABASE %I SET default_transaction_isolation = serializable', current_database()); END $$`); err != nil {
		t.Fatal(err)
	}
	another := open(t, url, "c")
	c.ok(another.Claim(c.ctx, 99))
}

// A database that answers before a commit is on disk is not taken at its word.
func TestIntegrationSynchronousCommit(t *testing.T) {
	url := allDatabases[1].url(t)
	migrate(t, url)
	for setting, want := range map[string]string{"off": "local", "on": "on", "remote_write": "remote_write"} {
		var got string
		s := open(t, url+"&options=-csynchronous_commit%3D"+setting, "c-"+setting,
			sqlstore.OnChange(func(ctx context.Context, tx *sql.Tx, _, _ barrier.Head) error {
				return tx.QueryRowContext(ctx, `SHOW synchronous_commit`).Scan(&got)
			}))
		if err := s.Claim(t.Context(), 1); err != nil || got != want {
			t.Errorf("%s became %q, %v", setting, got, err)
		}
	}
}

//go:build integration

package store_test

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/controlplane/store/storetest"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// strictPooler combines the least forgiving settings that the store supports.
func strictPooler(t *testing.T, database string) string {
	return testpg.Pooler(t, testpg.WithIsolation(t, database, "serializable"), "transaction")
}

func TestIntegrationPooledStore(t *testing.T) {
	storetest.RunJoined(t, func(t *testing.T, decide storetest.Decide) (*store.DB, model.Cohort) {
		return joined(t, strictPooler(t, migrated.URL(t)), decide)
	})
}

func TestIntegrationDefaultIsolation(t *testing.T) {
	for _, level := range []string{"repeatable read", "serializable"} {
		direct := testpg.WithIsolation(t, migrated.URL(t), level)
		for name, database := range map[string]string{"direct": direct, "pooled": testpg.Pooler(t, direct, "transaction")} {
			t.Run(level+"/"+name, func(t *testing.T) {
				pool, _ := open(t, database).Pools()
				tx, err := pool.BeginTx(t.Context(), nil)
				if err != nil {
					t.Fatal(err)
				}
				var got string
				err = tx.QueryRow(`SELECT current_setting('transaction_isolation') || ', ' ||
					current_setting('idle_in_transaction_session_timeout')`).Scan(&got)
				if err := errors.Join(err, tx.Rollback()); err != nil || got != "read committed, 10s" {
					t.Errorf("transaction settings = %q, %v", got, err)
				}
				const update = `UPDATE edge.platform SET directory = directory + 1 RETURNING directory`
				concurrently(t, 20, func() error {
					_, err := pool.Exec(update)
					return errors.Join(err, pool.QueryRow(update).Scan(new(int)))
				})
			})
		}
	}
}

// A serializable statement can fail as it commits, after the server has sent its rows.
func TestIntegrationPooledConflictAtCommit(t *testing.T) {
	direct := migrated.URL(t)
	_, err := openSQL(t, "pgx", direct).Exec(`
		CREATE TABLE public.item (n int);
		CREATE SEQUENCE public.attempt;
		CREATE FUNCTION public.conflict_once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF nextval('public.attempt') = 1 THEN RAISE serialization_failure; END IF;
			RETURN NULL;
		END $$;
		CREATE CONSTRAINT TRIGGER conflict AFTER INSERT ON public.item INITIALLY DEFERRED
			FOR EACH ROW EXECUTE FUNCTION public.conflict_once()`)
	if err != nil {
		t.Fatal(err)
	}
	pool, _ := open(t, strictPooler(t, direct)).Pools()
	var n, count int
	if err := pool.QueryRow(`INSERT INTO public.item VALUES (7) RETURNING n`).Scan(&n); err != nil || n != 7 {
		t.Fatalf("insert returned %d, %v; want 7", n, err)
	}
	if err := pool.QueryRow(`SELECT count(*) FROM public.item`).Scan(&count); err != nil || count != 1 {
		t.Errorf("stored %d rows, %v; want 1", count, err)
	}
}

func concurrently(t *testing.T, n int, f func() error) {
	t.Helper()
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = f() })
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestIntegrationPooledSessionsStayClean(t *testing.T) {
	source := strictPooler(t, testpg.URL(t))
	concurrently(t, testpg.PoolSize+2, func() error { return migrateAll(t.Context(), source) })
	fillDatabase(t, open(t, source))
	for _, options := range []string{"", "&default_query_exec_mode=exec"} {
		backup, target := filepath.Join(t.TempDir(), "backup"), strictPooler(t, testpg.URL(t))
		err := errors.Join(store.Backup(t.Context(), source+options, backup), store.Restore(t.Context(), target+options, backup))
		if err != nil {
			t.Fatal(err)
		}
		var workspaces int
		pool, _ := open(t, target).Pools()
		if err := pool.QueryRow(`SELECT count(*) FROM edge.workspace`).Scan(&workspaces); err != nil || workspaces != 21 {
			t.Errorf("restored %d workspaces, %v; want 21", workspaces, err)
		}
		expectCleanSessions(t, target)
	}
	expectCleanSessions(t, source)
}

// expectCleanSessions inspects every server connection of a pooler.
func expectCleanSessions(t *testing.T, database string) {
	t.Helper()
	pool := openSQL(t, "pgx", database+"&default_query_exec_mode=exec")
	for range testpg.PoolSize {
		tx, err := pool.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback()
		var state string
		err = tx.QueryRow(`SELECT array_to_string(ARRAY(
			SELECT name FROM pg_settings WHERE source = 'session' AND name <> 'application_name'
			UNION SELECT name FROM pg_prepared_statements
			UNION SELECT pg_listening_channels()
			UNION SELECT locktype FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()), ' ')`).Scan(&state)
		if err != nil || state != "" {
			t.Errorf("state left in a session: %q, %v", state, err)
		}
	}
}

func TestIntegrationPooledChanges(t *testing.T) {
	for _, mode := range []string{"session", "transaction"} {
		t.Run(mode, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			direct := migrated.URL(t)
			changes := open(t, testpg.Pooler(t, direct, mode)).Changes(ctx)
			<-changes // sent on connecting
			statement := `UPDATE edge.platform SET directory = directory + 1`
			if mode == "session" {
				statement = `NOTIFY guardyn_edge` // invisible to polling
			}
			_, err := openSQL(t, "pgx", direct).Exec(statement)
			if err != nil {
				t.Fatal(err)
			}
			if _, ok := <-changes; !ok {
				t.Error("the change was not reported")
			}
		})
	}
}

func TestIntegrationPooledStatementsAreRejected(t *testing.T) {
	_, err := store.Open(t.Context(), testpg.Pooler(t, migrated.URL(t), "statement"))
	if err == nil || !strings.Contains(err.Error(), "PgBouncer needs pool_mode") {
		t.Errorf("error = %v, want advice about pool_mode", err)
	}
}

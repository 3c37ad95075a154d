package controlhost_test

import (
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// Both schema versions are current before a migration has finished.
func TestStartFinishesAnInterruptedMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cfg := t.Context(), inMemory(t)
		if err := controlhost.Migrate(ctx, cfg.DatabaseURL); err != nil {
			t.Fatal(err)
		}
		db, err := store.Open(ctx, cfg.DatabaseURL)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		writer, _ := db.Pools()
		const interrupt = `INSERT INTO unmarked_rollback VALUES (1, 3, 1, 2); DROP TABLE barrier_stage`
		if _, err := writer.ExecContext(ctx, interrupt); err != nil {
			t.Fatal(err)
		}

		startControl(t, cfg)
		for _, table := range []string{"unmarked_rollback", "barrier_stage"} {
			var rows int
			err := writer.QueryRowContext(ctx, `SELECT count(*) FROM `+table).Scan(&rows)
			if err != nil || rows != 0 {
				t.Errorf("%s has %d rows, error %v; want an empty table", table, rows, err)
			}
		}
	})
}

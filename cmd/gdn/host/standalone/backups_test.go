package standalone

import (
	"database/sql"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/disk"
)

func newBackups(t *testing.T, setting string) *Backups {
	data := t.TempDir()
	_, err := Prepare(t.Context(), data, "ops@example.com")
	must(t, err)
	b, err := OpenBackups(data, setting, nil)
	must(t, err)
	return b
}

func execute(t *testing.T, data, statement string) {
	db, err := sql.Open("sqlite", filepath.Join(data, datadir.DatabaseFile))
	must(t, err)
	_, err = db.Exec(statement)
	must(t, errors.Join(err, db.Close()))
}

func TestDailyBackupsReplaceOnlyTheirOwnOnceVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		d := &dailyBackups{Backups: newBackups(t, t.TempDir()), log: slog.New(slog.DiscardHandler)}
		old := d.archive(time.Now().Add(-30*day), 0).Path
		others := []string{
			old + ".keep", strings.Replace(old, d.prefix, "guardyn-00000000-", 1), strings.Replace(old, d.prefix, "my-"+d.prefix, 1),
			d.archive(time.Now().Add(-40*day), 30).Path, d.archive(time.Now().Add(400*day), 0).Path,
		}
		for _, path := range append(others, old) {
			must(t, os.WriteFile(path, nil, 0o600))
		}
		must(t, os.MkdirAll(filepath.Join(d.workDir(), "left by a crash"), 0o700))
		go d.run(t.Context())
		time.Sleep(4*day + 15*time.Minute)

		before, state := listDir(t, d.dir), d.describe()
		all, err := d.list()
		must(t, err)
		if len(all) != keptDaily+1 || exists(old) || exists(d.workDir()) || slices.ContainsFunc(others, func(path string) bool { return !exists(path) }) {
			t.Errorf("the directory has %s", before)
		}
		newest := d.archive(state.Last, 0).Path
		if time.Since(state.Last) != 5*time.Minute || !state.SameDisk || disk.Shared(newest) {
			t.Errorf("got %+v, or the archive is not private", state)
		}
		_, err = Restore(t.Context(), newest, t.TempDir(), nil)
		must(t, err)

		// This database can be copied, but not restored.
		time.Sleep(day - 10*time.Minute)
		for _, step := range []struct {
			statement string
			warnings  int
		}{
			{`INSERT INTO schema_version (version_id, is_applied) VALUES (999, 1)`, 1},
			{`DELETE FROM schema_version WHERE version_id = 999`, 0},
		} {
			execute(t, d.data, step.statement)
			time.Sleep(time.Hour)
			found, _ := d.warnings(t.Context())
			if unchanged := listDir(t, d.dir) == before; len(found) != step.warnings || unchanged != (step.warnings > 0) {
				t.Errorf("after %s: %v, with %s", step.statement, found, listDir(t, d.dir))
			}
		}
	})
}

func TestCopiesOfTheLastTwoMigrationsRemain(t *testing.T) {
	b := &Backups{dir: t.TempDir(), prefix: "guardyn-00000000-"}
	for i, schema := range []int64{0, 20, 30, 40, 40, 40} {
		a := b.archive(time.Unix(int64(i), 0), schema)
		must(t, errors.Join(os.WriteFile(a.Path, nil, 0o600), b.rotate(a)))
	}
	if all, _ := b.list(); len(all) != 3 || all[0].At.Unix() != 5 || all[1].Schema != 30 || all[2].Schema != 0 {
		t.Errorf("got %v", all)
	}
}

func TestDowngradeLeavesADatabaseThatIsInUse(t *testing.T) {
	b := newBackups(t, "")
	_, err := b.take(t.Context(), 1)
	must(t, err)
	if _, err := b.PrepareDowngrade(t.Context()); !errors.Is(err, ErrNoEarlierCopy) {
		t.Fatalf("with a copy of the same schema: %v", err)
	}
	other, err := store.Open(t.Context(), datadir.DatabaseURL(b.data))
	must(t, err)
	defer other.Close()
	execute(t, b.data, `INSERT INTO schema_version (version_id, is_applied) VALUES (999, 1)`)
	before := listDir(t, b.data)
	d, err := b.PrepareDowngrade(t.Context())
	must(t, err)
	if err := errors.Join(d.Commit(t.Context()), d.Close()); !errors.Is(err, errDatabaseInUse) || listDir(t, b.data) != before {
		t.Errorf("got %v, and %s", err, listDir(t, b.data))
	}
}

func TestArchiveWithARetiredKeyIsNoBackup(t *testing.T) {
	d := &dailyBackups{Backups: newBackups(t, "")}
	d.known = []string{signingKeySetting}
	_, err := d.take(t.Context(), 0)
	must(t, err)
	before := d.describe().Last
	must(t, os.WriteFile(filepath.Join(d.data, SettingsFile), []byte(signingKeySetting+"=new"), 0o600))
	if after := d.describe().Last; before.IsZero() || !after.IsZero() {
		t.Errorf("the last backup is from %s before the rotation, and from %s after it", before, after)
	}
}

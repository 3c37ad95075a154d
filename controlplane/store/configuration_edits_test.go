package store_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/zone"
)

// savedZones is a store whose zones are edited with SQL.
type savedZones struct {
	t   *testing.T
	db  *store.DB
	raw *sql.DB
	url string
}

// newSavedZones creates and reads the zones a, b and c.example in the workspace w.
func newSavedZones(t *testing.T) savedZones {
	url := databases[0].made(t)
	s := savedZones{t, open(t, url), databases[0].raw(t, url), url}
	s.must(s.db.CreateWorkspace(t.Context(), model.Workspace{ID: "w", Name: "w", Plan: "standard", CreatedAt: time.Unix(1, 0)}, auditEntry("w")))
	for _, label := range []string{"a", "b", "c"} {
		z := model.ZoneRow{ID: savedID(label), Name: zone.MustName(label + ".example"), CreatedAt: time.Unix(1, 0)}
		s.must(s.db.CreateZone(t.Context(), "w", z, auditEntry("w")))
	}
	s.want("a b c")
	return s
}

func savedID(label string) zone.ID { return zone.ID(strings.Repeat(label, 36)) }

func (s savedZones) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s savedZones) exec(statement string) {
	s.t.Helper()
	_, err := s.raw.ExecContext(s.t.Context(), inDialect(databases[0].name, statement))
	s.must(err)
}

func renaming(from, to string) string {
	return `UPDATE edge.zone SET name = '` + to + `.example' WHERE name = '` + from + `.example'`
}

// want reads the configuration, and checks the first labels of its zones.
func (s savedZones) want(labels string) {
	s.t.Helper()
	zones, err := s.db.ReadConfiguration(s.t.Context())
	s.must(err)
	var got []string
	for _, in := range zones {
		got = append(got, strings.TrimSuffix(in.Zone.Name.String(), ".example"))
	}
	if strings.Join(got, " ") != labels {
		s.t.Fatalf("read the zones %q, want %s", got, labels)
	}
}

// overflow fills the list of edited zones with deleted ones.
func (s savedZones) overflow() { s.listMoreThan(store.MaxEditedZones) }

func (s savedZones) listMoreThan(rows int) {
	s.exec(fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
		INSERT INTO edge.edited_zone (id) SELECT CAST(i AS text) FROM n`, rows))
}

func (s savedZones) trim(db *store.DB) {
	s.t.Helper()
	_, err := db.ReadConfiguration(s.t.Context())
	s.must(err)
	s.must(db.Tables().Edited.Trim(s.t.Context()))
}

func TestReadConfigurationLeavesUneditedZonesUnread(t *testing.T) {
	t.Parallel()
	s := newSavedZones(t)
	s.overflow()
	s.exec(renaming("c", "z"))
	s.want("a b z")
	s.trim(s.db)
	s.want("a b z")

	// Only a read of this zone's row or stamp could reveal its new name.
	s.exec(renaming("a", "unlisted"))
	s.exec(`DELETE FROM edge.edited_zone`)
	s.exec(renaming("b", "y"))
	s.want("a y z")
}

func TestSmallPlatformTrimsItsEditsEarly(t *testing.T) {
	t.Parallel()
	s := newSavedZones(t)
	s.listMoreThan(store.MaxEditedZones / 2)
	s.trim(s.db)
	var rows int
	s.must(s.raw.QueryRowContext(t.Context(), inDialect(databases[0].name, `SELECT count(*) FROM edge.edited_zone`)).Scan(&rows))
	if rows != 0 {
		t.Errorf("the list still has %d rows", rows)
	}
	s.want("a b c")
}

func TestReadConfigurationSeesEditsThatAnotherProcessTrimmed(t *testing.T) {
	t.Parallel()
	s := newSavedZones(t)
	other := open(t, s.url)
	// Before the second round, the list is as empty as after it.
	for _, round := range []struct{ edit, want string }{
		{renaming("a", "x"), "x b c"},
		{`DELETE FROM edge.zone WHERE name = 'b.example'`, "x c"},
	} {
		s.exec(round.edit)
		s.overflow()
		s.trim(other)
		s.want(round.want)
	}
}

func TestReadConfigurationForgetsAZoneThatARestoreLost(t *testing.T) {
	t.Parallel()
	s := newSavedZones(t)
	s.exec(`DELETE FROM edge.zone WHERE name = 'c.example'`)
	s.exec(`DELETE FROM edge.edited_zone WHERE stamp IS NULL`)
	s.want("a b")
}

func TestOwnersAreSearchedAmongEditedZones(t *testing.T) {
	t.Parallel()
	s := newSavedZones(t)
	s.exec(`INSERT INTO edge.workspace (id, name, plan, created_at) SELECT 'other', 'other', plan, created_at FROM edge.workspace`)
	wantWritten := func(lifetime time.Duration, want int) {
		t.Helper()
		if n, err := s.db.Tables().ZoneOwners.PublishZoneOwners(t.Context(), lifetime, 10); err != nil || n != want {
			t.Fatalf("wrote %d records, want %d: %v", n, want, err)
		}
	}
	wantWritten(time.Hour, 0)
	// Every zone now needs a record, but only one has a new stamp.
	s.exec(`INSERT INTO edge.object (zone_id, kind, name, body, revision) SELECT id, 'list', 'l', '{}', 1 FROM edge.zone`)
	s.exec(renaming("a", "x"))
	wantWritten(time.Hour, 1)
	wantWritten(24*time.Hour, 3) // renewals are due
}

package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/zone"
)

// A database that holds something comes to the newest schema with all of it.
func TestMigrateWhatIsThere(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, url := t.Context(), d.url(t)
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			type all struct {
				Platform model.Platform
				Nodes    []model.Node
				Zones    int
			}
			read := func(db *store.DB) (a all) {
				t.Helper()
				var err error
				a.Platform, err = db.Platform(ctx)
				must(err)
				a.Nodes, err = db.ListNodes(ctx)
				must(err)
				zones, err := db.ListZones(ctx, "w1", model.Page{Limit: 100})
				must(err)
				a.Zones = len(zones)
				return a
			}
			old, err := store.OpenAt(ctx, url, 1)
			must(err)
			raw := d.raw(t, url)
			// This build's queries need these later columns. They are dropped before the migration.
			alter := func(format string) {
				for column, table := range map[string]string{"scope": "token", "granted_by": "token", "parent_id": "token", "delegated": "token", "issued_by": "token", "issuer": "token", "first_issuer": "token", "duplicated": "node", "zero_ttl": "record"} {
					definition := "text"
					if column == "delegated" || column == "duplicated" || column == "zero_ttl" {
						definition = map[string]string{"SQLite": "INTEGER", "Postgres": "boolean"}[d.name] + " DEFAULT false"
					}
					if d.name == "Postgres" {
						table = "edge." + table
					}
					_, err := raw.ExecContext(ctx, fmt.Sprintf(format, table, column, definition))
					must(err)
				}
			}
			alter("ALTER TABLE %s ADD COLUMN %s %s")
			invitations := map[string]string{"SQLite": "invitation", "Postgres": "edge.invitation"}[d.name]
			_, err = raw.ExecContext(ctx, "CREATE TABLE "+invitations+" (user_id text, workspace_id text)")
			must(err)
			syncBase := map[string]string{"SQLite": "sync_base", "Postgres": "edge.sync_base"}[d.name]
			_, err = raw.ExecContext(ctx, "CREATE TABLE "+syncBase+" (zone_id text, kind text, name text, body text)")
			must(err)
			fillWith(t, old, func(z model.ZoneRow, a model.AuditEntry) error {
				// As builds of that schema did.
				at, table := "0", "zone"
				if d.name == "Postgres" {
					at, table = "to_timestamp(0)", "edge.zone"
				}
				_, err := raw.ExecContext(ctx, `INSERT INTO `+table+` (id, workspace_id, name, revision, records, created_at)
					VALUES ('`+string(z.ID)+`', 'w1', '`+z.Name.String()+`', 1, 0, `+at+`)`)
				return errors.Join(err, old.Append(ctx, a))
			})
			// Publish as builds of that schema did.
			statements := `
				INSERT INTO edge.snapshot SELECT 90, 0, '` + strings.Repeat("a", 64) + `', 'ada', 'first', created_at, 1, 7, 'key', '', '',
					created_at, CAST('payload' AS bytea) FROM edge.zone;
				INSERT INTO edge.activation SELECT 1, 1, 90, 'apply', 'signed', 'ada', created_at FROM edge.zone;
				UPDATE edge.platform SET generation = 1`
			if d.name == "SQLite" {
				statements = strings.NewReplacer("edge.", "", "bytea", "BLOB").Replace(statements)
			}
			_, err = raw.ExecContext(ctx, statements)
			must(err)
			deletion := auditEntry("w1")
			deletion.Action, deletion.Target, deletion.Detail = "zone.delete", "gone.example", `{"zone_id":"gone"}`
			must(old.Append(ctx, deletion))
			issue := auditEntry("w1")
			issue.Action, issue.Target = "token.create", "t1"
			must(old.Append(ctx, issue))
			before := read(old)
			must(old.Close())
			alter("ALTER TABLE %[1]s DROP COLUMN %[2]s")
			_, err = raw.ExecContext(ctx, "DROP TABLE "+invitations+"; DROP TABLE "+syncBase)
			must(err)
			var logged []string
			rows, err := raw.QueryContext(ctx, map[string]string{
				"SQLite": `SELECT id FROM audit ORDER BY rowid DESC`, "Postgres": `SELECT id FROM edge.audit ORDER BY ctid DESC`,
			}[d.name])
			must(err)
			for rows.Next() {
				var id string
				must(rows.Scan(&id))
				logged = append(logged, id)
			}
			must(errors.Join(rows.Err(), rows.Close()))

			var schema *store.SchemaError
			if _, err := store.Open(ctx, url); !errors.As(err, &schema) || schema.Have != 1 {
				t.Fatalf("opened before it was migrated: %v", err)
			}
			db := open(t, url)
			if d, err := db.Tables().Index.TokenDetails(ctx, []string{"t1"}); err != nil || d["t1"].Issuer != issue.Actor {
				t.Errorf("the token's issuer is not that of its audit entry: %+v, %v", d, err)
			}
			if diff := cmp.Diff(before, read(db), cmp.AllowUnexported(zone.Name{})); diff != "" {
				t.Errorf("(-before +after):\n%s", diff)
			}
			history, err := db.History(ctx, model.Page{Limit: 10})
			must(err)
			if diff := cmp.Diff([]model.SnapshotRow{{
				Version: 90, ContentHash: strings.Repeat("a", 64), CreatedBy: "ada", Message: "first", CreatedAt: time.Unix(0, 0), Zones: 1,
				Bytes: 7, KeyID: "key", ActivatedAt: time.Unix(0, 0), Generations: []uint64{1}, Epoch: 1, Activation: "signed", Kind: "apply",
			}}, history); diff != "" {
				t.Errorf("history (-want +got):\n%s", diff)
			}
			if sealed, err := db.Sealed(ctx, 90); err != nil || string(sealed.Payload) != "payload" {
				t.Errorf("payload = %q, %v", sealed.Payload, err)
			}
			if owners, err := db.ZonesNamed(ctx, zone.MustName("gone.example")); err != nil || owners["gone"] != "w1" {
				t.Errorf("owners of the deleted zone = %v, %v", owners, err)
			}
			entries, err := db.ListAudit(ctx, "", model.Page{Limit: 100})
			must(err)
			var listed []string
			for _, e := range entries {
				listed = append(listed, e.ID)
			}
			if len(logged) < 5 || !slices.Equal(listed, logged) {
				t.Errorf("the log has %q, want the order of writing %q", listed, logged)
			}
			c, err := db.ClusterSettings(ctx)
			must(err)
			if want := (rollout.ClusterSettings{Rollout: rollout.RolloutDirect, Deadline: 5 * time.Minute, Soak: 10 * time.Second, Margin: 100, Revision: 1}); c != want {
				t.Errorf("settings: %+v", c)
			}
			must(publish(t, db, model.AuditEntry{ID: uuid.NewString(), At: time.Now(), Workspace: "w1"}))
			must(db.CreateWorkspace(ctx, model.Workspace{ID: "w2", Name: "two", Plan: "standard", CreatedAt: time.Now()}, model.AuditEntry{ID: uuid.NewString(), At: time.Now()}))
			below := model.ZoneRow{ID: zone.ID(strings.Repeat("b", 36)), Name: zone.MustName("www.example.com"), CreatedAt: time.Now()}
			var clash *model.ZoneClashError
			if err := db.CreateZone(ctx, "w2", below, model.AuditEntry{ID: uuid.NewString(), At: time.Now()}); !errors.As(err, &clash) || clash.Above.String() != "example.com" {
				t.Errorf("below a zone that was there: %v", err)
			}
			r, err := db.Revisions(ctx)
			must(err)
			if r.Generation != before.Platform.Generation+1 || r.Rollouts != 0 {
				t.Errorf("revisions: %+v", r)
			}
		})
	}
}

package store_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestMigrateMarksRolledBackZones(t *testing.T) {
	const firstRelease = 6
	ids := []zone.ID{"00000000-0000-7000-8000-000000000001", "00000000-0000-7000-8000-000000000002"}
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, url := t.Context(), d.url(t)
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			old, err := store.OpenAt(ctx, url, firstRelease)
			must(err)
			must(old.Close())
			raw := d.raw(t, url)
			exec := func(statement string, args ...any) {
				t.Helper()
				if d.name == "SQLite" {
					statement = strings.NewReplacer("edge.", "", "now()", "1").Replace(statement)
				}
				_, err := raw.ExecContext(ctx, statement, args...)
				must(err)
			}
			key, err := seal.GenerateSigningKey()
			must(err)
			// Version 2 changes both zones and is rolled back. Version 3 publishes the second again.
			for i, values := range [][]string{{"old", "old"}, {"bad", "bad"}, {"old", "bad"}} {
				var in snapshot.Input
				for n, id := range ids {
					name := zone.MustName(fmt.Sprintf("z%d.example", n))
					z := &zone.Zone{ID: id, Name: name, Records: []zone.Record{{Name: name, Type: zone.TypeTXT, Content: values[n]}}}
					in.Zones = append(in.Zones, snapshot.ZoneInput{Workspace: "w1", Zone: z})
				}
				meta := snapshot.Meta{Version: uint64(i + 1), ParentVersion: uint64(min(i, 1))}
				snap, _, err := snapshot.Build(in, meta)
				must(err)
				s, err := seal.Seal(key, snap)
				must(err)
				exec(`INSERT INTO edge.snapshot VALUES ($1, $2, $3, 'ada', '', now(), 2, $4, $5, $6, $7, NULL, $8)`,
					i+1, min(i, 1), s.ContentHash, len(s.Payload), string(s.KeyID), s.PayloadBLAKE3, s.Signature, s.Payload)
			}
			exec(`INSERT INTO edge.activation VALUES (1, 1, 1, 'apply', 's', 'ada', now()), (1, 2, 2, 'apply', 's', 'ada', now()),
				(1, 3, 1, 'rollback', 's', 'ada', now()), (1, 4, 3, 'apply', 's', 'ada', now())`)
			must(store.Migrate(ctx, url))
			attempts, err := open(t, url).ZoneAttempts(ctx, ids)
			must(err)
			if len(attempts) != 1 || attempts[0].Zone != ids[0] || attempts[0].Version != 2 || len(attempts[0].Edits) == 0 {
				t.Errorf("attempts: %+v", attempts)
			}
		})
	}
}

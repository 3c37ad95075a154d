package store_test

import (
	"errors"
	"maps"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestZonesDeletedBeforeAMigrationAreFound(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, url := t.Context(), d.url(t)
			old, err := store.OpenAt(ctx, url, 27)
			if err != nil {
				t.Fatal(err)
			}
			table := map[string]string{"SQLite": "deleted_zone", "Postgres": "edge.deleted_zone"}[d.name]
			_, err = d.raw(t, url).ExecContext(ctx, `INSERT INTO `+table+` (id, workspace_id, name)
				VALUES ('1', 'w', 'a.example.com'), ('2', 'w', 'b.example.com'), ('3', 'w', 'notexample.com')`)
			if err := errors.Join(err, old.Close(), store.Migrate(ctx, url)); err != nil {
				t.Fatal(err)
			}
			finder, q := open(t, url).Tables().Finder, build.ZoneQuery{Below: []zone.Name{zone.MustName("example.com")}, Limit: 2}
			if found, err := finder.FindZones(ctx, q); err != nil || !maps.Equal(found.Deleted, map[zone.ID]string{"1": "w", "2": "w"}) {
				t.Errorf("found %v, %v", found, err)
			}
			q.Limit = 1
			if _, err := finder.FindZones(ctx, q); !errors.Is(err, build.ErrReadAll) {
				t.Errorf("over the limit: %v", err)
			}
		})
	}
}

package store_test

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/store"
)

func TestMigrateKeepsOnlyChosenRollbacks(t *testing.T) {
	const (
		choice   = "cluster.on_bake_harm"
		prune    = "history.prune"
		archived = `{"audit_entries":7,"audit_through":"e1"}`
	)
	for name, tt := range map[string]struct {
		onHarm, bake   string
		action, detail string        // of the only audit entry
		after          time.Duration // its time, from the migration to schema 48
		want           string
	}{
		"inherited":                {"rollback", "", "zone.create", "", time.Minute, ""},
		"chosen":                   {"rollback", "", choice, "", time.Minute, "30m"},
		"chosen, with no bake":     {"rollback", "0s", choice, "", time.Minute, "30m"},
		"chosen, with a bake":      {"rollback", "1h", choice, "", time.Minute, "1h"},
		"turned off":               {"warn", "", choice, "", time.Minute, ""},
		"perhaps archived":         {"rollback", "", prune, archived, time.Minute, "30m"},
		"archived before":          {"rollback", "", prune, archived, -time.Minute, ""},
		"only versions are pruned": {"rollback", "", prune, `{"audit_entries":0}`, time.Minute, ""},
	} {
		for _, d := range databases {
			t.Run(name+"/"+d.name, func(t *testing.T) {
				t.Parallel()
				ctx, url := t.Context(), d.url(t)
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				old, err := store.OpenAt(ctx, url, 48)
				must(err)
				entry := auditEntry("")
				entry.Action, entry.Detail, entry.At = tt.action, tt.detail, time.Now().Add(tt.after)
				must(old.Append(ctx, entry))
				must(old.Close())
				table := "edge.platform"
				if d.name == "SQLite" {
					table = "platform"
				}
				policy := `{"require_replay":"on"}`
				if tt.bake != "" {
					policy = `{"require_replay":"on","bake":"` + tt.bake + `"}`
				}
				_, err = d.raw(t, url).ExecContext(ctx, "UPDATE "+table+" SET on_bake_harm = $1, policy = $2", tt.onHarm, policy)
				must(err)

				must(store.Migrate(ctx, url))
				settings, err := open(t, url).ClusterSettings(ctx)
				must(err)
				if got := settings.Policy; got.Bake != tt.want || got.RequireReplay != "on" {
					t.Errorf("the policy is %+v, want the bake %q", got, tt.want)
				}
			})
		}
	}
}

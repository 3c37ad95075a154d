package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestDelegationsAreSearched(t *testing.T) {
	for _, database := range databases {
		t.Run(database.name, func(t *testing.T) {
			t.Parallel()
			db, ctx, now := open(t, database.made(t)), t.Context(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
			checks, index := db.Tables().Delegations, db.Tables().Delegations
			z := model.ZoneRow{ID: zone.ID(uuid.NewString()), Name: zone.MustName("example.com"), CreatedAt: now}
			d := zonedns.Delegation{
				At: now, Faults: []zonedns.Fault{{Code: "partly_delegated"}},
				Known: []zonedns.KnownServer{{Name: "ns1.example.net", Own: true}, {Name: "other.example.net"}},
			}
			err := errors.Join(
				db.CreateWorkspace(ctx, model.Workspace{ID: "w", Name: "w", Plan: "standard", CreatedAt: now}, auditEntry("w")),
				db.CreateZone(ctx, "w", z, auditEntry("w")),
				checks.Put(ctx, z.ID, d, now.Add(time.Hour)))
			if err != nil {
				t.Fatal(err)
			}
			for workspace, want := range map[string]int{"": 1, "w": 1, "other": 0} {
				if faulty, err := index.Faulty(ctx, workspace); err != nil || len(faulty) != want {
					t.Errorf("workspace %q has the faults %+v, %v", workspace, faulty, err)
				}
			}
			servers, err := index.Dependents(ctx, []zone.Name{zone.MustName("example.net")})
			if got := servers["ns1.example.net"]; err != nil || len(servers) != 1 || got.Zones != 1 || got.Example != z.ID {
				t.Errorf("got %+v, %v", servers, err)
			}
			expedited := index.Expedite(ctx, nil, []string{"ns1.example.net"})
			if due, err := checks.Due(ctx, now, "", 10); errors.Join(expedited, err) != nil || len(due) != 1 {
				t.Errorf("%d zones are due: %v, %v", len(due), expedited, err)
			}
		})
	}
}

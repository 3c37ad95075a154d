package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/alert"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

func TestOnlyOneControlPlaneAdvancesTheLedger(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, db, now := t.Context(), open(t, d.url(t)), time.Now()
			alerts := db.Tables().Alerts
			save := func(name string, revision int64) error {
				l := alert.Ledger{Entries: map[string]alert.Entry{name: {}}}
				return alerts.SaveLedger(ctx, l, revision, []rollout.RolloutEvent{{ID: name, Timestamp: now}})
			}
			for want, winner := range []string{"first", "second"} {
				_, revision, err := alerts.Ledger(ctx)
				if err := errors.Join(err, save(winner, revision)); err != nil || revision != int64(want) {
					t.Fatalf("revision %d: %v", revision, err)
				}
				if err := save("loser", revision); !errors.Is(err, model.ErrConflict) {
					t.Fatalf("a second save of revision %d: %v", revision, err)
				}
				l, _, err := alerts.Ledger(ctx)
				if _, isStored := l.Entries[winner]; err != nil || !isStored {
					t.Fatalf("got the ledger %+v, %v", l, err)
				}
				if e, _, err := db.ClaimEvent(ctx, now, now.Add(time.Hour)); err != nil || e.ID != winner {
					t.Fatalf("got the event %q, %v", e.ID, err)
				}
			}
			if e, _, err := db.ClaimEvent(ctx, now, now.Add(time.Hour)); !errors.Is(err, model.ErrNotFound) {
				t.Errorf("got the event %q, %v; want none", e.ID, err)
			}
		})
	}
}

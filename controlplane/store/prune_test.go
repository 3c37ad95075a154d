package store_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/seal"
)

// Prune calls Audit once it has chosen what to delete. A publisher that runs then would have waited for
// the whole run if that held its locks.
func TestPruneSparesWhatComesIntoUseWhileItRuns(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx := t.Context()
			db := open(t, d.made(t))
			payloads := map[uint64][]byte{}
			for version := uint64(1); version <= 5; version++ {
				payloads[version] = make([]byte, 20_000)
				_, _ = rand.NewChaCha8([32]byte{byte(version)}).Read(payloads[version])
				succeeds(t, publishPayload(t, db, auditEntry(""), payloads[version]))
			}
			payloads[6] = payloads[2]
			publishMeanwhile := func(history.PruneResult) model.AuditEntry {
				p, err := db.Platform(ctx)
				succeeds(t, err)
				succeeds(t, db.Publish(ctx, model.Publication{
					SeenGeneration: 5, At: time.Now(), Audit: auditEntry(""),
					Activation: seal.Activation{Platform: p.ID, Epoch: 1, Generation: 6, Kind: seal.KindRollback, Version: 1},
				}))
				succeeds(t, publishPayload(t, db, auditEntry(""), payloads[6]))
				return auditEntry("")
			}
			res, err := db.Prune(ctx, history.Pruning{At: time.Now(), Before: time.Now(), Audit: publishMeanwhile})
			if err != nil || !slices.Equal(res.Versions, []uint64{4, 3, 2}) || res.Bytes/20_000 != 2 {
				t.Fatalf("pruned %+v, %v", res, err)
			}
			for _, version := range []uint64{1, 5, 6} {
				if s, err := db.Sealed(ctx, version); err != nil || !bytes.Equal(s.Payload, payloads[version]) {
					t.Errorf("version %d is not intact: %v", version, err)
				}
			}
		})
	}
}

func TestUpgradeLeavesRetentionOff(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, url := t.Context(), d.url(t)
			old, err := store.OpenAt(ctx, url, 28)
			succeeds(t, err)
			_, err = access.Bootstrap(ctx, old, time.Now(), "you@example.com", "main")
			succeeds(t, err)
			succeeds(t, old.Close())
			if period, err := open(t, url).Tables().Retention.Period(ctx); err != nil || period != 0 {
				t.Errorf("the retention is %s, %v", period, err)
			}
		})
	}
}

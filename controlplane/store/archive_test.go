package store_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
)

func TestDamagedChunksAreFoundAndRewritten(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, url := t.Context(), d.url(t)
			db, raw, table := open(t, url), d.raw(t, url), map[string]string{"SQLite": "chunk", "Postgres": "edge.chunk"}[d.name]
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			// The test payloads have no real hashes, so Verify cannot vouch for them as a whole.
			wantDamaged := func(want ...uint64) {
				t.Helper()
				report, err := db.Tables().Archive.Verify(ctx, nil)
				must(err)
				var got []uint64
				for version := uint64(1); version <= uint64(report.Versions); version++ {
					if _, err := db.Sealed(ctx, version); errors.Is(err, archive.ErrDamaged) {
						got = append(got, version)
					}
				}
				if !slices.Equal(got, want) || report.Versions-report.Signatures != len(want) {
					t.Fatalf("unreadable versions = %v, report = %+v; want %v", got, report, want)
				}
			}
			data := make([]byte, 1<<20)
			_, _ = rand.NewChaCha8([32]byte{}).Read(data)
			payload := func(head string) []byte { return slices.Concat([]byte(head), data) }
			must(publishPayload(t, db, auditEntry(""), payload("first")))
			first, err := db.Sealed(ctx, 1)
			must(err)
			wantDamaged()

			_, err = raw.ExecContext(ctx, `UPDATE `+table+` SET data = substr(data, 2)`)
			must(err)
			wantDamaged(1)
			must(publishPayload(t, db, auditEntry(""), payload("second")))
			wantDamaged(1) // only its own first chunk is left
			for _, want := range []bool{true, false} {
				if repaired, err := db.Tables().Archive.Repair(ctx, first, 2); err != nil || repaired != want {
					t.Fatalf("Repair = %t, %v; want %t", repaired, err, want)
				}
			}
			wantDamaged()

			// A damaged index must not stop the pruning that removes its version.
			_, err = raw.ExecContext(ctx, `UPDATE `+table+` SET data = substr(data, 2) WHERE length(data) % 32 = 0`)
			must(err)
			_, err = db.Prune(ctx, history.Pruning{
				At: time.Now(), Before: time.Now(), Audit: func(history.PruneResult) model.AuditEntry { return auditEntry("") },
			})
			must(err)
			must(publishPayload(t, db, auditEntry(""), payload("third")))
			if s, err := db.Sealed(ctx, 3); err != nil || !bytes.Equal(s.Payload, payload("third")) {
				t.Errorf("the new payload differs: %v", err)
			}
		})
	}
}

func TestCopyOfTheServedVersion(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, db := t.Context(), open(t, d.url(t))
			step := func(generation uint64, want seal.SignedActivation) {
				t.Helper()
				var err error
				if generation == 0 {
					err = publishPayload(t, db, auditEntry(""), []byte("payload"))
				} else {
					a := seal.Artefact{Sealed: seal.Sealed{Version: 9, Payload: []byte("copy")}, Activation: seal.SignedActivation('0' + rune(generation))}
					err = db.Tables().Archive.PutCopy(ctx, archive.Position{Epoch: 1, Generation: generation}, a)
				}
				got, readErr := db.Tables().Archive.Copy(ctx)
				if err = errors.Join(err, readErr); err != nil || got.Activation != want {
					t.Fatalf("copy = %q, %v; want %q", got.Activation, err, want)
				}
			}
			const publish = 0
			step(2, "2")
			step(1, "2")
			step(publish, "2")
			step(publish, "")
			step(1, "")
			step(3, "3")
			if next, err := db.NextVersion(ctx); err != nil || next <= 9 {
				t.Errorf("next version = %d, %v; want more than the copy's", next, err)
			}
		})
	}
}

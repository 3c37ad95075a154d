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
	"github.com/guardyn-edge/guardyn/seal"
)

func TestVersionsShareChunks(t *testing.T) {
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
			size := func() (n int64) {
				must(raw.QueryRowContext(ctx, `SELECT sum(length(data)) FROM `+table).Scan(&n))
				return n
			}
			data := make([]byte, 3<<20)
			_, _ = rand.NewChaCha8([32]byte{}).Read(data)
			last := slices.Concat([]byte("head"), data[:1<<20], []byte("edit"), data[1<<20:], data[:1<<20])
			must(publishPayload(t, db, auditEntry(""), data))
			first := size()
			must(publishPayload(t, db, auditEntry(""), last))
			both := size()
			if both-first > 50_000 {
				t.Errorf("a similar payload added %d bytes", both-first)
			}
			res, err := db.Prune(ctx, history.Pruning{
				At: time.Now(), Before: time.Now(), Audit: func(history.PruneResult) model.AuditEntry { return auditEntry("") },
			})
			must(err)
			if res.Bytes == 0 || size() != both-res.Bytes {
				t.Errorf("pruning reported %+v and freed %d bytes", res, both-size())
			}
			if s, err := db.Sealed(ctx, 2); err != nil || !bytes.Equal(s.Payload, last) {
				t.Errorf("the retained payload differs: %v", err)
			}

			// A rollback can have read its target before the pruning.
			p, err := db.Platform(ctx)
			must(err)
			err = db.Publish(ctx, model.Publication{
				SeenGeneration: 2, At: time.Now(), Audit: auditEntry(""),
				Activation: seal.Activation{Platform: p.ID, Epoch: 1, Generation: 3, Kind: seal.KindRollback, Version: 1},
			})
			if e, ok := errors.AsType[*model.TargetError](err); !ok || e.Code != model.CodeVersionPruned {
				t.Errorf("activating a pruned version: %v", err)
			}
			_, err = raw.ExecContext(ctx, `DELETE FROM `+table+` WHERE hash = (SELECT hash FROM `+table+` ORDER BY hash LIMIT 1)`)
			must(err)
			if _, err := db.Sealed(ctx, 2); err == nil {
				t.Error("read a payload that lacks a chunk")
			}
		})
	}
}

package store_test

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func TestMayHaveEditedMissesNoEdit(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, db, ws, published := t.Context(), open(t, d.url(t)), model.NewID(), time.Now()
			record := func(actor, action string, offset time.Duration) {
				t.Helper()
				entry := model.AuditEntry{ID: model.NewID(), At: published.Add(offset), Workspace: ws, Actor: actor, Action: action, Outcome: "ok"}
				if err := db.Append(ctx, entry); err != nil {
					t.Fatal(err)
				}
			}
			check := func(situation string, want bool) {
				t.Helper()
				got, err := db.Tables().Edits.MayHaveEdited(ctx, ws, "me", published)
				if err != nil || got != want {
					t.Errorf("%s: got %t, %v; want %t", situation, got, err, want)
				}
			}
			record("me", "record.add", -time.Second)
			record("me", "cache.purge", time.Second)
			record("other", "record.add", time.Second)
			check("without a later edit by the actor", false)
			record("me", "record.add", time.Second)
			check("after an edit", true)
			for range 100 {
				record("other", "record.add", 2*time.Second)
			}
			check("after many edits by others", true)
		})
	}
}

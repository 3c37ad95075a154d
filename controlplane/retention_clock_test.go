package controlplane_test

import (
	"context"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// storeAt is a database whose clock shows now.
type storeAt struct {
	controlplane.CoreStore
	now time.Time
}

func (s storeAt) Revisions(ctx context.Context) (model.Revisions, error) {
	rev, err := s.CoreStore.Revisions(ctx)
	rev.Now = s.now
	return rev, err
}

func TestRetentionWaitsForClocksToAgree(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.zone(t, w.editor, "example.com")
	w.editTimes(t, "example.com", 13)
	w.svc = w.service(t, w.store, func(c *controlplane.Config) { c.Tables.Core = storeAt{c.Tables.Core, w.clock.now().Add(40 * day)} })
	succeeds(t, w.svc.Ready(ctx))
	if w.retention().Upkeep(ctx) == nil {
		t.Error("the wrong clock was not reported")
	}
	w.wantStored(t, "[1 2 3 4 5 6 7 8 9 10 11 12 13] []")

	w.clock.advance(40 * day)
	succeeds(t, w.svc.Ready(ctx))
	succeeds(t, w.retention().Upkeep(ctx))
	w.wantStored(t, "[4 5 6 7 8 9 10 11 12 13] [3]")
}

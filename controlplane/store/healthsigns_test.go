package store_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestHealthSigns(t *testing.T) {
	t.Parallel()
	s, ctx, now := newSavedZones(t), t.Context(), time.Unix(6000, 0)
	tables := s.db.Tables()
	for label, finding := range map[string]zonedns.Finding{"a": zonedns.Current, "b": zonedns.Behind} {
		s.must(tables.Delegations.Put(ctx, savedID(label), zonedns.Delegation{At: now, Servers: []zonedns.Server{{Finding: finding}}}, now))
	}
	s.must(tables.Events.PutCounts(ctx, "writer", now.Unix()/60, map[zone.ID]events.Counts{savedID("a"): {}}))

	want := func(workspace string, since time.Time, ids ...zone.ID) {
		t.Helper()
		signs := tables.Signs
		delegated, err := signs.Delegated(ctx, workspace, since)
		s.must(err)
		requested, err := signs.Requested(ctx, workspace, since)
		s.must(err)
		if !slices.Equal(slices.Collect(maps.Keys(delegated)), ids) || !slices.Equal(requested, ids) {
			t.Errorf("delegated: %v, requested: %v; want %v", delegated, requested, ids)
		}
	}
	want("", now, savedID("a"))
	want("w", now, savedID("a"))
	want("other", now)
	want("w", now.Add(time.Minute))

	s.exec(`UPDATE edge.zone_delegation SET delegated = NULL`) // as after the migration
	want("w", now, savedID("a"))
}

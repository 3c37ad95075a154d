package store_test

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestFoldedCountsKeepTheirSums(t *testing.T) {
	ctx, db := t.Context(), open(t, databases[0].made(t))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	svc := planeOn(t, db)
	first, err := access.Bootstrap(ctx, db, time.Now(), "operator@example.com", "Acme")
	must(err)
	p, err := svc.Access().Auth.Authenticate(ctx, first.Token.Secret)
	must(err)
	z, err := svc.Edit().Zones.CreateZone(ctx, p, "example.com")
	must(err)
	for minute := range int64(32) {
		must(db.Tables().Events.PutCounts(ctx, "writer", minute, map[zone.ID]events.Counts{z.ID: {Bytes: 1}}))
	}
	history, results := db.Tables().Counts, make(chan error)
	for range 3 {
		go func() { results <- history.Fold(ctx, 30, events.MaxZoneCounts) }()
	}
	must(errors.Join(<-results, <-results, <-results))
	got := map[int64]uint64{}
	must(history.Each(ctx, z.ID, 0, func(minute int64, c events.Counts) { got[minute] += c.Bytes }))
	if want := map[int64]uint64{0: 15, 15: 15, 30: 1, 31: 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

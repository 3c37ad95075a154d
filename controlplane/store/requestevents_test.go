package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestEventsAreBoundedExpireAndGoWithTheirZone(t *testing.T) {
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
	flooded, err := svc.Edit().Zones.CreateZone(ctx, p, "flooded.example")
	must(err)
	quiet, err := svc.Edit().Zones.CreateZone(ctx, p, "quiet.example")
	must(err)

	s, start := db.Tables().Events, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	add := func(id zone.ID, minute, n int, rule string) (batch []events.Event) {
		t.Helper()
		at := start.Add(time.Duration(minute) * time.Minute)
		for range n {
			batch = append(batch, events.Event{ID: events.NewID(at, nil).String(), Time: at, Kind: events.Blocked, Host: fmt.Sprint("h", minute), Rule: events.RuleRef{Key: rule}})
		}
		must(s.Add(ctx, at, map[zone.ID][]events.Event{id: append(batch, batch[0])}))
		must(s.PutCounts(ctx, "writer", int64(minute), map[zone.ID]events.Counts{id: {SampledOut: 1}}))
		return batch
	}
	want := func(what string, id zone.ID, f events.Filter, n int) {
		t.Helper()
		f.Limit, f.Since = 5000, start
		if found, err := s.Find(ctx, id, f); err != nil || len(found) != n {
			t.Errorf("%s: found %d events, want %d: %v", what, len(found), n, err)
		}
	}
	wantMinutes := func(what string, id zone.ID, n uint64) {
		t.Helper()
		if c, err := s.Counts(ctx, id, 0); err != nil || c.SampledOut != n {
			t.Errorf("%s: counts of %d minutes, want %d: %v", what, c.SampledOut, n, err)
		}
	}
	add(quiet.ID, 0, 2, "a")
	rare := add(flooded.ID, 1, 3, "rare")
	for minute := 2; minute < 5; minute++ {
		add(flooded.ID, minute, 500, "noisy")
	}
	want("flooded zone", flooded.ID, events.Filter{}, 900)
	want("rare rule", flooded.ID, events.Filter{RuleKey: "rare"}, 3)
	want("newest of the noisy rule", flooded.ID, events.Filter{Host: "h4", Kind: events.Blocked}, 500)
	want("by ID", flooded.ID, events.Filter{ID: rare[0].ID}, 1)
	want("another zone's ID", quiet.ID, events.Filter{ID: rare[0].ID}, 0)
	want("quiet zone", quiet.ID, events.Filter{}, 2)
	wantMinutes("flooded zone", flooded.ID, 4)
	if recent, err := db.Tables().Events.Requests(ctx, []zone.ID{flooded.ID, quiet.ID}, 3); err != nil || len(recent) != 1 || len(recent[flooded.ID]) != 2 {
		t.Errorf("requests from minute 3: %v, %v", recent, err)
	}

	must(s.Expire(ctx, start.Add(time.Minute), 2))
	want("expired", quiet.ID, events.Filter{}, 0)
	want("not expired", flooded.ID, events.Filter{}, 900)
	wantMinutes("after expiry", flooded.ID, 3)

	must(svc.Edit().Zones.DeleteZone(ctx, p, "flooded.example"))
	add(flooded.ID, 6, 1, "late")
	want("deleted zone", flooded.ID, events.Filter{}, 0)
	wantMinutes("deleted zone", flooded.ID, 0)
}

package snapshot_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Validation also depends on the clock and the live snapshot, which a cached result must not hide.
func TestBuilderAgreesWithBuild(t *testing.T) {
	const day = 24 * time.Hour
	start, name := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), zone.MustName("example.com")
	in := snapshot.Input{Now: start, Zones: inputs(&zone.Zone{ID: id1, Name: name, TLSHosts: map[zone.Name]zone.TLSHost{
		name: {Certificate: cert(start, start.Add(30*day), "example.com"), SealedKey: fixture(t, "key.age")},
	}})}
	live, _, err := snapshot.Build(in, snapshot.Meta{})
	if err != nil {
		t.Fatal(err)
	}
	var b snapshot.Builder
	for _, in.Live = range []*snapshot.Snapshot{nil, live, nil} {
		for _, age := range []time.Duration{40 * day, -day, 0, day, 16 * day, 30 * day, 30*day + 1} {
			in.Now = start.Add(age)
			_, warnings, want := snapshot.Build(in, snapshot.Meta{})
			c := b.Compose(in, snapshot.Sources{})
			if _, err := c.Snapshot(snapshot.Meta{}); fmt.Sprint(err) != fmt.Sprint(want) || !slices.Equal(c.Warnings(), warnings) {
				t.Errorf("at %s: got %v and %v, want %v and %v", age, err, c.Warnings(), want, warnings)
			}
		}
	}
	served := func() *zone.Zone { return slices.Collect(b.Compose(in, snapshot.Sources{}).Selected())[0].Served }
	if first := served(); first != served() {
		t.Error("an unchanged zone was built again")
	}
}

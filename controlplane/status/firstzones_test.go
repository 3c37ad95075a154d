package status

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestPagesListEachZoneOnceInOrder(t *testing.T) {
	var zones []surveyedZone
	var want []string
	for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(100) {
		// Pairs of zones share a name, and some names begin with others.
		z := model.ZoneState{ID: zone.ID(fmt.Sprint(n)), Name: zone.MustName(fmt.Sprint("example.z", n/2))}
		zones = append(zones, surveyedZone{ZoneState: z})
		want = append(want, ZoneKey(z))
	}
	slices.Sort(want)
	for _, limit := range []int{0, 1, 2, 7, 100} {
		var got []string
		for p := (model.Page{Limit: limit}); ; p.After = got[len(got)-1] {
			page := pageOfZones(p)
			for i := range zones {
				page.add(&zones[i])
			}
			if limit > 0 && len(page.zones) > 2*(limit+1) {
				t.Fatalf("a page of %d zones retains %d", limit, len(page.zones))
			}
			if len(page.zones) == 0 {
				break
			}
			for _, z := range page.sorted() {
				got = append(got, ZoneKey(z.ZoneState))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("pages of %d list %q", limit, got)
		}
	}
}

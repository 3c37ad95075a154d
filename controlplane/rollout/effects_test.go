package rollout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestCoverageNamesNoOtherZone(t *testing.T) {
	impact := &Impact{Nodes: 2}
	for _, name := range []string{"own.example", "other.example"} {
		impact.Zones = append(impact.Zones, evidence.ZoneCoverage{Zone: name, Details: &evidence.CoverageDetails{
			Nodes: 1, Items: []evidence.EditCoverage{{Kind: evidence.CoverageEdit, Name: "custom rule 1", Total: 7}},
			Audiences: map[string]evidence.Audience{"www.other.example": {Clients: 1}},
		}})
	}
	own := []snapshot.ZoneChange{{Name: zone.MustName("own.example")}}
	text := CoverageOf(impact, own)
	if !strings.Contains(text, "own.example: custom rule 1 matched none of 7 samples") || !strings.Contains(text, "unknown for 1 node") {
		t.Errorf("got %q, want the zone's gap and the older node", text)
	}
	concealed := Sides{}.concealImpact(impact, own)
	if seen := fmt.Sprint(text, concealed, concealed.Zones[0].Details); strings.Contains(seen, "other.example") {
		t.Errorf("a tenant sees %s", seen)
	}
}

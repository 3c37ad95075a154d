package rollout

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
)

func TestRollbackNamesEachFlagOnce(t *testing.T) {
	report := &NodeEvidence{
		Switched:   true,
		FrontPages: []evidence.ImpactEffect{{ID: "front", Zone: "example.com", Name: "www.example.com", Harmful: true}},
		Subjects: []evidence.TrafficSubject{{
			Zone: "example.com", Host: "app.example.com", HTTPChanged: true,
			Before: evidence.TrafficCounts{Requests: 99}, After: evidence.TrafficCounts{Requests: 99, ServerErrors: 99},
		}},
	}
	text := bakeHarm("example.com", evidence.Assess(evidence.Criteria{}, []evidence.Member{{Report: report}}).Findings, "")
	if strings.Count(text, "--accept=") != 2 || strings.Count(text, "--accept=front") != 1 {
		t.Errorf("want one flag for each of two findings, got: %s", text)
	}
}

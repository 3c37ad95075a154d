package console

import (
	"strings"
	"testing"

	"github.com/a-h/templ"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestConfirmedRolloutWithRisingFailuresShowsNoSuccess(t *testing.T) {
	trial := &client.HealthAssessment{Rises: map[string][]string{"example.com": {"5 of 10 requests now fail"}}}
	rises := confirmedRises(&client.Rollout{State: "confirmed", Evidence: &client.RolloutEvidence{Trial: trial}})
	var page strings.Builder
	if err := templ.Join(outcomeBadge("confirmed", rises), risesAlert(rises, "/console/history")).Render(t.Context(), &page); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"badge warning", "but failures rose", "5 of 10 requests now fail", `href="/console/history">Review and undo`} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("%q is missing from %s", want, &page)
		}
	}
}

package console_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestConfirmedRolloutWithRisingFailuresShowsNoSuccess(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		s.setOrigin(s.Origin("page"))
		s.outcome(s.get("/review").submit("publish"))
		trial := &client.HealthAssessment{Rises: map[string][]string{"example.com": {"5 of 10 requests now fail"}}}
		s.intercept.Store(new(func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasSuffix(r.URL.Path, "/evidence") {
				return false
			}
			w.Header().Set("Content-Type", "application/json")
			check(json.NewEncoder(w).Encode(client.RolloutEvidence{Trial: trial}))
			return true
		}))
		s.get("/rollouts/current").follow().want(200,
			"badge warning", "but failures rose", "5 of 10 requests now fail", `href="/console/history">Review and undo`)
	})
}

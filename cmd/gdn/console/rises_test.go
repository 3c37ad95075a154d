package console_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

func TestRollbackDuringTheWaitShowsAFailure(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		for range 10 {
			s.crowd(5, "POST", "/order")
		}
		s.setOrigin(s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				w.WriteHeader(http.StatusInternalServerError)
			}
			fmt.Fprint(w, "page")
		}))
		// Two clients are too few to revert the trial.
		shown := s.outcome(s.get("/review").submit("publish"), func() { s.crowd(2, "POST", "/order") })
		shown.want(200, "May still be rolled back", `hx-trigger="every `)
		for range 40 {
			s.crowd(5, "POST", "/order")
			time.Sleep(time.Second)
		}
		synctest.Wait()
		s.get(shown.path).want(200, "Failed and rolled back", "the new origin may have accepted writes")
	})
}

// rollsBackOnHarm gives the fleet the setting of an upgraded installation.
func (s *site) rollsBackOnHarm() {
	_, _, err := s.API.PutClusterSettings(s.visitor.t.Context(), client.ClusterSettingsEdit{PolicyEdit: client.PolicyEdit{TrialEdit: client.TrialEdit{Bake: new("30m")}}}, client.WriteOptions{})
	check(err)
}

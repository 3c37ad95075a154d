package fleettest_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

// These ways to publish a saved edit have no consent to a single effect, so they can only stop at one.
var waysWithoutConsent = map[string]func(v *verdictFleet, code string){
	"plain apply": func(v *verdictFleet, _ string) { v.gdn(exitError, "apply") },
	"plain request": func(v *verdictFleet, code string) {
		_, err := v.API.Apply(v.t.Context(), client.ApplyRequest{})
		refusal, isRefusal := errors.AsType[*client.Error](err)
		if !isRefusal || refusal.Plan == nil || refusal.Plan.Impact == nil {
			v.t.Fatalf("got %v", err)
		}
		var got outcome
		got.add(refusal.Plan.Impact.Effects)
		if !slices.Contains(got.codes, code) {
			v.t.Errorf("want %s, got %+v", code, got)
		}
	},
	"automatic publishing": func(v *verdictFleet, _ string) {
		v.succeeds("cluster set auto_publish=safe")
		time.Sleep(2 * time.Minute)
	},
}

func TestNothingPublishesAnEffectUnasked(t *testing.T) {
	for _, row := range verdictTable {
		if row.effect == "" {
			continue
		}
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				v := startVerdictFleet(t, row)
				e := row.setUp(v)
				if !v.save(e) {
					return
				}
				for _, way := range []string{"plain apply", "plain request", "automatic publishing"} {
					t.Log(way)
					waysWithoutConsent[way](v, row.effect)
					v.wantState(e, false)
					v.matches("status", "(?i)unpublished|rejected|not live")
				}
			})
		})
	}
}

package fleettest_test

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

// A plain apply and automatic publishing have no consent to a single effect, so they can only stop at one.
func TestNothingPublishesAnEffectUnasked(t *testing.T) {
	for _, row := range verdictTable {
		if row.effect == "" {
			continue
		}
		t.Run(row.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				v := startVerdictFleet(t, row)
				e := row.setUp(v)
				if !v.save(e) {
					return
				}
				v.gdn(exitError, "apply")

				_, err := v.API.Apply(t.Context(), client.ApplyRequest{})
				refusal, isRefusal := errors.AsType[*client.Error](err)
				if !isRefusal || refusal.Status != http.StatusConflict || refusal.Code != "disruptive" {
					t.Fatalf("a plain request: got %v", err)
				}

				v.succeeds("cluster set auto_publish=safe")
				elapse(2 * time.Minute)
				v.wantState(e, false)
				status, err := v.API.Config(t.Context())
				v.Must(status, err)
				if !status.HasUnpublishedChanges {
					t.Error("the edit is no longer waiting")
				}
				v.matches("status", "not published automatically|can interrupt traffic")
			})
		})
	}
}

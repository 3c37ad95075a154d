package fleettest_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

// The drills among neighbours check the opposite case, in which the origin's errors undo only the move.
func TestBakeUndoesATimeoutButNotTheMoveBeforeIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "30m", 2)
		var delay atomic.Int64
		b.publish(site(b.f.Serve(":0", func(w http.ResponseWriter, _ *http.Request) {
			<-time.After(time.Duration(delay.Load()))
			_, _ = w.Write([]byte("third"))
		})))
		b.rollout = b.f.Rollout(api.CurrentRollout).ID
		b.wantNoRollback("/page")
		pool, _, err := b.Pool(t.Context(), b.zone, "default")
		b.f.Must(pool, err)
		pool.Timeouts.ResponseHeader = zone.Duration(100 * time.Millisecond)
		value, err := json.Marshal(pool)
		b.f.Must(value, err)
		b.publish(disruptive(client.Operation{Op: "set", Kind: "pool", Name: "default", Value: value}))

		delay.Store(int64(110 * time.Millisecond))
		for end := time.Now().Add(time.Minute); b.visit("/page") != "third"; {
			if time.Now().After(end) {
				t.Fatalf("the timeout was not rolled back alone: move %+v, timeout %+v", b.bake().Rollbacks, b.f.Rollout(api.CurrentRollout).Evidence.Bake.Rollbacks)
			}
		}
		delay.Store(0)
		b.wantNoRollback("/page")
	})
}

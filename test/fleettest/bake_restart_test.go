package fleettest_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

func TestProbesOfABakeContinueAfterARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "5m", 2)
		b.publish(addText("k"))
		b.neighbour.publish(addText("k"))
		b.failing.Store(true) // so the live version cannot be the probe's baseline
		b.f.restartNodes()
		elapse(45 * time.Second)
		if body := b.visit("/page"); body != "page" {
			t.Fatalf("got %q, want the old origin: %+v", body, b.bake())
		}
	})
}

func TestBakePassesDespiteRestarts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := startBake(t, "60s", 2)
		elapse(time.Millisecond) // a node that stops before it learns of the confirmation has no bake to continue
		for range 2 {
			b.f.restartNodes()
			b.wantNoRollback("/page")
		}
		elapse(45 * time.Second)
		if state := b.bake().State; state != "passed" {
			t.Errorf("the bake is %s", state)
		}
	})
}

// The failures begin before the restart, and must not become the baseline.
func TestBakeUndoesFailingWritesAcrossARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := saveWatchedSite(t, 1)
		s.rollsBackOnHarm()
		s.Serve(watchedOrigin, func(http.ResponseWriter, *http.Request) {})
		s.Publish()
		var rejected atomic.Int64
		moved := s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				rejected.Add(1)
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
		order := func(seconds int) {
			for i := range seconds {
				s.crowd(5, "GET", homePage)
				s.visitFrom(i%5, s.Nodes[0], "POST", homePage+"orders")
				elapse(time.Second)
			}
		}
		order(10)
		s.gdn(exitGood, "site", "set", "www.example.com", "--origin", moved)
		s.gdn(exitGood, "apply", "--safe")
		order(12)
		s.restartNodes()
		order(40)
		before := rejected.Load()
		order(5)
		if before <= 12 || rejected.Load() != before {
			t.Errorf("the new origin rejected %d writes, and then %d more", before, rejected.Load()-before)
		}
	})
}

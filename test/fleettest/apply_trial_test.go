package fleettest_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

const (
	breakOrders = "site set shop.example.com --request-header X-Broken:1"
	addHeader   = "site set shop.example.com --request-header X-Team:web"
)

// startPickyShop publishes a site with customers, whose origin fails the orders that have the header X-Broken.
func startPickyShop(t *testing.T, nodes int) fleet {
	f := startFleet(t, nodes)
	origin := f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.Header.Get("X-Broken") != "" {
			http.Error(w, "failed", http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "ok")
	})
	f.force("site add shop.example.com --no-tls --origin http://" + origin)
	ctx, cancel := context.WithCancel(t.Context())
	var visitors sync.WaitGroup
	for i := range customers {
		visitors.Go(func() {
			for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
				f.visitFrom(i, f.Nodes[0], "GET", shopHome)
				f.visitFrom(i, f.Nodes[0], "POST", shopOrder, "Cookie", "session=1")
			}
		})
	}
	t.Cleanup(visitors.Wait)
	t.Cleanup(cancel)
	elapse(time.Minute)
	return f
}

func (f fleet) wantOrder(want string) {
	f.t.Helper()
	elapse(2 * time.Second)
	wantText(f.t, f.visitFrom(customers, f.Nodes[0], "POST", shopOrder), want)
}

func TestPlainApplyIsRevertedIfItBreaksWrites(t *testing.T) {
	for name, apply := range map[string]func(fleet){
		"script":   func(f fleet) { f.gdn(exitReverted, "apply") },
		"json":     func(f fleet) { f.gdn(exitReverted, "apply", "--json") },
		"wait":     func(f fleet) { f.gdn(exitReverted, "apply", "--wait") },
		"pipeline": func(f fleet) { f.ownToken("publish").gdn(exitReverted, "apply", "--zone", "example.com") },
		"api":      func(f fleet) { f.bareRequest("POST /v1/config/apply {}", http.StatusConflict, "ended as reverted") },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startPickyShop(t, 1)
				f.succeeds(breakOrders)
				apply(f)
				f.wantOrder("ok")
			})
		})
	}
}

func TestPlainApplyReturnsOnceItsTrialHasPassed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startPickyShop(t, 1)
		f.succeeds(addHeader)
		f.bareRequest("POST /v1/config/apply {}", http.StatusOK, `"applied":true`, `"method":"trial"`)
		f.succeeds(addHeader + "2")
		f.matches("apply", "takes the safe path")
		if c := f.lastChange(); c.State != client.ChangeServed {
			t.Errorf("the command has returned while its change is %s", c.State)
		}
	})
}

func TestPlainApplyStaysDirect(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startPickyShop(t, 1)
		f.succeeds("record add example.com note TXT 1")
		f.within(time.Second, "an apply of a record", func() { f.matches("apply", "applied v") })
		for i, flag := range []string{"--safe=false", "--direct", "--accept-disruption"} {
			f.succeeds(fmt.Sprint(addHeader, i))
			f.within(2*time.Second, "an apply with "+flag, func() { f.matches("apply "+flag, "applied v") })
		}

		f.succeeds("site set shop.example.com --origin http://" + f.Origin("other"))
		f.bareRequest("POST /v1/config/apply {}", http.StatusConflict, `"code":"disruptive"`, `"plan":`)
	})
}

func TestPlainApplyDoesNotStartToQueue(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startPickyShop(t, 3)
		f.succeeds(breakOrders)
		f.succeeds("change freeze -m release")
		f.isRefused("apply", "frozen")
		f.succeeds("change resume")
		elapse(time.Minute)
		f.matches("plan", "shop")
		f.succeeds("apply --safe=false")
		f.wantOrder("failed")

		// The repair must not wait for dead nodes, whether or not the control plane has noticed them.
		f.Nodes[1].Crash()
		f.Nodes[2].Crash()
		for i, delay := range []time.Duration{0, 5 * time.Minute} {
			elapse(delay)
			f.succeeds(fmt.Sprint("site set shop.example.com --request-header X-Broken: --request-header X-Team:", i))
			f.within(20*time.Second, "the repair", func() { f.matches("apply", "applied v") })
			f.wantOrder("ok")
		}
	})
}

func TestPlainApplyIsDirectWhileANodeIsSilent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startPickyShop(t, 3)
		f.Nodes[2].Crash()
		f.succeeds(addHeader)
		f.matches("apply", "applied v")

		// Once its absence is known, the others can hold a trial.
		elapse(5 * time.Minute)
		f.succeeds(breakOrders)
		f.gdn(exitReverted, "apply")
	})
}

func TestPlainApplyOutlastsTheTrialOfAnother(t *testing.T) {
	for _, first := range []string{"apply", "apply --wait"} {
		t.Run(first, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startPickyShop(t, 1)
				f.succeeds("zone create example.org")
				f.Publish()
				f.succeeds(addHeader)
				var trial sync.WaitGroup
				defer trial.Wait()
				trial.Go(func() { f.matches(first, "takes the safe path") })

				elapse(2 * time.Second)
				f.succeeds("record add example.org note TXT 1")
				f.matches("apply --zone example.org", "applied v")
			})
		})
	}
}

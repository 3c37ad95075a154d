package fleettest_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// badRelease is a site whose new release makes clients request a URL that is new, and missing. No node
// blames that on the change, because the URL has never worked.
type badRelease struct {
	fleet
	events <-chan rollout.EventDocument
	second *client.Client // of another control plane, to which no node reports
	// repaired makes the URL work, and down makes the whole origin fail.
	repaired, down atomic.Bool
}

// saveBadRelease leaves the release unpublished, with five visitors a second.
func saveBadRelease(t *testing.T) *badRelease {
	var config controlhost.ControlConfig
	r := &badRelease{fleet: startFleet(t, 1, rig.WithControl(func(c *controlhost.ControlConfig) {
		c.WebhookURL, c.WebhookSecret = "http://"+webhookAddress, webhookSecret
		config = *c
	}))}
	r.events = receiveEvents(t, r.fleet)
	config.Listen = ":0"
	plane, err := controlhost.StartControl(t.Context(), config)
	r.Must(plane, err)
	t.Cleanup(func() { _ = plane.Close(context.Background()) })
	r.second, err = client.New("http://"+plane.Addr(), r.Token, r.HTTP)
	r.Must(nil, err)

	r.edit("1", r.Origin("release 1"))
	_, _, err = r.API.PutLoadBalancer(t.Context(), rig.Zone, "www."+rig.Zone, zone.LoadBalancer{Pools: []string{"default"}}, client.WriteOptions{})
	r.Must(nil, err)
	r.Publish()
	r.edit("2", r.Serve(":0", func(w http.ResponseWriter, req *http.Request) {
		switch {
		case r.down.Load():
			w.WriteHeader(http.StatusInternalServerError)
		case req.URL.Path != "/" && !r.repaired.Load():
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, "release 2")
	}))
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	t.Cleanup(func() { stop(); <-stopped })
	go func() {
		defer close(stopped)
		for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
			for i := range 5 {
				if r.visitFrom(i, r.Nodes[0], "GET", homePage) == "release 2" {
					r.visitFrom(i, r.Nodes[0], "GET", homePage+"shop/data")
				}
			}
		}
	}()
	elapse(20 * time.Second)
	return r
}

func (r *badRelease) wantOneEvent(change string) {
	r.t.Helper()
	var named []string
	for len(r.events) > 0 {
		if e := <-r.events; e.Type == "change.failing" {
			named = append(named, string(e.Data.Rollout))
		}
	}
	if len(named) != 1 || !strings.Contains(named[0], change) {
		r.t.Errorf("the webhook got events for %q, want one for %s", named, change)
	}
}

func (r *badRelease) wantHealth(state string) {
	r.t.Helper()
	out, _ := r.gdn(exitGood, "site", "list")
	wantText(r.t, out, state)
	out, _ = r.gdn(exitGood, "status")
	wantText(r.t, out, "health: "+state)
	found, err := r.API.FindZones(r.t.Context(), client.StateFilter{Health: state}, client.PageOptions{})
	r.Must(found, err)
	if len(found.Items) != 1 || found.HealthCounts[state] != 1 {
		r.t.Errorf("a search for %s zones finds %+v", state, found)
	}
}

func TestNoRaceUnblamedRiseIsReportedUntilItEnds(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := saveBadRelease(t)
		began := time.Now()
		out, notes := r.gdn(exitGood, "apply", "--safe")
		wantText(t, out, "! v2 is live on 1 node, but failures rose during its trial", "requests now fail (before: 0 of", "to undo it: gdn undo")
		changes, err := r.API.Changes(t.Context(), client.ChangeOptions{})
		r.Must(changes, err)
		waited, _ := r.gdn(exitGood, "change", "wait", changes.Items[0].ID)
		wantText(t, waited, "but failures rose during its trial", "to undo it: gdn undo")
		if all := out + notes + waited; strings.Contains(all, "✓") {
			t.Errorf("the output has a tick:\n%s", all)
		}

		if took := time.Since(began); took < 90*time.Second || took > 2*time.Minute {
			t.Errorf("the commands took %s, want one wait of 90 s", took)
		}
		warning := r.wantFailure("www.example.com: ", "requests have failed with 404", "such as GET /shop", "(before: 0 of")
		change := undoInWarning.FindStringSubmatch(warning)[1]
		if seen := r.failures(r.second); len(seen) != 1 {
			t.Errorf("the other control plane has the warnings %q", seen)
		}
		r.wantHealth("failing")
		r.wantOneEvent(change)

		r.repaired.Store(true)
		elapse(75 * time.Second)
		r.wantNoFailure()
		r.wantHealth("serving")
	})
}

func TestNoRaceHostAndItsKindAreReportedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := saveBadRelease(t)
		r.gdn(exitGood, "apply", "--safe") // until it returns, the outage below could cause a rollback
		change := undoInWarning.FindStringSubmatch(r.wantFailure("requests have failed with 404"))[1]
		r.down.Store(true)
		r.wantFailure("GET / requests have failed with 500")
		r.wantOneEvent(change)
		r.gdn(exitGood, "undo", change)
		r.wantNoFailure()
	})
}

func TestNoRaceCommandWaitsForTheRollbackAfterARise(t *testing.T) {
	for _, command := range []string{"apply", "change wait"} {
		t.Run(command, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				r := saveBadRelease(t)
				time.AfterFunc(25*time.Second, func() { r.down.Store(true) })
				args := applySafely
				if command != "apply" {
					r.gdn(exitGood, "apply", "--safe", "--wait=false")
					args = []string{"change", "wait", r.lastChange().ID}
				}
				_, notes := r.gdn(exitReverted, args...)
				wantText(t, notes, "for a rollback, because www.example.com: ", "was undone by system: ", "run: gdn apply --safe --zone example.com --accept=")
				if n := strings.Count(notes, "trying v2"); n != 1 {
					t.Errorf("the trial has %d lines:\n%s", n, notes)
				}
			})
		})
	}
}

func TestApplyWarnsOfSplitSessions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		first := f.Origin("page")
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", first, "--no-tls", "--now")
		f.crowd(5, "GET", homePage, "Cookie", "session=1")
		f.gdn(exitGood, "site", "set", "www.example.com", "--origin", first, "--origin", f.Origin("page"))
		f.prints(applySafely, "warning: www.example.com: requests are split between origins")
	})
}

package fleettest_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestBakeDoesNotReturnToADeadOrigin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.edit("1", rig.Refused)
		f.Publish()
		listener, err := f.Local.Listen(":0")
		f.Must(listener, err)
		origin := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "page") })}
		go func() { _ = origin.Serve(listener) }()
		f.edit("1", listener.Addr().String())
		f.gdn(exitGood, "apply", "--safe")
		repair := f.lastChange().ID

		f.Must(nil, origin.Close())
		elapse(2 * time.Minute)
		if c := f.lastChange(); c.ID != repair || c.Undone {
			t.Errorf("the repair was rolled back: %+v", c)
		}
	})
}

func TestSiteCommandPassesAFreeze(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.Must(f.API.SetFreeze(t.Context(), client.Freeze{Frozen: true}))
		out, _ := f.gdn(exitGood, "site", "add", "new.example.com", "--origin", f.Origin("page"), "--no-tls", "--now", "--override", "urgent")
		wantText(t, out, "is live on 1 node")
	})
}

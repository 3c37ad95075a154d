package web

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/zone"
)

func advertisingOrigin(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Alt-Svc", `h3=":9999"; ma=2592000`)
	w.Header().Set("Cache-Control", "max-age=3600")
	sayHello(w, r)
}

func TestAltSvcIsTheNodesOwn(t *testing.T) {
	testQUIC(t, advertisingOrigin, func(t *testing.T, n *quicNode) {
		h1, h2 := n.overTCP(false), n.overTCP(true)
		h3, _ := n.connect()
		wantHit := func(c http.RoundTripper, want string) {
			t.Helper()
			if r := n.wantAltSvc(c, quicURL, want); !strings.Contains(r.header.Get("Cache-Status"), "hit") || r.body != "hello" {
				t.Errorf("not a cache hit: %+v", r)
			}
		}
		n.wantAltSvc(h3, quicURL, settledAlt)
		for _, c := range []http.RoundTripper{h1, h2, h3} {
			wantHit(c, settledAlt)
		}
		n.wantAltSvc(h2, "https://www.example.net", "")
		n.wantAltSvc(h1, "http://"+quicHost, "")

		// The stored response has neither the origin's header nor the node's.
		n.socket.Close()
		if err := <-n.served; err == nil {
			t.Error("ServeHTTP3 did not report that its socket failed")
		}
		wantHit(h1, "")
		wantHit(h2, "")
		n.listen()
		wantHit(h1, settledAlt)

		n.publishSite(rule(zone.PhaseTransformResponse, "true", zone.ActionSetHeader, zone.Parameters{Name: "Alt-Svc", Value: "clear"}))
		n.wantAltSvc(h1, quicURL, "clear")
		n.publishSite(settings(func(s *zone.Settings) { s.TrustedProxies = []string{"127.0.0.0/8"} }))
		n.wantAltSvc(h1, quicURL, "")
	}, func(c *Config) { c.Cache = cache.New(cache.MinMemory) })
}

func TestAltSvcIsShortWhileTheSettingCanBeReverted(t *testing.T) {
	var recorder *traffic.Recorder
	testQUIC(t, sayHello, func(t *testing.T, n *quicNode) {
		const short = `h3=":8443"; ma=60`
		c := n.overTCP(true)
		before, after := n.publishSite(withHTTP3(false)), n.publishSite()
		watch := recorder.Watch(before, after)
		recorder.Swapping(before, after)
		n.wantAltSvc(c, quicURL, short)
		recorder.Settled(after) // the bake begins
		n.wantAltSvc(c, quicURL, short)

		later := n.publishSite(settings(func(s *zone.Settings) { s.VersionHeader = true }))
		recorder.Watch(after, later)
		recorder.Swapping(after, later)
		n.wantAltSvc(c, quicURL, short)
		recorder.Unwatch(watch)
		n.wantAltSvc(c, quicURL, settledAlt) // only another change is on trial
	}, func(c *Config) {
		recorder = traffic.NewRecorder(time.Now)
		c.Traffic = recorder
	})
}

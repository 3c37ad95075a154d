package replay

import (
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// replayLimit replays a limit on all of the host's requests. Thirty visitors have sent 3 requests a
// second for ten minutes. In the last part of that time, one client has sent 8 more.
func replayLimit(t *testing.T, perTenSeconds uint32, heavyFor time.Duration) (impact *evidence.Impact) {
	synctest.Test(t, func(t *testing.T) { impact = replayLimitInVirtualTime(t, perTenSeconds, heavyFor) })
	return impact
}

func replayLimitInVirtualTime(t *testing.T, perTenSeconds uint32, heavyFor time.Duration) *evidence.Impact {
	before := compile(nil, 1, site())
	recorder, z := traffic.NewRecorder(time.Now), before.Host(www)
	traffic.SetRandom(recorder, rand.NewPCG(1, 1))
	go recorder.Run(t.Context())
	send := func(client int, path string) {
		var v traffic.Visit
		if recorder.Begin(&v, before, z, www, path, nil, time.Now()) {
			v.Capture(&traffic.Request{Method: http.MethodGet, Host: www, Path: path, ProtoMajor: 2, Peer: netip.AddrFrom4([4]byte{198, 18, 0, byte(client)})})
		}
		v.End(http.StatusOK, time.Now())
	}
	const step = time.Second / 24
	pages := strings.Fields("/ /about /blog /shop /app.js /app.css /api")
	for i, end := 0, time.Now().Add(10*time.Minute); time.Now().Before(end); i++ {
		if i%8 == 0 {
			send(i/8%30, pages[i/8%len(pages)])
		}
		if i%3 == 0 && time.Until(end) < heavyFor {
			send(99, "/search")
		}
		time.Sleep(step)
	}
	p := zone.Parameters{Key: "http.host", Limit: perTenSeconds, Period: zone.Duration(10 * time.Second)}
	c := &Comparison{Before: before, After: compile(before, 2, site(rule("ratelimit", "true", zone.ActionRateLimit, p))), Now: time.Now()}
	return c.run(t.Context(), recorder, time.Hour)
}

func TestSharedLimit(t *testing.T) {
	for _, heavyFor := range []time.Duration{2 * time.Minute, 8 * time.Minute} {
		if impact := replayLimit(t, 50, heavyFor); len(harmful(impact)) == 0 {
			t.Errorf("a limit that has been exceeded for %s is harmless: %+v", heavyFor, impact.Effects)
		}
	}
	for _, impact := range []*evidence.Impact{replayLimit(t, 60, 0), replayLimit(t, 200, 2*time.Minute)} {
		if len(harmful(impact)) > 0 || !slices.ContainsFunc(impact.Effects, func(e evidence.ImpactEffect) bool {
			return strings.Contains(e.After, "which one client can use up")
		}) {
			t.Errorf("a limit with room to spare: %+v", impact.Effects)
		}
	}
}

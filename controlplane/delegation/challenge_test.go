package delegation

import (
	"cmp"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestBriefFailureDoesNotStartAValidation(t *testing.T) {
	const exchange = 2 // queries: one over UDP, and one over TCP
	for name, c := range map[string]struct {
		fail  func(w *world, lost *atomic.Int32)
		waits bool
	}{
		"the server misses the query": {func(_ *world, lost *atomic.Int32) { lost.Store(exchange) }, true},
		"the server is down":          {func(_ *world, lost *atomic.Int32) { lost.Store(100) }, false},
		"the server missed the last check": {func(w *world, lost *atomic.Int32) {
			lost.Store(exchange)
			w.checkZone(example)
		}, true},
		"the resolver failed the last check": {func(w *world, _ *atomic.Int32) {
			w.registry.Failing.Store(true)
			w.checkZone(example)
			w.registry.Failing.Store(false)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.want.Transferred = true
				var lost atomic.Int32
				w.moveTo(provider, dns.HandlerFunc(func(to dns.ResponseWriter, query *dns.Msg) {
					if lost.Add(-1) < 0 {
						copyOf(serial, "").ServeDNS(to, query)
					}
				}))
				w.checkZone(example)
				<-time.After(10 * time.Second)
				c.fail(w, &lost)
				<-time.After(minPause)

				at := Place{example, zone.MustName("_acme-challenge.example.com")}
				lacking, err := w.AwaitChallenge(t.Context(), at, at, "value", time.Second)
				if waits := len(lacking) > 0; err != nil || waits != c.waits {
					t.Errorf("got %v, %v", lacking, err)
				}
			})
		})
	}
}

func TestChallengeAliasComesFromTheDelegatedServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, elsewhere := newWorld(t), copyOf(1, "")
		w.moveTo(provider, elsewhere)
		from := Place{example, zone.MustName("_acme-challenge.example.com")}
		wantTarget := func(want string) {
			t.Helper()
			asked := new(askedZones)
			w.cfg.Directory = asked
			if _, err := w.Follow(t.Context(), from); err != nil || asked.first.String() != want {
				t.Errorf("followed the name to %q with error %v, want %q", asked.first, err, want)
			}
		}
		reach, err := w.Reach(t.Context(), from)
		if err != nil || !strings.Contains(reach.Detail, "_acme-challenge.example.com CNAME") {
			t.Errorf("got %+v, %v, want the record to add", reach, err)
		}

		// The resolver still denies the name.
		elsewhere.Set(from.Name.String(), 60, dns.TypeCNAME, "new.example.net.")
		wantTarget("new.example.net")

		// The resolver has a record that the provider no longer serves.
		elsewhere.Set(from.Name.String(), 60, dns.TypeCNAME)
		w.registry.Set(from.Name.String(), 60, dns.TypeCNAME, "cached.example.net.")
		wantTarget("")

		// A server that may not be queried leaves only the resolver.
		w.moveTo("10.2.0.1", elsewhere)
		<-time.After(challengeReuse)
		wantTarget("cached.example.net")
	})
}

// askedZones is a Directory without zones that records the first lookup.
type askedZones struct{ first zone.Name }

func (a *askedZones) ZoneByName(_ context.Context, _ string, name zone.Name) (model.ZoneRow, error) {
	a.first = cmp.Or(a.first, name)
	return model.ZoneRow{}, model.ErrNotFound
}

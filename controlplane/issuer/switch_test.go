package issuer

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestOrdersFollowTheSwitch(t *testing.T) {
	for _, c := range []struct {
		sites int
		after time.Duration
	}{{50, 25 * time.Second}, {50, 20 * time.Minute}, {10, 7 * time.Hour}} {
		if testing.Short() {
			c.sites, c.after = c.sites/5, min(c.after, 2*time.Hour)
		}
		t.Run(fmt.Sprint(c.sites, " sites after ", c.after), func(t *testing.T) {
			inWorld(t, func(_ *testing.T, w *world) {
				names := w.add(c.sites)
				w.pass(c.after - time.Second)
				w.restart()
				w.pass(time.Second)
				w.point(names...)
				w.pass(time.Minute)
				w.wantValid(names...)
			})
		})
	}
}

// Each view of the control plane differs from the CA's.
func TestWrongViewDoesNotWithholdCertificates(t *testing.T) {
	constant := func(addresses ...string) func(*world) {
		return func(w *world) { w.view = func(bool) []string { return addresses } }
	}
	for name, c := range map[string]struct {
		mislead func(*world)
		within  time.Duration
	}{
		"unknown name":   {constant(), 75 * time.Minute},
		"split horizon":  {constant("10.0.0.1"), 75 * time.Minute},
		"stale":          {constant(oldServer), 75 * time.Minute},
		"always reached": {constant(nodeAddress), 75 * time.Minute},
		"no hairpin": {func(w *world) {
			w.respond = func(address, _ string) (string, bool) { return "", address == oldServer }
		}, time.Minute},
		"node of an older release": {func(w *world) {
			w.respond = func(string, string) (string, bool) { return "the origin's page", true }
		}, time.Minute},
		"old provider rotates addresses": {func(w *world) {
			w.view = func(pointed bool) []string {
				if pointed {
					return []string{nodeAddress}
				}
				return []string{fmt.Sprint("198.51.100.", time.Now().Minute())}
			}
		}, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.do(func() { c.mislead(w) })
				names := w.add(4)
				w.point(names[0])
				w.pass(2 * validation)
				w.wantValid(names[0])
				w.point(names[1])
				w.pass(time.Minute)
				w.wantValid(names[1])

				w.pass(30 * time.Minute)
				w.point(names[2])
				w.renew(names[2])
				w.pass(2 * validation)
				w.wantValid(names[2])

				w.pass(90 * time.Minute)
				w.point(names[3])
				w.pass(c.within)
				w.wantValid(names[3])
			})
		})
	}
}

func TestOrderFollowsTheDelegation(t *testing.T) {
	inWorld(t, func(_ *testing.T, w *world) {
		d := declare("w", "*.example.com")
		d.ZoneName, d.Challenge = zone.MustName("example.com"), zone.ChallengeDNS
		w.do(func() { w.declared = append(w.declared, d) })
		w.pass(30 * time.Minute)
		w.point(d.Name)
		w.pass(time.Minute)
		w.wantValid(d.Name)
	})
}

func TestValidationWaitsForEveryNameServer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		d := declare("w", "*.example.com")
		d.ZoneName, d.Challenge = zone.MustName("example.com"), zone.ChallengeDNS
		w.point(d.Name)
		w.do(func() { w.declared, w.lagging = append(w.declared, d), []string{"ns2.example.net"} })
		w.pass(20 * time.Minute)
		if h := w.host(d.Name); !strings.Contains(h.Retry.Error, "ns2.example.net") || h.Issued.Lifetime() > 0 {
			t.Errorf("while a server lacks the challenge: %+v", h)
		}
		w.do(func() { w.lagging = nil })
		w.pass(5 * time.Minute)
		w.wantValid(d.Name)
		if n := w.placed(); n != 1 {
			t.Errorf("%d orders were placed", n)
		}
	})
}

func TestWaitForASecondaryOutlastsAnAuthorization(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		d := declare("w", "*.example.com")
		d.ZoneName, d.Challenge = zone.MustName("example.com"), zone.ChallengeDNS
		w.point(d.Name)
		w.do(func() {
			w.declared = append(w.declared, d)
			w.lagging = []string{"ns2.example.net"}
			w.pendingFor = time.Hour
		})
		w.pass(130 * time.Minute)
		if h := w.host(d.Name); len(h.Rejections) > 0 || time.Since(h.Order.SharedAt) < 2*time.Hour {
			t.Errorf("got %d failed orders and a wait of %s, want one long wait", len(h.Rejections), time.Since(h.Order.SharedAt))
		}
		w.do(func() { w.lagging = nil })
		w.pass(2 * time.Minute)
		w.wantValid(d.Name)
		if n := w.placed(); n != 3 {
			t.Errorf("%d orders were placed, want one an hour", n)
		}
	})
}

func TestNameKeepsItsBudget(t *testing.T) {
	for name, insist := range map[string]func(w *world, name string, round int){
		"requests": func(w *world, name string, _ int) { w.renew(name) },
		"restarts": func(w *world, name string, _ int) { w.renew(name); w.pass(time.Second); w.restart() },
		"new zone": func(w *world, _ string, round int) { w.do(func() { w.declared[0].Zone = zone.ID(fmt.Sprint(round)) }) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				name := w.add(1)[0]
				for round := range 40 {
					w.pass(time.Duration(1+round*round/4) * time.Second)
					insist(w, name, round)
				}
				if n := w.placed(); n < certstate.MaxRejections+1 || n > 2*certstate.MaxRejections {
					t.Errorf("%d orders in 86 minutes", n)
				}
			})
		})
	}
}

func TestFailingNamesDoNotDelayOthers(t *testing.T) {
	inWorld(t, func(_ *testing.T, w *world) {
		w.add(100)
		for range 3 {
			w.pass(30 * time.Second)
			good := w.add(1)
			w.point(good...)
			w.pass(2 * validation)
			w.wantValid(good...)
		}
	})
}

func TestCheckAvoidsPrivateAddresses(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		i, d := must(New(w.cfg)), declare("w", goodHost)
		nodes := []certstate.Node{{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.53")}}}
		for addresses, want := range map[string]certstate.Verdict{
			"127.0.0.1 10.0.0.1 fd00::1 ::ffff:192.168.0.1": certstate.Unknown,
			"10.0.0.53":                   certstate.Reached,
			"10.0.0.1 " + nodeAddress:     certstate.Reached,
			nodeAddress + " " + oldServer: certstate.Elsewhere,
		} {
			w.do(func() { w.view = func(bool) []string { return strings.Fields(addresses) } })
			if got := i.checkReach(t.Context(), d, nodes); got.Verdict != want || want == certstate.Unknown && strings.ContainsAny(got.Detail, ".:") {
				t.Errorf("%s: got %+v, want %s", addresses, got, want)
			}
		}
		for _, address := range w.fetched {
			if address != nodeAddress+":80" && address != oldServer+":80" {
				t.Errorf("the check connected to %s", address)
			}
		}
	})
}

func TestChecksAreBounded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.do(func() { w.respond = func(string, string) (string, bool) { return "", false } })
		term := newTerm(must(New(w.cfg)), "test", func(error) {})
		defer term.workers.Wait()
		var declared []certstate.Declaration
		for workspace, want := range []int{maxChecks / 2, maxChecks, maxChecks} {
			for i := range maxChecks {
				declared = append(declared, declare(fmt.Sprint(workspace), fmt.Sprint(workspace, "-", i)))
				term.host(&declared[len(declared)-1]).Retry.Rejected = 1
			}
			if err := term.startChecks(t.Context(), declared, time.Now()); err != nil || len(term.checking) != want {
				t.Errorf("%d checks in flight, want %d: %v", len(term.checking), want, err)
			}
		}
	})
}

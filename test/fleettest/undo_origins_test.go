package fleettest_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// A stoppableOrigin serves one cacheable page.
type stoppableOrigin struct {
	address, url string
	stop         func()
}

func (f fleet) stoppableOrigin(page string) stoppableOrigin {
	l, err := f.Local.Listen(":0")
	f.Must(l, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=600")
		_, _ = io.WriteString(w, page)
	})}
	go func() { _ = server.Serve(l) }()
	stop := func() { _ = server.Close() }
	f.t.Cleanup(stop)
	return stoppableOrigin{address: l.Addr().String(), url: "http://" + l.Addr().String(), stop: stop}
}

// silentOrigin is an address of the simulated network without a host, so connections to it hang.
const silentOrigin = "http://127.0.0.99:80"

// force runs commands that save edits, and publishes those without any check.
func (f fleet) force(commands ...string) {
	f.t.Helper()
	for _, command := range commands {
		f.gdn(exitGood, strings.Fields(command)...)
	}
	f.gdn(exitGood, "apply", "--accept-disruption", "--wait")
}

func startShop(t *testing.T, nodes int, options func(fleet) string) fleet {
	f := startFleet(t, nodes)
	f.Edit("db A 192.0.2.7")
	f.force("site add shop.example.com --no-tls " + options(f))
	return f
}

func TestUndoTriesTheOriginsThatItRestores(t *testing.T) {
	const (
		set     = "site set shop.example.com "
		refuses = "refuses connections"
		hangs   = "does not accept connections in time"
	)
	// The site starts on blue, which stops after the change.
	for name, test := range map[string]struct {
		change func(f fleet, blue, green stoppableOrigin)
		want   string // the problem that needs consent, if any
	}{
		"closed port": {want: refuses, change: func(f fleet, _, green stoppableOrigin) {
			f.force(set + "--origin " + green.url)
			f.crowd(5, "GET", "http://shop.example.com/")
		}},
		"silent origin beside a dead node": {want: hangs, change: func(f fleet, _, green stoppableOrigin) {
			f.force(set + "--origin " + silentOrigin)
			f.force(set + "--origin " + green.url)
			f.Disconnect("edge-2")
		}},
		"silent for one node": {want: hangs, change: func(f fleet, _, green stoppableOrigin) {
			host := f.Net.Host("127.0.0.99")
			l, err := host.Listen(":80")
			f.Must(l, err)
			f.force(set + "--origin " + silentOrigin)
			f.force(set + "--origin " + green.url)
			f.Nodes[1].Host.Disconnect(host)
		}},
		"origin of a path": {want: refuses, change: func(f fleet, blue, green stoppableOrigin) {
			f.force(set+"--origin "+green.url, set+"--path /api --origin "+blue.url)
			f.force(set + "--path /api --origin " + green.url)
		}},
		"only a dead origin would remain": {want: refuses, change: func(f fleet, blue, green stoppableOrigin) {
			f.force(set + "--origin " + blue.url + " --origin " + green.url)
		}},
		"a rule has moved the site": {want: refuses, change: func(f fleet, _, green stoppableOrigin) {
			f.putPool(rig.Zone, "green", zone.Pool{Origins: []zone.Origin{{Name: "a", Address: green.address}}})
			rules := []zone.Rule{{Expression: "true", Action: zone.ActionRoute, Parameters: zone.Parameters{Pool: "green"}}}
			_, _, err := f.API.PutRuleset(f.t.Context(), rig.Zone, "origin", client.Ruleset{Rules: rules}, client.WriteOptions{})
			f.Must(nil, err)
			f.force()
		}},
		"a working origin remains too": {change: func(f fleet, blue, green stoppableOrigin) {
			both := set + "--origin " + blue.url + " --origin " + green.url
			f.force(both)
			f.force(both + " --origin " + f.stoppableOrigin("third").url)
		}},
		"the present origin fails too": {change: func(f fleet, _, _ stoppableOrigin) { f.force(set + "--origin " + silentOrigin) }},
		"the origin stays":             {change: func(f fleet, _, _ stoppableOrigin) { f.force(set + "--body-limit 1KiB") }},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				var blue stoppableOrigin
				f := startShop(t, 2, func(f fleet) string {
					blue = f.stoppableOrigin("blue")
					return "--origin " + blue.url
				})
				test.change(f, blue, f.stoppableOrigin("green"))
				blue.stop()
				if test.want == "" {
					f.within(time.Second, "the undo", func() { f.gdn(exitGood, "undo", ownLast, "--wait=false") })
					return
				}
				f.within(time.Second, "the refusal", func() {
					_, err := f.API.Undo(t.Context(), client.UndoRequest{Change: f.ownLastChange()})
					wantCode(t, err, "consent_required")
				})
				f.prints([]string{"undo", "--dry-run"}, test.want)
				_, refusal := f.gdn(exitError, "undo", ownLast, "--wait=false")
				f.visit("http://shop.example.com/", http.StatusOK, f.Nodes[0])
				f.gdn(exitGood, commandIn(t, hintedCommand, refusal)...)
			})
		})
	}
}

func TestUndoSaysIfItsLimitLeavesOriginsUntried(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startShop(t, 1, func(f fleet) string { return "--origin " + f.stoppableOrigin("blue").url })
		f.force("site set shop.example.com --origin " + f.stoppableOrigin("green").url)
		runs := 0
		for out := ""; !strings.Contains(out, "not tried") && runs < 200; runs++ {
			out, _ = f.gdn(exitGood, "undo", "--dry-run")
		}
		if runs <= 120 || runs == 200 {
			t.Fatalf("stopped after %d dry runs, want a warning soon after 120", runs)
		}
		elapse(time.Second)
		f.matches("undo --dry-run", "!not tried")
	})
}

func TestEmergencyRollbackToADeadOriginAsksNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startShop(t, 1, func(fleet) string { return "--origin " + silentOrigin })
		f.force("site set shop.example.com --origin " + f.stoppableOrigin("green").url)
		f.gdn(exitError, "undo", ownLast)
		wantTexts(t, f.atTerminal(exitGood, strings.NewReader(""), "rollback", "--emergency"), "rolled back to v1")
	})
}

func TestEveryWayBackEndsTheMistakesCachedResponses(t *testing.T) {
	for name, back := range map[string]func(fleet){
		"undo":     func(f fleet) { f.gdn(exitGood, "undo", ownLast) },
		"rollback": func(f fleet) { f.gdn(exitGood, "rollback", "--emergency", "--wait") },
		"hold":     fleet.holdAll,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startShop(t, 1, func(f fleet) string { return "--cache --origin " + f.stoppableOrigin("shop").url })
				f.force("site add blog.example.com --no-tls --cache --origin " + f.stoppableOrigin("blog").url)
				want := func(url, page, status string) {
					t.Helper()
					resp, body, err := f.Nodes[0].Request(url)
					f.Must(resp, err)
					wantTexts(t, body+" "+resp.Header.Get("Cache-Status"), page, status)
				}
				want("http://shop.example.com/earlier", "shop", "miss")
				f.force("site set shop.example.com --origin " + f.stoppableOrigin("staging").url)
				want("http://shop.example.com/", "staging", "miss")
				want("http://shop.example.com/", "staging", "hit")
				want("http://blog.example.com/", "blog", "miss")
				back(f)
				want("http://shop.example.com/", "shop", "miss")
				want("http://shop.example.com/", "shop", "hit")
				want("http://shop.example.com/earlier", "shop", "hit")
				want("http://blog.example.com/", "blog", "hit")
			})
		})
	}
}

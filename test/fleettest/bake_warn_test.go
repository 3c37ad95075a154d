package fleettest_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const (
	shopHome  = "http://shop.example.com/"
	shopOrder = "http://shop.example.com/order"
)

// rollsBackOnHarm requests a bake for every safe change.
func (f fleet) rollsBackOnHarm() { f.succeeds("cluster set bake=30m") }

// tills is an origin whose orders can fail, which no node can test beforehand.
type tills struct {
	url    string
	broken atomic.Int32 // the number of clients whose orders fail
	delay  atomic.Int64
}

func (f fleet) tills(name string) *tills {
	o := new(tills)
	o.url = "http://" + f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		<-time.After(time.Duration(o.delay.Load()))
		if r.Method != http.MethodPost {
			fmt.Fprint(w, "Welcome")
			return
		}
		var client int32
		_, _ = fmt.Sscanf(r.Header.Get("X-Forwarded-For"), "127.9.%d.1", &client) // all orders come from a crowd
		if client < o.broken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, name)
	})
	return o
}

// busyShop is a site whose customers keep ordering from the origin blue.
type busyShop struct {
	fleet
	green *tills
}

const customers = 6

func startBusyShop(t *testing.T, options ...rig.Option) busyShop {
	f := startFleet(t, 1, options...)
	f.force("site add shop.example.com --no-tls --origin " + f.tills("blue").url)
	ctx, cancel := context.WithCancel(t.Context())
	var visitors sync.WaitGroup
	for i := range customers {
		visitors.Go(func() {
			for tick := time.Tick(2 * time.Second); ctx.Err() == nil; <-tick {
				f.visitFrom(i, f.Nodes[0], "GET", shopHome)
				f.visitFrom(i, f.Nodes[0], "POST", shopOrder, "Cookie", "session=1")
			}
		})
	}
	s := busyShop{f, f.tills("green")}
	t.Cleanup(visitors.Wait)
	t.Cleanup(cancel)
	elapse(30 * time.Second)
	return s
}

func (s busyShop) wantOrigin(name string) {
	s.t.Helper()
	if got := s.visitFrom(customers, s.Nodes[0], "POST", shopOrder); got != name {
		s.t.Fatalf("got %q, want the origin %s\n%s", got, name, s.succeeds("status"))
	}
}

// moveBadly moves the shop while the orders of two clients fail, which are too few to revert the trial.
// meanwhile runs during the wait for a rollback.
func (s busyShop) moveBadly(exit int, meanwhile func(), flags ...string) string {
	s.t.Helper()
	s.green.broken.Store(2)
	s.succeeds(setShop + "--origin " + s.green.url)
	var other sync.WaitGroup
	defer other.Wait()
	other.Go(func() {
		<-time.After(30 * time.Second)
		meanwhile()
	})
	stdout, stderr := s.gdn(exit, append([]string{"apply", "--safe"}, flags...)...)
	wantText(s.t, stderr, "waiting up to 90 s for a rollback")
	return stdout + stderr
}

func TestLateHarmOnlyWarns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t, rig.WithControl(func(c *controlhost.ControlConfig) {
			c.WebhookURL, c.WebhookSecret = "http://"+webhookAddress, webhookSecret
		}))
		events := receiveEvents(t, s.fleet)
		s.matches(setShop+"--now --origin "+s.green.url, "keep the old origin running .* nodes only warn")
		undo := "undo " + shortid.Of(s.lastChange().ID)
		s.succeeds("record add example.com note TXT a --publish")
		elapse(2 * time.Second)
		s.matches("status", "bake: nodes watch v2 until .*no rollback")

		// No request fails in a slow spell, so only the bake sees it.
		s.green.delay.Store(int64(2 * time.Second))
		elapse(90 * time.Second)
		s.wantOrigin("green")
		s.wantFailure("waited over", "shop.example.com accepted at least", undo)
		s.matches("status", "health: failing")
		<-events // the confirmation
		if e := <-events; e.Type != "change.failing" || !strings.HasSuffix(e.Data.Reason, undo) {
			t.Errorf("the webhook got %+v", e)
		}
		s.RestartControl()
		s.wantFailure(undo)

		s.green.delay.Store(0)
		elapse(time.Minute)
		s.wantNoFailure()
		s.green.delay.Store(int64(2 * time.Second))
		elapse(time.Minute)
		s.wantFailure(undo)
		s.matches(undo, `accepted at least \d+ writes after the move`)
		s.wantOrigin("blue")
		s.wantNoFailure()
	})
}

func TestRequestedBakeRollsBackLateHarm(t *testing.T) {
	for name, c := range map[string]struct{ setting, flag string }{
		"cluster's bake": {setting: "bake=20m"},
		"flag":           {setting: "bake=0", flag: " --bake 20m"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := startBusyShop(t)
				s.succeeds("cluster set " + c.setting)
				s.succeeds("cluster set deadline=4m") // an edit without the setting leaves it alone
				s.succeeds(setShop + "--origin " + s.green.url)
				s.matches("apply --safe"+c.flag, "nodes return to it")
				elapse(2 * time.Minute)
				s.matches("status", "bake: .*harm rolls it back")
				s.green.broken.Store(customers)
				elapse(time.Minute)
				s.wantOrigin("blue")
				s.matches("status", "a bake rolled back version 2", `accepted at least \d+ writes`)
			})
		})
	}
}

func TestHarmDuringTheWaitFailsTheApply(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		out := s.moveBadly(exitReverted, func() {
			s.matches("status", "bake: .*harm rolls it back until .*then only")
			s.RestartControl()
			s.green.broken.Store(customers)
		})
		wantText(t, out, "was undone", "accepted at least")
		s.wantOrigin("blue")
	})
}

func TestNothingExtendsTheWait(t *testing.T) {
	// The trigger lets a rollback be queued, but not committed.
	const blockCommits = `CREATE TRIGGER stall BEFORE INSERT ON activation BEGIN SELECT RAISE(ABORT, 'stalled'); END`
	for name, c := range map[string]struct{ during, after func(busyShop) }{
		"a restart": {
			func(s busyShop) { s.RestartControl() },
			func(s busyShop) { s.RestartControl() },
		},
		"a late report": {
			func(s busyShop) {
				s.Disconnect("edge-1")
				s.green.broken.Store(customers)
				<-time.After(80 * time.Second)
				s.Reconnect("edge-1")
			},
			func(busyShop) {},
		},
		"a stalled queue": {
			func(s busyShop) {
				s.execSQL(blockCommits)
				s.green.broken.Store(customers)
			},
			func(s busyShop) {
				s.execSQL("DROP TRIGGER stall")
				s.matches("rollout status", "the time for a rollback has ended")
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := startBusyShop(t)
				s.moveBadly(exitGood, func() { c.during(s) })
				c.after(s)
				s.green.broken.Store(customers)
				elapse(2 * time.Minute)
				s.wantOrigin("green")
				s.wantFailure("POST /order")
				s.matches("rollout status", "warns: ")
			})
		})
	}
}

func TestShortTimeoutSaysThatARollbackIsPossible(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		out := s.moveBadly(exitGood, func() {}, "--timeout=40s")
		wantText(t, out, "a rollback is still possible")
		s.green.broken.Store(customers)
		s.shell(exitReverted, s.lineAfter(remedy.AwaitOutcome.Run(), out))
	})
}

func TestFleetWithoutACohortIsOnlyWarned(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		s.succeeds("node drain edge-1")
		s.green.broken.Store(customers)
		s.matches(setShop+"--now --origin "+s.green.url, "it had no trial, so nodes watch it and only warn")
		elapse(time.Minute)
		s.wantFailure(uncountedWrites)
		s.wantOrigin("green")
	})
}

func TestFailingProbeWarnsUntilTheRepair(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _, green := startMembersSite(t, "")
		f.succeeds("cluster set bake=0") // nodes then only warn
		f.succeeds(setShop + "--now --origin " + green.url)
		elapse(28 * time.Minute)
		green.status.Store(http.StatusNotFound)
		elapse(20 * time.Minute)
		f.wantFailure("404")
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		f.RestartControl()
		elapse(3 * time.Minute)
		f.wantFailure("404")

		green.status.Store(0)
		elapse(time.Minute)
		f.wantNoFailure()
		f.matches("status", "!bake:")
		f.membersGet("green")
	})
}

func TestUnrepairedBakeEndsAfterADay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		s.succeeds("node drain edge-1") // the start of a direct publication's bake can be edited
		s.succeeds(setShop + "--now --origin " + s.green.url)
		s.green.delay.Store(int64(2 * time.Second))
		elapse(time.Minute)
		s.wantFailure("waited over")
		s.execSQL("UPDATE observation SET created_at = created_at - ?", (24 * time.Hour).Microseconds())
		elapse(time.Minute)
		s.matches("status", "!bake:")
	})
}

func TestRepairByALaterChangeEndsTheWarning(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		s.succeeds(setShop + "--now --origin " + s.green.url)
		s.green.broken.Store(customers)
		elapse(time.Minute)
		s.wantFailure("POST /order")
		s.succeeds(setShop + "--path /order --now --origin " + s.tills("red").url)
		elapse(90 * time.Second)
		s.wantNoFailure()
	})
}

func TestLostAnswersWarn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.Edit("db A 192.0.2.7", "www A 192.0.2.8")
		f.Publish()
		change, err := f.API.ChangeZone(t.Context(), rig.Zone, client.ChangeSet{Operations: []client.Operation{op("delete", "db", "A")}})
		f.Must(change, err)
		for i := range 100 {
			elapse(500 * time.Millisecond)
			resolver := network.NewContext(t.Context(), f.Net.Host(fmt.Sprintf("127.9.%d.1", i%7)))
			f.Must(network.ExchangeDNS(resolver, "tcp", f.Nodes[0].DNSAddr(), new(dns.Msg).SetQuestion("db.example.com.", dns.TypeA)))
		}
		f.wantFailure("queries lost their answer", "gdn undo "+shortid.Of(f.lastChange().ID))
		f.succeeds("undo LAST")
		f.answers("db.example.com", dns.TypeA, "192.0.2.7")
		f.wantNoFailure()
	})
}

func TestNoBakeLiftsABlock(t *testing.T) {
	for _, setting := range []string{"bake=0", "bake=30m"} {
		t.Run(setting, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := startBusyShop(t)
				s.succeeds("cluster set " + setting)
				s.crowd(1, "GET", shopHome+"admin")
				s.block(`http.path.startsWith("/admin") && !cidr("127.9.0.0/24").contains(ip.src)`)
				s.succeeds(setShop + "--origin " + s.green.url)
				s.succeeds("apply --safe")
				for i := range 60 {
					s.visitFrom(100+i, s.Nodes[0], "GET", shopHome+"admin")
					elapse(2 * time.Second)
				}
				s.strangerGets(shopHome+"admin", http.StatusForbidden)
				s.wantOrigin("green") // nor do its refusals take back the rest of the change
				s.wantFailure("custom rule 1", "Intended refusals need no action", "An undo opens")
				s.matches("status", "health: serving", "only if custom rule 1 is a mistake", "!have been failing")
			})
		})
	}
}

func TestRefusalsFailHealthOnlyForVisitors(t *testing.T) {
	for name, c := range map[string]struct {
		path, health string
		firstClient  int
	}{
		"strangers":      {"feed", "serving", 100},
		"known clients":  {"feed", "failing", 0},
		"the front page": {"", "failing", 100},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startOldShop(t, "")
				f.crowd(5, "GET", shopHome+c.path)
				f.block(fmt.Sprintf(`http.path == "/%s"`, c.path))
				f.force()
				for i := range 60 {
					f.visitFrom(c.firstClient+i%5, f.Nodes[0], "GET", shopHome+c.path)
					f.crowd(2, "GET", shopHome+"news")
					elapse(time.Second)
				}
				f.wantFailure("custom rule 1")
				f.matches("status", "health: "+c.health)
			})
		})
	}
}

func TestEarlierProtectionIsNoRiseInFailures(t *testing.T) {
	for name, protect := range map[string]func(busyShop){
		"password": func(s busyShop) { s.succeeds(setShop + "--path /admin" + passwordFlag(s.t)) },
		"block":    func(s busyShop) { s.block(`http.path == "/admin"`) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := startBusyShop(t)
				defer s.keepVisiting(shopHome + "admin")()
				elapse(time.Minute)
				protect(s)
				s.acceptAll()
				elapse(10 * time.Second)
				for range 3 { // the refused clients try harder
					defer s.keepVisiting(shopHome + "admin")()
				}
				s.matches(setShop+"--now --origin "+s.green.url, "✓", "!waiting", "!failures rose")
			})
		})
	}
}

func TestHostAndKindShareTheirControlRequests(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var repeats atomic.Int32
		f := startShop(t, 1, func(f fleet) string {
			return "--origin http://" + f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/ring" {
					repeats.Add(1)
				}
				fmt.Fprint(w, "page")
			})
		})
		defer f.keepVisiting(shopHome + "ring")()
		elapse(20 * time.Second)
		green, failing := f.flakyOrigin()
		f.succeeds(setShop + "--now --origin http://" + green)
		repeats.Store(0)
		failing.Store(true)
		elapse(20 * time.Second)
		if n := repeats.Load(); n < 48 || n > 48+4*6 {
			t.Errorf("the old origin got %d requests, want one set of 48 and its refreshes", n)
		}
		elapse(20 * time.Second)
		repeats.Store(0)
		elapse(time.Minute)
		if n := repeats.Load(); n > 12 {
			t.Errorf("the old origin got %d requests in a minute of the warning", n)
		}
	})
}

// This follows "Move an application with its data" in docs/guide/migrating.md.
func TestMoveWithData(t *testing.T) {
	pause := func(t *testing.T) (s busyShop, move string) {
		s = startBusyShop(t)
		s.rollsBackOnHarm()
		s.succeeds("cluster set bake=0")
		s.succeeds(setShop + "--maintenance --now")
		elapse(2 * time.Minute)
		return s, setShop + "--maintenance=false --now --origin " + s.green.url
	}
	for name, delay := range map[string]time.Duration{"good": 0, "briefly slow": 2 * time.Second} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s, move := pause(t)
				s.matches(move, "✓")
				s.green.delay.Store(int64(delay))
				elapse(40 * time.Second)
				s.green.delay.Store(0)
				elapse(2 * time.Minute)
				s.wantOrigin("green")
				s.wantNoFailure()
			})
		})
	}
	t.Run("broken", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			s, move := pause(t)
			s.green.broken.Store(customers)
			_, stderr := s.gdn(exitReverted, strings.Fields(move)...)
			wantText(t, stderr, "nodes counted no write")
			elapse(5 * time.Second)
			s.strangerGets(shopHome, http.StatusServiceUnavailable)
		})
	})
}

func TestUndoOfAFallbackSendsNoPHPSource(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, dir := startWithFiles(t)
		f.force("site add shop.example.com --no-tls --files " + dir)
		f.force(setShop + "--fallback origin --origin http://" + f.Origin("application"))
		f.Must(nil, os.WriteFile(filepath.Join(dir, "config.php"), []byte("<?php"), 0o600))
		f.succeeds("undo LAST")
		f.strangerGets(shopHome+"config.php", http.StatusNotFound)
		elapse(time.Minute)
		f.matches("events example.com", "neither run nor send PHP files")
	})
}

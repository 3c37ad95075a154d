package fleettest_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// membersOrigin serves signed-in clients, and sends strangers to its sign-in page.
type membersOrigin struct {
	url string
	// These replace the response to everyone, or to members, unless they are 0.
	status, membersStatus atomic.Int32
	delay                 atomic.Int64
	repeated              atomic.Int64 // the node's own requests
}

func (f fleet) membersOrigin(name string) *membersOrigin {
	o := new(membersOrigin)
	o.url = "http://" + f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		o.repeated.Add(int64(len(r.Header["X-Guardyn-Repeat"])))
		<-time.After(time.Duration(o.delay.Load()))
		isMember := r.Header.Get("Cookie") != ""
		switch {
		case o.status.Load() != 0:
			w.WriteHeader(int(o.status.Load()))
		case isMember && o.membersStatus.Load() != 0:
			w.WriteHeader(int(o.membersStatus.Load()))
		case isMember:
			fmt.Fprint(w, name)
		default:
			fmt.Fprint(w, "Please sign in")
		}
	})
	return o
}

var memberHeaders = []string{"Cookie", "session=1", "Authorization", "Basic c3RhZmY6cGFzc3dvcmQ="}

// membersVisit sends five requests a second.
func (f fleet) membersVisit(period time.Duration) {
	for end := time.Now().Add(period); time.Now().Before(end); elapse(time.Second) {
		f.crowd(5, "GET", "http://shop.example.com/", memberHeaders...)
	}
}

func (f fleet) membersGet(want string) {
	f.t.Helper()
	wantText(f.t, f.visitFrom(0, f.Nodes[0], "GET", "http://shop.example.com/", memberHeaders...), want)
}

// startMembersSite returns a site with some history, its origin, and another one.
func startMembersSite(t *testing.T, options string) (f fleet, blue, green *membersOrigin) {
	f = startShop(t, 1, func(f fleet) string {
		blue, green = f.membersOrigin("blue"), f.membersOrigin("green")
		return "--origin " + blue.url + options
	})
	f.rollsBackOnHarm()
	f.membersVisit(20 * time.Second)
	return f, blue, green
}

func TestBakeReturnsOnlyToAnUnchangedOrigin(t *testing.T) {
	for name, c := range map[string]struct {
		status            int32
		password, restart bool
		says              string
	}{
		"database stopped":  {status: 500, says: "returns 500 instead of 200"},
		"default page":      {status: 200, says: "returns 0 bytes instead of 14"},
		"behind a password": {status: 404, password: true, says: "returns 404 instead of 200"},
		"after a restart":   {status: 403, restart: true, says: "returns 403 instead of 200"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				options := ""
				if c.password {
					options = passwordFlag(t)
				}
				f, blue, green := startMembersSite(t, options)
				wantText(t, f.succeeds(setShop+"--now --origin "+green.url), "keep the old origin running for 30 minutes")
				f.membersVisit(10 * time.Second)
				blue.status.Store(c.status)
				if c.restart {
					f.Nodes[0].Stop()
					f.Nodes[0].Start()
				}
				f.succeeds("record add example.com note TXT a --publish")
				green.delay.Store(int64(450 * time.Millisecond))
				f.membersVisit(time.Minute)
				f.membersGet("green")
				wantText(t, f.succeeds("status example.com"), "but did not roll back, because the old origin", c.says)

				blue.status.Store(0)
				f.membersVisit(90 * time.Second)
				f.membersGet("blue")
			})
		})
	}
}

func TestHarmToOneSiteReturnsNoOtherToARetiredOrigin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _, green := startMembersSite(t, "")
		oldWiki := f.membersOrigin("old wiki")
		f.succeeds("site add wiki.example.com --no-tls --now --origin " + oldWiki.url)
		f.membersVisit(20 * time.Second)
		f.succeeds("site set wiki.example.com --origin " + f.membersOrigin("new wiki").url)
		f.succeeds(setShop + "--origin " + green.url)
		f.succeeds("apply --safe")
		oldWiki.status.Store(http.StatusNotFound)
		green.status.Store(http.StatusInternalServerError)
		f.membersVisit(time.Minute)
		f.strangerGets("http://wiki.example.com/", http.StatusOK)
		wantText(t, f.succeeds("status example.com"), "returns 404 instead of 200 for wiki.example.com/")
	})
}

func TestInferredRollbackOffersAPlainRetry(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _, green := startMembersSite(t, "")
		f.succeeds(setShop + "--now --origin " + green.url)
		for range 2 { // the retry accepts no harm, so the same failures undo it again
			green.membersStatus.Store(http.StatusInternalServerError)
			f.membersVisit(time.Minute)
			f.membersGet("blue")
			status := f.succeeds("status example.com")
			wantText(t, status, "the cause is inferred", "\n  "+string(remedy.TryAgain))
			green.membersStatus.Store(0)
			f.takes(remedy.TryAgain, status)
			f.membersGet("green")
		}
	})
}

func TestRollbackOffersToAcceptItsHarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _, green := startMembersSite(t, "")
		f.succeeds(setShop + "--now --origin " + green.url)
		green.membersStatus.Store(http.StatusInternalServerError)
		f.membersVisit(time.Minute)
		f.membersGet("blue")
		status := f.succeeds("status example.com")
		wantText(t, f.lineAfter(remedy.AcceptHarm.Run(), status), "--expect=")
		f.colleague("vic", "viewer").matches("status example.com", "a bake rolled back", "!--accept")

		f.takes(remedy.AcceptHarm, status)
		f.membersVisit(time.Minute)
		green.membersStatus.Store(0)
		f.membersGet("green")
	})
}

func TestSharedOutageBlamesNoChange(t *testing.T) {
	for name, change := range map[string]func(fleet, *membersOrigin){
		"move":           func(f fleet, green *membersOrigin) { f.succeeds(setShop + "--now --origin " + green.url) },
		"longer timeout": func(f fleet, _ *membersOrigin) { f.force(setShop + "--origin-timeout 2m") },
		"undone block": func(f fleet, _ *membersOrigin) {
			f.block(`http.path == "/feed"`)
			f.force()
			f.succeeds("undo LAST")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f, blue, green := startMembersSite(t, passwordFlag(t))
				change(f, green)
				blue.repeated.Store(0)
				blue.status.Store(http.StatusInternalServerError)
				green.status.Store(http.StatusInternalServerError)
				f.membersVisit(2 * time.Minute)
				f.matches("status example.com", "health: failing", "!gdn undo", "!roll(ed)? back")
				if n := blue.repeated.Load(); n > 2*120 {
					t.Errorf("the failing origin got %d control requests in 120 s", n)
				}
			})
		})
	}
}

func TestRepairEndsTheRefusalOfAMembersSite(t *testing.T) {
	for name, damage := range map[string]func(*membersOrigin){
		"500":  func(o *membersOrigin) { o.status.Store(http.StatusInternalServerError) },
		"cold": func(o *membersOrigin) { o.delay.Store(int64(400 * time.Millisecond)) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f, _, green := startMembersSite(t, "")
				damage(green)
				f.succeeds(setShop + "--origin " + green.url)
				for range 2 {
					f.isRefused("apply --safe", "nothing was published")
					f.membersVisit(5 * time.Second)
				}
				green.status.Store(0)
				green.delay.Store(0)
				f.succeeds("apply --safe")
				f.membersGet("green")
			})
		})
	}
}

func TestCreationOfASiteIsNoSuspect(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _, wiki := startMembersSite(t, "")
		f.succeeds("site add wiki.example.com --no-tls --now --origin " + wiki.url)
		for _, status := range []int32{0, http.StatusInternalServerError} {
			wiki.status.Store(status)
			for range 60 {
				f.crowd(5, "GET", "http://wiki.example.com/")
				elapse(time.Second)
			}
		}
		f.matches("status example.com", "health: failing", "!gdn undo")
	})
}

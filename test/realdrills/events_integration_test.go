//go:build integration && realdrills

package realdrills

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/support/testport"
)

// These drills watch a good change for its whole bake, while unrelated events follow each other. A
// relay before each origin causes the events, and serves the streams that the applications lack.

var withEvents = flag.Bool("drills.events", false, "watch good changes for a whole bake of unrelated events, instead of the other drills")

const (
	wholeBake   = 30 * time.Minute
	eventLength = 40 * time.Second
	// calmTime follows each event, so that its result is known before the next begins.
	calmTime = 100 * time.Second
	pollTime = 25 * time.Second
)

// A fault delays a request, or returns the status that replaces its response. 0 keeps the response.
type fault func(r *http.Request, atOldOrigin bool) (status int)

type eventDrill struct {
	*drill
	fault     atomic.Pointer[fault]
	closeTabs []context.CancelFunc
	moves     bool
}

type unrelatedEvent struct {
	name string
	run  func(*eventDrill)
	// inferred means that the front page stays healthy, so that a signed-in site loses its change.
	inferred bool
}

var unrelatedEvents = []unrelatedEvent{
	{name: "pause in the trial", run: func(*eventDrill) {}},
	{name: "tabs close", run: (*eventDrill).closeAllTabs},
	{name: "quiet event streams", run: func(d *eventDrill) { d.pause(time.Until(d.changed.Add(6 * time.Minute))) }},
	{name: "slow spell", run: during(eventLength, slowly)},
	{name: "database down", run: during(eventLength, failing(500, "/", 1))},
	{name: "a quarter fail", run: during(eventLength, failing(502, "/", 0.25))},
	{name: "crawler", run: (*eventDrill).crawlDeadLinks},
	{name: "restart", run: during(8*time.Second, failing(503, "/", 1))},
	{name: "5% of errors", run: during(2*eventLength, failing(500, "/", 0.05))},
	{name: "old origin is retired", run: (*eventDrill).retireOldOrigin},
	{name: "the rest of the bake", run: func(d *eventDrill) { d.pause(time.Until(d.changed.Add(wholeBake - 2*calmTime - eventLength))) }},
	{name: "release breaks the stories", run: during(eventLength, failing(500, "/story", 1)), inferred: true},
}

func slowly(r *http.Request, _ bool) int {
	wait.Sleep(r.Context(), 400*time.Millisecond)
	return 0
}

func failing(status int, prefix string, share float64) fault {
	return func(r *http.Request, _ bool) int {
		if strings.HasPrefix(r.URL.Path, prefix) && rand.Float64() < share {
			return status
		}
		return 0
	}
}

func during(length time.Duration, f fault) func(*eventDrill) {
	return func(d *eventDrill) {
		d.fault.Store(&f)
		wait.Sleep(d.ctx, length)
		d.fault.Store(nil)
	}
}

func (d *eventDrill) retireOldOrigin() {
	during(eventLength, func(r *http.Request, atOldOrigin bool) int {
		if atOldOrigin && d.moves {
			return http.StatusNotFound
		}
		return slowly(r, atOldOrigin)
	})(d)
}

// relay returns the URL of a new origin for the drill's application.
func (d *eventDrill) relay(isOld bool) string {
	upstream := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: d.origins.addresses[d.origin]})
	upstream.ErrorLog = log.New(io.Discard, "", 0)
	return testport.NewServer(d.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := 0
		if f := d.fault.Load(); f != nil {
			status = (*f)(r, isOld)
		}
		switch {
		case status != 0:
			http.Error(w, http.StatusText(status), status)
		case r.URL.Path == "/bus":
			wait.Sleep(r.Context(), pollTime)
		case r.URL.Path == "/stream":
			w.Header().Set("Content-Type", "text/event-stream")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		default:
			upstream.ServeHTTP(w, r)
		}
	})).URL
}

// get sends a request whose outcome does not matter.
func (d *eventDrill) get(ctx context.Context, address, path string, signedIn bool) {
	client, header := d.newClient(address), http.Header{}
	defer client.CloseIdleConnections()
	client.Timeout = 0
	if signedIn {
		header.Set("Authorization", editorCredentials)
	}
	_, _ = send(ctx, client, http.MethodGet, siteURL+path, header, nil)
}

// openTabs starts clients that request a path again and again, and returns what stops each.
func (d *eventDrill) openTabs(n int, path string) (stops []context.CancelFunc) {
	for i := range n {
		ctx, stop := context.WithCancel(d.t.Context())
		stops = append(stops, stop)
		d.traffic.running.Go(func() {
			for pause := time.Duration(i) * 3 * time.Second; wait.Sleep(ctx, pause); pause = time.Second {
				d.get(ctx, fmt.Sprintf("127.6.%d.1", i), fmt.Sprint(path, "?tab=", i), d.access != public)
			}
		})
	}
	return stops
}

func (d *eventDrill) closeAllTabs() {
	for _, stop := range d.closeTabs {
		stop()
		d.pause(5 * time.Second)
	}
}

func (d *eventDrill) crawlDeadLinks() {
	for n := range int(eventLength.Seconds()) {
		d.get(d.ctx, fmt.Sprintf("127.7.%d.1", n%8), fmt.Sprintf(d.origin.App.story, 100+n), false)
		d.pause(time.Second)
	}
}

// runEventDrills publishes three changes to a public wiki, and to a site behind a password.
func runEventDrills(ctx context.Context, t *testing.T, binary string) {
	origins := startOrigins(t, []*application{dokuWiki, django})
	changes := map[string]edit{
		"move":           nil,
		"request header": rule("transform_request", "true", "set_header", "name: X-Tier, value: edge"),
		"longer timeout": siteOptions("--origin-timeout", "2m"),
	}
	for _, site := range []drillCase{{origin: wiki}, {origin: admin, access: prepared}} {
		for name, change := range changes {
			t.Run(site.origin.App.name+": "+name, func(t *testing.T) {
				t.Parallel()
				d := &eventDrill{drill: &drill{ctx: ctx, server: startServer(t, binary, origins), result: &result{drillCase: site}}}
				d.change, d.moves = change, change == nil
				d.publishGoodChange()
				d.watchEvents()
			})
		}
	}
}

func (d *eventDrill) publishGoodChange() {
	d.before = siteOptions("--origin", d.relay(true))
	if d.access != public {
		d.before = inOrder(d.before, requirePassword("editor", password))
	}
	if d.moves {
		d.change = siteOptions("--origin", d.relay(false))
	}
	d.publishSite()
	d.closeTabs = d.openTabs(10, "/bus")
	d.pause(2 * time.Minute)
	d.saveChange()
	time.AfterFunc(5*time.Second, func() {
		end := time.Now().Add(2 * time.Second)
		during(time.Until(end), func(r *http.Request, _ bool) int {
			wait.Sleep(r.Context(), time.Until(end))
			return 0
		})(d)
	})
	d.gdn("apply", "--safe")
	d.openTabs(14, "/stream")
}

func (d *eventDrill) watchEvents() {
	status := func() *client.ConfigStatus { return decode[client.ConfigStatus](d.t, d.gdn("status", "--json")) }
	published := status().Live.Version
	for _, e := range unrelatedEvents {
		e.run(d)
		warning := zoneWarning(status(), "failing_after_change")
		d.pause(calmTime)
		switch live := status().Live; {
		case live.Version != published:
			fmt.Printf("%s: %s: undone: %s\n", d.t.Name(), e.name, live.Message)
			if !e.inferred || d.access == public {
				d.t.Errorf("%s has undone the change", e.name)
			}
			return
		case warning != "":
			fmt.Printf("%s: %s: blamed: %s\n", d.t.Name(), e.name, warning)
		default:
			fmt.Printf("%s: %s: left alone\n", d.t.Name(), e.name)
		}
	}
}

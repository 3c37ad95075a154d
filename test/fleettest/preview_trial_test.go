package fleettest_test

import (
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// jsonOrigin returns the URL of an origin that has one JSON document at every path.
func (f fleet) jsonOrigin(document string) string {
	return "http://" + f.Serve(":0", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, document)
	})
}

func TestTrialDoesNotStopAColleaguesEdit(t *testing.T) {
	const itemsURL = "http://shop.example.com/api/items"
	trials := map[string]func(f fleet, blue *membersOrigin) (flags string){
		"new JSON key": func(f fleet, _ *membersOrigin) string {
			f.force(setShop + "--origin " + f.jsonOrigin(`{"items":[1]}`))
			return "--origin " + f.jsonOrigin(`{"items":[1],"next":2}`)
		},
		"repair": func(f fleet, blue *membersOrigin) string {
			blue.status.Store(http.StatusInternalServerError)
			return "--origin " + f.Origin("repaired")
		},
		"password": func(f fleet, _ *membersOrigin) string {
			f.crowd(5, "GET", itemsURL)
			flags := passwordFlag(f.t) + " --origin " + f.Origin("Please sign in")
			return flags + f.isRefused(setShop+"--now "+flags, "--accept=")
		},
	}
	for name, prepare := range trials {
		t.Run(name, func(t *testing.T) {
			withSharedWiki(t, func(w sharedWiki) {
				blue := w.membersOrigin("blue")
				w.force("site add shop.example.com --no-tls --origin "+blue.url, "site add blog.example.com --no-tls --origin "+w.Origin("blog"))
				flags := prepare(w.fleet, blue)
				defer w.keepVisiting(itemsURL, wikiURL)()
				elapse(5 * time.Second)
				w.succeeds("record add example.com draft TXT saved")
				w.succeeds("cluster set rollout=coordinated confirm_window=2m soak=30s")
				trial := w.ann.enqueue(setShop + flags)
				w.awaitTrialOn(w.Nodes[0])
				elapse(2 * time.Second)

				w.matches("plan --impact", "no effect found")
				queued := []string{
					w.bob.enqueue(setWiki + "--origin " + w.Origin("wiki")),
					w.bob.enqueue("record add example.com note TXT added"),
					w.bob.enqueue("site set blog.example.com --maintenance"),
				}
				broken := w.stoppableOrigin("wiki")
				broken.stop()
				refusal := w.refusal(setWiki + "--now --origin " + broken.url)
				if !strings.Contains(refusal, "wiki.example.com") || strings.Contains(refusal, "shop.example.com") {
					w.t.Errorf("the move to a stopped origin was not refused for its own harm alone:\n%s", refusal)
				}
				if c, err := w.API.Change(w.t.Context(), trial); err != nil || c.State != client.ChangeOnTrial {
					w.t.Fatalf("the trial has ended too early: %+v, %v", c, err)
				}
				for _, id := range append(queued, trial) {
					w.succeeds("change wait " + id)
				}
			})
		})
	}
}

func TestUndoIsNotBlamedForEndingAPasswordsTrial(t *testing.T) {
	// A late node replays the password's second attempt while it still serves the first, and finds no harm.
	for name, lag := range map[string]time.Duration{"prompt node": 0, "late node": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			withSharedWiki(t, func(w sharedWiki) {
				var isLate atomic.Bool
				w.behindProxy(func(*http.Request) {}, func(r *http.Request) {
					isOfReplay := strings.HasPrefix(r.URL.Path, nodeproto.PreviewsPath) || strings.HasPrefix(r.URL.Path, nodeproto.EvidencePath)
					if isLate.Load() && !isOfReplay {
						wait.Sleep(r.Context(), lag)
					}
				})
				w.crowd(5, "GET", wikiURL)
				w.bob.succeeds("record add example.com note TXT mistake --now")
				mistake := w.lastChange().ID
				w.succeeds("cluster set rollout=coordinated confirm_window=2m soak=30s")
				defer w.keepVisiting(wikiURL)()
				protect := setWiki + passwordFlag(w.t)
				trial := w.ann.enqueue(protect + w.ann.isRefused(protect+" --now", "--accept="))
				w.awaitTrialOn(w.Nodes[0])
				elapse(2 * time.Second)
				isLate.Store(true)
				w.bob.succeeds("undo " + mistake)
				isLate.Store(false)
				w.succeeds("change wait " + trial)
				w.strangerGets(wikiURL, http.StatusUnauthorized)
			})
		})
	}
}

// beforePreviews restarts the first node behind a proxy, which calls hook before it relays the request
// for a preview.
func (f fleet) beforePreviews(hook func()) {
	beforeRequest := func(r *http.Request) {
		if strings.HasPrefix(r.URL.Path, nodeproto.PreviewsPath+"/") {
			hook()
		}
	}
	f.behindProxy(beforeRequest, func(*http.Request) {})
}

// behindProxy restarts the first node behind a proxy, which calls a hook before it relays each message.
func (f fleet) behindProxy(beforeRequest, beforeResponse func(*http.Request)) {
	target, err := url.Parse(f.URL)
	f.Must(target, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{DialContext: f.Nodes[0].Host.DialContext, DisableKeepAlives: true}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy.ModifyResponse = func(resp *http.Response) error {
		beforeResponse(resp.Request)
		return nil
	}
	address := f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		beforeRequest(r)
		proxy.ServeHTTP(w, r)
	})
	f.Nodes[0].Reconfigure(func(c *edgehost.EdgeConfig) { c.APIURL = "http://" + address })
	elapse(5 * time.Second)
}

func TestDryRunIsNotBlamedForAVersionThatOvertakesIt(t *testing.T) {
	commands := map[string]func(mistake string) string{
		"undo": func(mistake string) string { return "undo " + mistake },
		"edit": func(string) string { return "record add example.com other TXT 1 --now" },
		"plan": func(string) string { return "plan --impact" },
	}
	for name, command := range commands {
		t.Run(name, func(t *testing.T) {
			withSharedWiki(t, func(w sharedWiki) {
				var holdsNext atomic.Bool
				held, released := make(chan struct{}), make(chan struct{})
				w.beforePreviews(func() {
					if holdsNext.CompareAndSwap(true, false) {
						close(held)
						<-released
					}
				})
				w.succeeds("record add example.com note TXT mistake --now")
				mistake := w.lastChange().ID
				w.succeeds("record add example.com draft TXT saved")
				add := "site add new.example.com --no-tls --now --origin " + w.Origin("new")
				holdsNext.Store(true)
				var colleague sync.WaitGroup
				defer colleague.Wait()
				colleague.Go(func() {
					defer close(released)
					<-held
					if exit, output := w.ann.attempt(w.t.Context(), add, nil); exit != exitGood {
						w.t.Errorf("the colleague's site was not published:\n%s", output)
					}
					w.crowd(5, "GET", "http://new.example.com/")
					wait.Sleep(w.t.Context(), 50*time.Millisecond)
				})
				w.matches(command(mistake), "!no site at this host")
				w.matches("plan --impact", "!no site at this host") // it must not have been remembered either
				w.strangerGets("http://new.example.com/", http.StatusOK)
			})
		})
	}
}

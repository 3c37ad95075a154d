package fleettest_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const secretHook = "/hook/0198c5a0-7c1e-4b6f-9d3a-5e2f8a41c7b9"

// actionSite is a site whose URLs have side effects. Its origins count the requests for each URL.
type actionSite struct {
	fleet
	clients int         // so far
	broken  atomic.Bool // the new origin returns 404 for every action

	mu sync.Mutex
	// surplus holds the requests that origins got, less those that visitors sent.
	surplus map[string]int
}

func (s *actionSite) count(target string, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.surplus[target] += n
}

func (s *actionSite) origin(isNew bool) string {
	return s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		s.count(r.RequestURI, 1)
		switch path := r.URL.Path; {
		case path == "/":
			w.Header().Set("Cache-Control", "no-store")
		case path == "/pricing":
		case path == "/to-hook":
			http.Redirect(w, r, secretHook, http.StatusFound)
		case path == "/to-gate":
			http.Redirect(w, r, "/gate/open", http.StatusFound)
		case path == "/admin":
			w.Header().Set("Cache-Control", "no-store")
			if r.Header["Cookie"] == nil {
				w.WriteHeader(http.StatusForbidden)
			}
		case isNew && s.broken.Load():
			w.WriteHeader(http.StatusNotFound)
		case path == "/gate/open":
			w.Header().Set("Cache-Control", "private, no-store")
		}
		fmt.Fprint(w, "the page of ", r.URL.Path)
	})
}

// browse has six new clients use every URL of the site.
func (s *actionSite) browse() {
	for range 6 {
		client := s.clients
		s.clients++
		get := func(target string, headers ...string) {
			s.count(target, -1)
			s.visitFrom(client, s.Nodes[0], "GET", "http://www.example.com"+target, headers...)
		}
		for _, target := range []string{
			"/", "/pricing", "/admin", secretHook, "/gate/open", "/gate/open?side=left", "/unsubscribe?token=abc123",
			"/orders/7/delete?sig=abcdef", "/s/Xk3fPq9LmZt7aBc", "/unsubscribe/ann@example.com",
			fmt.Sprintf("/confirm/%040x", client), fmt.Sprint("/set?level=", client), fmt.Sprint("/invite/guest", client/2),
		} {
			get(target)
		}
		get("/admin", "Cookie", "session=1")
		for from, to := range map[string]string{"/to-hook": secretHook, "/to-gate": "/gate/open"} {
			s.count(to, -1)
			get(from)
		}
	}
}

// diagnose runs gdn doctor on the simulated network, and returns its output.
func (s *actionSite) diagnose() string {
	var out strings.Builder
	cli.Run(network.NewContext(s.t.Context(), s.Local), []string{"doctor", "www.example.com", "--json", "--resolver", s.Nodes[0].DNSAddr()}, cli.Env{
		Stdout: &out, Stderr: &out, Transport: s.HTTP.Transport, Environ: []string{"GUARDYN_API_URL=" + s.URL, "GUARDYN_TOKEN=" + s.Token},
	})
	return out.String()
}

// wantRepeated checks that the origins got exactly these URLs from others than visitors.
func (s *actionSite) wantRepeated(by string, targets ...string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, target := range targets {
		if s.surplus[target] <= 0 {
			s.t.Errorf("%s did not request %s", by, target)
		}
		delete(s.surplus, target)
	}
	for target, n := range s.surplus {
		if n != 0 {
			s.t.Errorf("%s requested %s %d times", by, target, n)
		}
	}
	clear(s.surplus)
}

func TestActionsOfVisitorsAreNeverRepeated(t *testing.T) {
	compared := []string{"/", "/pricing", "/admin", "/to-hook", "/to-gate"}
	for name, run := range map[string]func(*actionSite){
		"commands": func(s *actionSite) {
			for range 2 {
				s.prints([]string{"check", "list", rig.Zone}, "/gate/open", "its last client got 200")
				s.wantRepeated("gdn check list", "/")
				wantText(s.t, s.diagnose(), "on the zone's list")
				s.wantRepeated("gdn doctor", "/")
				s.gdn(exitGood, "plan", "--impact")
				s.wantRepeated("gdn plan --impact", compared...)
				s.restartNodes()
			}
		},
		"trial": func(s *actionSite) {
			s.broken.Store(true)
			var visitors sync.WaitGroup
			visitors.Go(func() {
				for range 10 {
					wait.Sleep(s.t.Context(), time.Second)
					s.browse()
				}
			})
			s.gdn(exitReverted, applySafely...)
			visitors.Wait()
			s.wantRepeated("the trial", compared...)
		},
		"bake": func(s *actionSite) {
			s.rollsBackOnHarm()
			s.gdn(exitGood, applySafely...)
			move := s.lastChange().ID
			s.broken.Store(true)
			for range 8 {
				s.browse()
				elapse(4 * time.Second)
			}
			change, err := s.API.Change(s.t.Context(), move)
			s.Must(change, err)
			if !change.Undone {
				s.t.Error("the change was not rolled back")
			}
			s.wantRepeated("the bake", compared...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := &actionSite{fleet: startFleet(t, 1), surplus: map[string]int{}}
				s.edit("1", s.origin(false))
				s.Publish()
				for range 3 {
					s.browse()
					elapse(10 * time.Second)
				}
				s.edit("2", s.origin(true))
				run(s)
				s.Nodes[0].Stop()
				files := stored(t, s.Nodes[0])
				for _, private := range []string{secretHook, "Xk3fPq9L", "ann@", "/confirm/0", "/invite/guest"} {
					if strings.Contains(files, private) {
						t.Errorf("the state directory contains %s", private)
					}
				}
			})
		})
	}
}

func TestPersonalLinksOfAnOlderNodeLeaveTheDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		z, err := f.API.Zone(t.Context(), rig.Zone)
		f.Must(z, err)
		f.Nodes[0].Stop()
		var old []byte
		for path, clients := range map[string]int{"/s/Xk3fPq9LmZt7aBc": 2, "/unsubscribe/ann@example.com": 3, "/pricing": 3} {
			old = fmt.Appendf(old, `{"zone":%q,"name":"www.example.com","method":"GET","path":%q,"status":200,"clients":%d,"seen":%q}`+"\n",
				z.ID, path, clients, time.Now().Format(time.RFC3339))
		}
		f.Must(nil, os.WriteFile(filepath.Join(f.Nodes[0].StateDir(), "learned-checks.jsonl"), old, 0o600))
		f.Nodes[0].Start()
		elapse(6 * time.Second)
		if files := stored(t, f.Nodes[0]); strings.Contains(files, "Xk3f") || strings.Contains(files, "ann@") {
			t.Error("the state directory still has a personal link")
		}
		f.prints([]string{"check", "list", rig.Zone}, "/s/*", "/unsubscribe/*", "/pricing")
	})
}

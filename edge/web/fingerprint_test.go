package web

import (
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/zone"
)

// startSampledNode returns a node, and a function that returns the fingerprints of a path.
func startSampledNode(t *testing.T, h http.HandlerFunc) (*memoryNode, func(path string) []traffic.Response) {
	recorder := traffic.NewRecorder(time.Now)
	n := startMemoryNode(t, 1024, func(c *Config) { c.Traffic, c.Cache = recorder, cache.New(1<<20) })
	n.serveOrigin(nil, h)
	view := n.publish(site(memoryOrigin, rule(zone.PhaseTransformResponse, "true", zone.ActionRemoveHeader, zone.Parameters{Name: "Content-Type"})))
	return n, func(path string) (all []traffic.Response) {
		synctest.Wait()
		samples, _ := recorder.Samples(view.Host("www.example.com"))
		for _, s := range samples {
			if s.Request().Path == path {
				all = append(all, s.Response())
			}
		}
		return all
	}
}

func TestFingerprintsShowWhatTheBackendSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, sampled := startSampledNode(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.Header().Set("Cache-Control", "max-age=60")
			w.Header().Set("Etag", `"1"`)
			switch {
			case r.URL.Path == "/login":
				w.Header().Set("Set-Cookie", "session=secret")
			case r.Header["If-None-Match"] != nil:
				w.WriteHeader(http.StatusNotModified)
				return
			}
			io.WriteString(w, r.URL.Path)
		})
		n.get("/pages")
		n.get("/pages")
		time.Sleep(2 * time.Minute)
		n.get("/pages")
		n.get("/login")
		pages, login := sampled("/pages"), sampled("/login")[0]
		if len(pages) != 3 {
			t.Fatalf("got %+v, want a miss, a hit and a revalidation", pages)
		}
		for _, r := range pages {
			if r.Status != 200 || r.Size != 6 || r.Hash == 0 || r.Hash != pages[0].Hash || r.Header.Get("Content-Type") != "text/html" {
				t.Errorf("got %+v, want the page of %+v", r, pages[0])
			}
		}
		if cookie := login.Header["Set-Cookie"]; len(cookie) != 1 || cookie[0] != "" || login.Hash == pages[0].Hash {
			t.Errorf("got %+v, want another body and a cookie without its value", login)
		}
	})
}

func TestOpenRequestsAreSampled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		n, sampled := startSampledNode(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/socket":
				echoUpgrade(w, r)
				return
			case "/stream":
				io.WriteString(w, "event")
				w.(http.Flusher).Flush()
			}
			<-release
		})
		socket := n.openTunnel(101)
		n.send("GET /poll HTTP/1.1\r\nHost: www.example.com\r\n\r\n")
		n.send("GET /stream HTTP/1.1\r\nHost: www.example.com\r\n\r\n")
		time.Sleep(3 * time.Second)
		io.WriteString(socket, "ping")
		time.Sleep(2 * time.Second)
		check := func(state string) {
			for path, want := range map[string][2]time.Duration{"/socket": {0, 3}, "/poll": {5, 0}, "/stream": {0, 5}} {
				if got := sampled(path); len(got) != 1 || got[0].Wait != want[0]*time.Second || got[0].Idle != want[1]*time.Second {
					t.Errorf("%s, %s: got %+v, want a wait of %d s and an idle time of %d s", path, state, got, want[0], want[1])
				}
			}
		}
		check("open")
		close(release)
		socket.Close()
		check("ended")
	})
}

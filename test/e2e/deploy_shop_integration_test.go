//go:build integration

package e2e_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// This file has the application that examples/deploy.sh deploys, and its visitors.

const (
	deployedHost = "shop.example.com"
	oldBuild     = "B3xk9QzA"
	newBuild     = "Dq7_LmP2"
)

// A shopRelease is one release of a shop. The zero value works. Its health URL works in any case.
type shopRelease struct {
	// script and chunk are the hashes in the names of its assets. Only the script names the chunk.
	script, chunk string
	// listensAfter is negative if it never listens.
	listensAfter time.Duration
	// intercept, if set, sees each request with its number first. It reports whether it has responded.
	intercept func(s *runningShop, n int64, w http.ResponseWriter, r *http.Request) bool
}

func (r shopRelease) assets() map[string]string {
	script, chunk := "/assets/index-"+oldBuild+".js", "/assets/cart-"+oldBuild+".js"
	if r.script != "" {
		script = "/assets/index-" + r.script + ".js"
	}
	if r.chunk != "" {
		chunk = "/assets/cart-" + r.chunk + ".js"
	}
	return map[string]string{script: "import('" + chunk + "')", chunk: "export {}"}
}

func (r shopRelease) page() string {
	for name := range r.assets() {
		if strings.HasPrefix(name, "/assets/index-") {
			return `<!doctype html><title>Shop</title><script src="` + name + `"></script><main>Shop</main>`
		}
	}
	return ""
}

type runningShop struct {
	shopRelease
	address  string
	server   http.Server
	requests atomic.Int64
	stopped  atomic.Bool // by the script
}

func (s *runningShop) url() string { return "http://" + s.address }

func (s *runningShop) start() error {
	s.server.Addr, s.server.Handler = s.address, s
	switch {
	case s.listensAfter < 0:
	case s.listensAfter > 0:
		time.AfterFunc(s.listensAfter, func() { _ = s.server.ListenAndServe() })
	default:
		l, err := net.Listen("tcp", s.address)
		if err != nil {
			return err
		}
		go func() { _ = s.server.Serve(l) }()
	}
	return nil
}

func (s *runningShop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n := s.requests.Add(1)
	if s.intercept != nil && s.intercept(s, n, w, r) {
		return
	}
	switch path := r.URL.Path; {
	case path == "/", path == "/products":
		sendAs(w, "text/html", s.page())
	case s.assets()[path] != "":
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
		sendAs(w, "text/javascript", s.assets()[path])
	case path == "/up", path == "/api/items", path == "/api/cart", path == "/upload", path == "/export":
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("X-Release", s.address)
		sendAs(w, "application/json", `{"ok":true}`)
	default:
		http.NotFound(w, r)
	}
}

func sendAs(w http.ResponseWriter, mediaType, body string) {
	w.Header().Set("Content-Type", mediaType)
	_, _ = io.WriteString(w, body)
}

// A shopVisitor is a browser with its own address, which uses one node.
type shopVisitor struct {
	client http.Client
	rounds atomic.Int64

	mu       sync.Mutex
	failures []string
}

func newShopVisitor(i int, node *edgeNode) *shopVisitor {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(i), 1)}}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", node.http)
	}
	return &shopVisitor{client: http.Client{Transport: &http.Transport{DialContext: dial}}}
}

// fetch returns the response's body and headers, or records a failure.
func (v *shopVisitor) fetch(method, path, mediaType string, body io.Reader) (string, http.Header) {
	text, header, err := v.request(method, path, mediaType, body)
	if err != nil {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.failures = append(v.failures, fmt.Sprintf("%s %s: %v", method, path, err))
	}
	return text, header
}

func (v *shopVisitor) request(method, path, mediaType string, body io.Reader) (string, http.Header, error) {
	r, err := http.NewRequest(method, "http://"+deployedHost+path, body)
	if err != nil {
		return "", nil, err
	}
	destinations := map[string]string{"text/html": "document", "text/javascript": "script", "application/json": "empty"}
	r.Header.Set("User-Agent", "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0")
	r.Header.Set("Accept", mediaType+", */*")
	r.Header.Set("Sec-Fetch-Dest", destinations[mediaType])
	if mediaType != "text/html" {
		r.Header.Set("Referer", "http://"+deployedHost+"/")
	}
	resp, err := v.client.Do(r)
	if err != nil {
		return "", nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if got := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || !strings.HasPrefix(got, mediaType) {
		return "", nil, fmt.Errorf("%s with %s", resp.Status, got)
	}
	return string(text), resp.Header, err
}

var assetName = regexp.MustCompile(`/assets/[\w-]+\.js`)

// browse loads the shop and orders something, once a second.
func (v *shopVisitor) browse(ctx context.Context) {
	defer v.client.CloseIdleConnections()
	for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
		text, _ := v.fetch(http.MethodGet, "/", "text/html", nil)
		for assetName.MatchString(text) {
			text, _ = v.fetch(http.MethodGet, assetName.FindString(text), "text/javascript", nil)
		}
		v.fetch(http.MethodGet, "/api/items", "application/json", nil)
		v.fetch(http.MethodGet, "/products", "text/html", nil)
		v.fetch(http.MethodPost, "/api/cart", "application/json", nil)
		v.rounds.Add(1)
	}
}

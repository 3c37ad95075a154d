package web

import (
	"bufio"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestMissIsForwardedOnceAndUnchanged(t *testing.T) {
	n, o, _ := cachingNode(t)
	for i, header := range []string{
		"Range: bytes=0-", "Range: bytes=-2", "Range: bytes=0-1,3-4", `If-Range: "v"`, `If-None-Match: "v"`,
		"If-Modified-Since: Mon, 02 Jan 2006 15:04:05 GMT",
	} {
		for _, control := range []string{"no-store", "max-age=60"} {
			o.next("200 | Cache-Control: " + control)
			n.get("/"+control+strconv.Itoa(i), header)
			n.fetching.Wait()
			name, value, _ := strings.Cut(header, ": ")
			if got := o.next(""); len(got) != 1 || got[0].Header.Get(name) != value {
				t.Errorf("%s, %s: %d origin requests, the first with %v", header, control, len(got), got[0].Header)
			}
		}
	}
}

func TestPartialResponses(t *testing.T) {
	const partial = `206 | Cache-Control: max-age=60 | Etag: "new" | body=abcd | Content-Range: bytes `
	old, miss := turn{origin: maxAge + ` | Etag: "old"`, want: "uri-miss"}, turn{origin: maxAge, want: "uri-miss"}
	runCacheCases(t, []cacheCase{
		{"a complete range is stored", nil, []turn{
			{ask: "GET / | Range: bytes=0-", origin: partial + "0-3/4", want: "uri-miss | 206 | Content-Range: bytes 0-3/4 | Cache-Status: guardyn; fwd=uri-miss; stored; ttl=60"},
			{want: "hit | 200 | body=abcd | -Content-Range"},
		}},
		{"a prefix is not", nil, []turn{{ask: "GET / | Range: bytes=0-", origin: partial + "0-3/5", want: "uri-miss | 206"}, miss}},
		{"nor a response to If-Range", nil, []turn{{ask: `GET / | Range: bytes=0- | If-Range: "new"`, origin: partial + "0-3/4", want: "uri-miss | 206"}, miss}},
		{"a changed object is dropped", nil, []turn{
			old, {wait: 60, ask: "GET / | Range: bytes=4-", origin: partial + "4-7/8", want: "stale | 206 | body=abcd", sent: "Range: bytes=4-"}, miss,
		}},
		{"signed conditions are not replaced", nil, []turn{
			{origin: public + ` | Etag: "1"`, want: "uri-miss"},
			{wait: 60, ask: `GET / | X-Signature: s | If-None-Match: "mine"`, origin: "304", want: "stale | 304", sent: `If-None-Match: "mine"`},
		}},
	})
}

func TestSeekDoesNotWaitForFill(t *testing.T) {
	body, release := strings.Repeat("a", 1<<20)+"end", make(chan struct{})
	defer close(release)
	o := startOrigin(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=60")
		if r.Header.Get("Range") != "" {
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(body))
			return
		}
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		io.WriteString(w, body[:100])
		w.(http.Flusher).Flush()
		<-release
	})
	n := startNode(t, withCache(0)...)
	n.publish(site(o.address()))
	conn := n.dial()
	io.WriteString(conn, "GET / HTTP/1.1\r\nHost: www.example.com\r\n\r\n")
	if _, err := bufio.NewReader(conn).Peek(1); err != nil {
		t.Fatal(err)
	}
	for span, want := range map[string]string{"-3": "end", "1048576-": "end", "5-7": "aaa"} {
		if got := n.get("/", "Range: bytes="+span); got.body != want {
			t.Fatalf("range %s: got %+v", span, got)
		}
	}
	if got := n.config.Cache.Stats().Collapsed; got != 1 {
		t.Errorf("%d ranges used the fill, want only the one that had arrived", got)
	}
}

func TestPrivateRequestsCollapseOnlyOnSharedKeys(t *testing.T) {
	for _, header := range []string{"Cookie", "X-Api-Key"} {
		for previous, want := range map[string]uint64{"": 0, "no-store": 0, "no-cache": 0, "max-age=1": 0, "s-maxage=1": 2} {
			var c clock
			release := make(chan struct{})
			o, requests := gatedOrigin(t, func(_ int64, w http.ResponseWriter, r *http.Request) {
				if r.Header.Get(header) != "" {
					<-release
				}
				w.Header()["Date"] = nil
				w.Header().Set("Cache-Control", previous)
				w.Header().Set("Etag", `"1"`)
			})
			n := startNode(t, withCache(0, func(cfg *Config) { cfg.Now = c.now })...)
			n.publish(site(o.address()))
			n.get("/")
			c.Add(int64(time.Hour))
			var all sync.WaitGroup
			for user := range 3 {
				all.Go(func() { n.serve(t.Context(), "/", header, "user="+strconv.Itoa(user)) })
			}
			testwait.Until(t, "all requests", func() bool { return uint64(requests.Load())+n.config.Cache.Stats().Collapsed >= 4 })
			close(release)
			all.Wait()
			if got := n.config.Cache.Stats().Collapsed; got != want {
				t.Errorf("%s after %q: %d requests waited, want %d", header, previous, got, want)
			}
		}
	}
}

func TestUnsafeRequestOvertakesPrivateFetch(t *testing.T) {
	arrived, release := make(chan struct{}), make(chan struct{})
	o, _ := gatedOrigin(t, func(n int64, w http.ResponseWriter, _ *http.Request) {
		if n == 1 {
			close(arrived)
			<-release
		}
		w.Header().Set("Cache-Control", "public, max-age=60")
	})
	n := startNode(t, withCache(0)...)
	n.publish(site(o.address()))
	status := make(chan string)
	go func() { status <- n.serve(t.Context(), "/", "Cookie", "a=1").Header().Get("Cache-Status") }()
	<-arrived
	n.askBody("DELETE", "www.example.com", "/")
	close(release)
	if got := <-status; got != "guardyn; fwd=uri-miss; detail=overtaken" {
		t.Errorf("Cache-Status: %s", got)
	}
}

func TestExpiresSyntax(t *testing.T) {
	var cases []cacheCase
	for _, date := range []string{
		"Sun, 04 Mar 2040 05:06:07 GMT", "SUN, 04 mar 2040 05:06:07 gmt", "Sunday, 04-Mar-40 05:06:07 GMT",
		"Sun Mar  4 05:06:07 2040", "Sun Mar 04 05:06:07 2040",
	} {
		cases = append(cases, stored(date, "200 | Expires: "+date))
	}
	for _, date := range []string{
		"Sun,  04 Mar 2040 05:06:07 GMT", "Sun, 04 Mar 2040 5:06:07 GMT", "Sun, 04 Mar 2040  5:06:07 GMT",
		"Sun, 04 Mar 2040 05:06:07.5 GMT", "Sunday, 04-Mar-40 05:06:07 PST", "Sun Mar 4 05:06:07 2040",
	} {
		cases = append(cases, notStored(date, "200 | Expires: "+date))
	}
	runCacheCases(t, cases)
}

func TestHEADRefreshKeepsItsPolicy(t *testing.T) {
	n, o, c := cachingNode(t, cacheRule(`http.headers["x-long"] != ""`, zone.Parameters{TTL: oneMinute}))
	for i, step := range []turn{
		{ask: "GET / | X-Long: 1", origin: "200", want: "uri-miss | stored"},
		{wait: 60, ask: "HEAD / | X-Long: 1", origin: "200", want: "stale"},
		{ask: "GET / | X-Long: 1", want: "hit"},
		{origin: "200", want: "uri-miss"},
	} {
		runTurn(t, i+1, step, n, o, c)
	}
}

// Hits on a persistent connection use preformatted headers. The last response on it does not.
func TestPreparedHitEqualsOrdinaryHit(t *testing.T) {
	const request = "GET / HTTP/1.1\r\nHost: www.example.com\r\n"
	ca := newAuthority(t)
	certificate := tlsHost("www.example.com", ca.issue(false, "www.example.com"))
	for name, change := range map[string]func(*zone.Zone){
		"plain": func(*zone.Zone) {},
		"rule":  rule(zone.PhaseTransformResponse, "true", zone.ActionRemoveHeader, zone.Parameters{Name: "Link"}),
		"node headers": settings(func(s *zone.Settings) {
			s.VersionHeader, s.HSTS = true, oneMinute
		}),
	} {
		for _, extra := range []string{"Cache-Status: inner; hit", "Strict-Transport-Security: max-age=1"} {
			var c clock
			o := startScript(t, &c)
			n := startNode(t, withCache(0, withTLS, func(cfg *Config) { cfg.Now = c.now })...)
			n.publish(site(o.address, change, certificate))
			o.next(maxAge + " | Link: <a> | Link: <b> | Age: 7 | " + extra)
			conn, err := n.shake(ca, "www.example.com")
			if err != nil {
				t.Fatal(err)
			}
			io.WriteString(conn, request+"\r\n"+request+"\r\n"+request+"Connection: close\r\n\r\n")
			got := readReplies(t, conn)
			if diff := cmp.Diff(got[2].header, got[1].header); diff != "" || got[1].body != "body 1" {
				t.Errorf("%s, %s: body %q, headers %s", name, extra, got[1].body, diff)
			}
		}
	}
}

func TestRejectedRangeOrConditionIsNotCached(t *testing.T) {
	const fresh = " | Cache-Control: max-age=60"
	old := turn{origin: maxAge + ` | Etag: "old"`, want: "uri-miss"}
	cases := []cacheCase{
		{"404 is cached", nil, []turn{{ask: "GET / | Range: bytes=9-", origin: "404" + fresh, want: "uri-miss | stored"}}},
		{"own validators", nil, []turn{old, {wait: 60, origin: "403" + fresh, want: "stale | stored"}}},
		{"stale", nil, []turn{
			old, {wait: 60, ask: "GET / | Range: bytes=9-", origin: "416" + fresh, want: "stale | 416"}, {origin: "304", want: "stale | 200"},
		}},
	}
	for header, status := range map[string]string{
		"Range: bytes=9-": "416", "Range: bytes=0-1,3-4": "501", "If-Range: x": "400", "If-None-Match: *": "412", "If-Modified-Since: x": "500",
	} {
		cases = append(cases, cacheCase{header, nil, []turn{
			{ask: "GET / | " + header, origin: status + fresh, want: "uri-miss | detail=request | " + status},
			{origin: maxAge, want: "uri-miss | 200"},
		}})
	}
	runCacheCases(t, cases)
}

func TestRevalidationForwardsCookies(t *testing.T) {
	runCacheCases(t, []cacheCase{{"to one client", nil, []turn{
		{origin: maxAge + ` | Etag: "v"`, want: "uri-miss"},
		{wait: 60, origin: "304 | Set-Cookie: a=1", want: "stale | 200 | Set-Cookie: a=1"},
		{want: "hit | -Set-Cookie"},
		{wait: 60, ask: `GET / | If-None-Match: "v"`, origin: "304 | Set-Cookie: a=2", want: "stale | 304 | Set-Cookie: a=2"},
	}}})
}

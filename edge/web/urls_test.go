package web

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/test/support/wat"
	"github.com/guardyn-edge/guardyn/zone"
)

func withSmallCache(c *Config) { c.Cache = cache.New(cache.MinMemory) }

// cacheableEcho responds with the host, the target and the Remote-User header.
func cacheableEcho(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "public, max-age=3600")
	w.Header().Set("Vary", "Accept-Language")
	fmt.Fprint(w, r.Host, r.RequestURI, r.Header.Get("Remote-User"))
}

func TestTargetAndHostAreForwardedAsSent(t *testing.T) {
	const host = "WWW.example.com:8443"
	seen, ca := make(chan string, 1), newAuthority(t)
	handler := func(_ http.ResponseWriter, r *http.Request) {
		seen <- fmt.Sprintln(r.Host, r.RequestURI, r.Header.Get("X-Forwarded-Host"), strings.Contains(r.Header.Get("Forwarded"), `host="`+host+`"`))
	}
	h2c, _ := http2Origin(t, false, handler)
	targets := map[string]string{"/a/%2e./b%7e//c/.?x=/../": "/b%7e//c/?x=/../", "/a//../b": "/b"}
	for target := range strings.FieldsSeq(`/v/%2f/q //lead // /a//b/ /%5C%5Chost /a\b /%7eu;v=1 /é|^ /.../.a /x? /?a;b=5%&c[]=%00%uFFFF%2f`) {
		targets[target] = target
	}
	for protocol, address := range map[zone.Scheme]string{zone.SchemeHTTP: startOrigin(t, handler).address(), zone.SchemeH2C: h2c.Listener.Addr().String()} {
		n := startNode(t, withTLS, withSmallCache)
		n.publish(site(address, scheme(protocol), tlsHost("www.example.com", ca.issue(false, "www.example.com"))))
		h2 := n.http2(ca)
		for client, send := range map[string]func(string) string{
			"HTTP/1.1":      func(target string) string { return fmt.Sprint(n.ask("GET", host, target).status) },
			"absolute form": func(target string) string { return fmt.Sprint(n.ask("GET", host, "http://"+host+target).status) },
			"HTTP/2": func(target string) string {
				return h2.outcome(h2.request(true, ":method: GET", ":scheme: https", ":authority: "+host, ":path: "+target))
			},
		} {
			for target, want := range targets {
				if status := send(target); status != "200" {
					t.Errorf("%s to %s, %s: status %s", client, protocol, target, status)
				} else if got := <-seen; got != fmt.Sprintln(host, want, host, true) {
					t.Errorf("%s to %s, %s: the origin got %s", client, protocol, target, got)
				}
			}
		}
	}
}

func TestFunctionGetsTargetAsSent(t *testing.T) {
	n := startNode(t)
	n.publish(site("192.0.2.1:1", with(t, "f", wat.Echo)))
	got, _ := environment(t, n.ask("GET", "WWW.example.com:81", "/f//%7e?a;b=%").body)
	for _, want := range []string{"REQUEST_URI=/f//%7e?a;b=%", "PATH_INFO=/f//~", "HTTP_HOST=WWW.example.com:81", "SERVER_PORT=81"} {
		if !slices.Contains(got, want) {
			t.Errorf("%q lacks %s", got, want)
		}
	}
}

func TestConnectionIsNotReusedAfterMinIODenial(t *testing.T) {
	for server, wantReused := range map[string]bool{"MinIO": false, "other": true} {
		n := startNode(t)
		var last atomic.Value
		n.publish(site(startOrigin(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Server", server)
			w.WriteHeader(http.StatusForbidden)
			conn := r.Context().Value(http.LocalAddrContextKey) // one pointer per connection
			fmt.Fprint(w, last.Swap(conn) == conn)
		}).address()))
		n.get("/")
		if got := n.get("/").body; got != fmt.Sprint(wantReused) {
			t.Errorf("%s: reused = %s", server, got)
		}
	}
}

func TestRulesSetForwardedPortAndPrefix(t *testing.T) {
	o, n := startOrigin(t), startNode(t)
	for _, name := range []string{"X-Forwarded-Port", "X-Forwarded-Prefix"} {
		n.publish(site(o.address(), rule(zone.PhaseTransformRequest, `http.path == "/set"`, zone.ActionSetHeader, zone.Parameters{Name: name, Value: "rule"})))
		for path, want := range map[string]string{"/set": "[rule]", "/": "[]"} {
			n.get(path, name+": client")
			if got := fmt.Sprint(o.take()[0].header[name]); got != want {
				t.Errorf("%s for %s = %s, want %s", name, path, got, want)
			}
		}
	}
}

func TestCacheSeparatesSpellingsAndPurgesAll(t *testing.T) {
	o, n := startOrigin(t, cacheableEcho), startNode(t, withSmallCache)
	n.publish(site(o.address()))
	fetchAll := func(when string, want int) {
		t.Helper()
		o.take()
		for _, host := range []string{"www.example.com", "www.example.com:81", "www.example.com:82", "WWW.example.com"} {
			for _, target := range []string{"/a/b@", "/a/b@?", "//a/%62%40", "/a/%2Fb@", `/a\b@`} {
				if got := n.ask("GET", host, target).body; got != host+target {
					t.Fatalf("%s: got %q for %s%s", when, got, host, target)
				}
			}
		}
		if got := len(o.take()); got != want {
			t.Errorf("%s: %d origin requests, want %d", when, got, want)
		}
	}
	fetchAll("cold", 20)
	fetchAll("warm", 0)
	n.ask("DELETE", "www.example.com:83", "/%61%2fb@")
	fetchAll("after DELETE", 20)
	for i, p := range []zone.Purge{
		{Kind: zone.PurgeURL, Values: []string{"http://www.example.com/a/b@"}},
		{Kind: zone.PurgeURL, Values: []string{"http://www.example.com:81/a/%2Fb%40"}},
		{Kind: zone.PurgePrefix, Values: []string{"www.example.com/a/"}},
	} {
		p.Zone, p.Sequence = zone.MustName("example.com"), uint64(i+1)
		p, err := p.Normalize(p.Zone)
		if err != nil {
			t.Fatal(err)
		}
		n.config.Cache.Purge([]zone.Purge{p})
		fetchAll("after purging "+p.Values[0], 20)
	}
}

func TestIgnoredParameterHidesNoOther(t *testing.T) {
	for mode, name := range map[string]string{"include": "id", "exclude": "utm"} {
		n := startNode(t, withSmallCache)
		n.publish(site(startOrigin(t, cacheableEcho).address(), policy(zone.CachePolicy{QueryMode: mode, QueryParameters: []string{name}})))
		n.get("/?utm=1;id=2")
		if got := n.get("/").body; got != "www.example.com/" {
			t.Errorf("%s: got the response for %s", mode, got)
		}
	}
}

func TestSpellingsShareRateLimit(t *testing.T) {
	n := startNode(t)
	n.publish(site(startOrigin(t).address(), rule(zone.PhaseRatelimit, `http.path.startsWith("/u/login")`, zone.ActionRateLimit,
		zone.Parameters{Key: "http.path", Limit: 1, Period: zone.Duration(time.Hour)})))
	want := 200
	for _, path := range []string{"/u/login;0", "/u/login", "/u/login;1", "/u;2/login", "/u%2Flogin", "//x/u/login"} {
		if got := n.get(path).status; got != want {
			t.Errorf("%s: status %d, want %d", path, got, want)
		}
		want = 429
	}
}

func TestAccessLogDetails(t *testing.T) {
	var log logBuffer
	o := startOrigin(t, cacheableEcho)
	n := startNode(t, withSmallCache, func(c *Config) { c.AccessLog = slog.New(slog.NewJSONHandler(&log, nil)) })
	type entry struct {
		Zone, Error, Origin, Referrer string
		ID                            string  `json:"request_id"`
		Agent                         string  `json:"user_agent"`
		Seconds                       float64 `json:"origin_seconds"`
	}
	logged := func(r reply) (e entry) {
		id := r.header.Get("X-Guardyn-Request-Id")
		if len(id) != 32 {
			t.Fatalf("request ID = %q", id)
		}
		testwait.Until(t, "the log record", func() bool {
			for _, line := range log.lines() {
				if strings.Contains(line, id) {
					return json.Unmarshal([]byte(line), &e) == nil
				}
			}
			return false
		})
		return e
	}
	n.publish(site(o.address(), rule(zone.PhaseTransformRequest, "true", zone.ActionRemoveHeader, zone.Parameters{Name: "User-Agent"})))
	e := logged(n.get("/", "User-Agent: "+strings.Repeat("a", 600), "Referer: https://u:p@example.org/@x?token=1", "X-Guardyn-Request-Id: mine"))
	if e.ID != o.take()[0].header.Get("X-Guardyn-Request-Id") || len(e.Agent) != 512 || e.Referrer != "https://example.org/@x" ||
		e.Origin != "main/a" || e.Seconds <= 0 || e.Error != "" {
		t.Errorf("success: %+v", e)
	}
	if hit := logged(n.get("/")); hit.ID == e.ID || hit.Origin != "" {
		t.Errorf("cache hit: %+v", hit)
	}
	for _, target := range []string{"/a/..%2Fb", "/%zz", "ftp://www.example.com/"} {
		r := n.get(target)
		if e := logged(r); r.status != 400 || e.Zone != "example.com" || e.Error == "" || e.Origin != "" {
			t.Errorf("%s: status %d, %+v", target, r.status, e)
		}
	}
	n.publish(site(rawOrigin(t, "")))
	if e := logged(n.get("/new")); e.Origin != "main/a" || e.Seconds <= 0 || e.Error == "" {
		t.Errorf("failure: %+v", e)
	}
}

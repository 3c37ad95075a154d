package web

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestMaintenanceServesOnlyExemptClients(t *testing.T) {
	o, n := startOrigin(t, cacheableEcho), startNode(t, withSmallCache)
	n.publish(site(o.address(), func(z *zone.Zone) { z.Settings.TrustedProxies = []string{"0.0.0.0/0"} }, options(func(b *zone.LoadBalancer) {
		b.Maintenance, b.MaintenanceRetryAfter = true, zone.Duration(time.Minute)
		b.MaintenanceExempt = []string{"2001:db8:1::/48"}
		b.ErrorPages = map[string]string{"503": "<h1>Back soon</h1>"}
		b.Paths = pathOptions{"/admin": {Auth: users(t, "ann")}}
	})))
	const exempt, visitor = "X-Forwarded-For: 2001:db8:1::7", "X-Forwarded-For: 2001:db8:2::7"
	if page, admin := n.get("/", exempt), n.get("/admin", exempt); page.status != 200 || admin.status != 401 {
		t.Errorf("an exempt client got %+v and %+v", page, admin)
	}
	for _, path := range []string{"/", "/admin"} {
		got := n.get(path, visitor)
		if got.status != 503 || got.body != "<h1>Back soon</h1>" || got.header.Get("Retry-After") != "60" || got.header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: a visitor got %+v", path, got)
		}
	}
	if got := o.take(); len(got) != 1 {
		t.Errorf("the origin got %+v", got)
	}
}

func TestSafeguardsSeeThroughMaintenance(t *testing.T) {
	recorder := traffic.NewRecorder(time.Now)
	o, n := startOrigin(t), startNode(t, func(c *Config) { c.Traffic = recorder })
	view := n.publish(site(o.address(), options(func(b *zone.LoadBalancer) { b.Maintenance = true })))
	if got := n.get("/"); got.status != 503 {
		t.Errorf("a visitor got %+v", got)
	}
	if got := n.get("/", traffic.ProbeHeader+": "+recorder.ProbeToken()); got.status != 200 {
		t.Errorf("a probe got %+v", got)
	}
	if got, err := traffic.Send(t.Context(), recorder, view, repeatable("/")); err != nil || got.Status != 200 {
		t.Errorf("a comparison got %+v, %v", got, err)
	}
	if samples, _ := recorder.Samples(view.Host("www.example.com")); len(samples) > 0 {
		t.Errorf("the refusal was sampled: %+v", samples)
	}
}

func TestSiteWithOnlyPaths(t *testing.T) {
	o, n := startOrigin(t), startNode(t)
	n.publish(site(o.address(), namedPool("api", o.address()),
		rule(zone.PhaseOrigin, `http.path == "/routed"`, zone.ActionRoute, zone.Parameters{Pool: "api"}),
		options(func(b *zone.LoadBalancer) {
			b.Pools = nil
			b.Paths = pathOptions{"/_matrix": {Pool: "api"}, "/_matrix/media": {BodyLimit: 10}, "/limited": {BodyLimit: 10}}
			b.Responses = map[string]zone.FixedResponse{"/health": {Body: "ok"}}
		})))
	for path, want := range map[string]int{"/_matrix/a": 200, "/_matrix/media/a": 200, "/health": 200, "/routed": 200, "/": 404, "/_matrixx": 404, "/limited": 404} {
		if got := n.get(path); got.status != want {
			t.Errorf("%s: got %+v, want %d", path, got, want)
		}
	}
	if got := o.take(); len(got) != 3 {
		t.Errorf("the origin got %+v", got)
	}
}

func TestRequestIDInHeadersDoesNotDefeatTheCache(t *testing.T) {
	o, n := startOrigin(t, cacheableEcho), startNode(t, withSmallCache)
	n.publish(site(o.address(), options(func(b *zone.LoadBalancer) {
		id := map[string]string{"X-Request-Id": "id={request_id}"}
		b.Headers = &zone.Headers{Request: id, Response: id}
		b.Responses = map[string]zone.FixedResponse{"/gone": {Status: 410}}
	})))
	seen := map[string]bool{}
	for _, path := range []string{"/", "/", "/gone"} {
		h := n.get(path, "X-Request-Id: forged").header
		id := h.Get("X-Request-Id")
		if id != "id="+h.Get(requestIDHeader) || len(id) != len("id=")+32 || seen[id] {
			t.Errorf("%s: got %v", path, h)
		}
		seen[id] = true
	}
	if got := o.take(); len(got) != 1 || !seen[got[0].header.Get("X-Request-Id")] {
		t.Errorf("the origin got %+v", got)
	}
}

func TestResponseRulesSeeTheStatus(t *testing.T) {
	o := startOrigin(t, func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(strings.Trim(r.URL.Path, "/"))
		w.Header().Set("Cache-Control", "max-age=60")
		w.WriteHeader(status)
	})
	n := startNode(t, withSmallCache)
	n.publish(site(o.address(),
		rule(zone.PhaseCustom, `http.path == "/403"`, zone.ActionBlock, zone.Parameters{}),
		rule(zone.PhaseTransformResponse, "http.status < 400", zone.ActionSetHeader, zone.Parameters{Name: "Cache-Control", Value: "immutable"}),
		rule(zone.PhaseTransformResponse, "true", zone.ActionSetHeader, zone.Parameters{Name: "X-Status", ValueExpression: "string(http.status)", Always: true})))
	for _, status := range []string{"200", "200", "404", "404", "503", "403"} {
		h := n.get("/" + status).header
		if immutable := h.Get("Cache-Control") == "immutable"; immutable != (status == "200") || h.Get("X-Status") != status {
			t.Errorf("%s: got %v", status, h)
		}
	}
}

func TestRedirectWithCapturedPath(t *testing.T) {
	n := startNode(t)
	n.publish(site("192.0.2.1:80", rule(zone.PhaseRedirect, "true", zone.ActionRedirect, zone.Parameters{
		LocationExpression: `regex_replace(http.path, "^/old(.*)", "https://example.org$1")`,
	})))
	for path, want := range map[string]string{"/old/a%20b": "https://example.org/a%20b", "/old.example.net/": "", "/old@example.net/": ""} {
		if got := n.get(path); got.header.Get("Location") != want {
			t.Errorf("%s: got %+v, want %q", path, got, want)
		}
	}
}

func TestResponseRulesSeeWhereTheResponseComesFrom(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/a.txt")
	o, n := startOrigin(t, cacheableEcho), startNode(t, withSmallCache, allowFiles(dir))
	source := zone.Parameters{Name: "X-Source", ValueExpression: `(http.from_file ? "file" : "origin") + "/" + http.cache_status`}
	n.publish(site(o.address(), servesFiles(dir, zone.FallbackOrigin), rule(zone.PhaseTransformResponse, "true", zone.ActionSetHeader, source)))
	for _, turn := range [][3]string{
		{"GET", "/a.txt", "file/"}, {"GET", "/b.txt", "origin/miss"}, {"GET", "/b.txt", "origin/hit"}, {"POST", "/a.txt", "origin/"},
	} {
		if got := n.ask(turn[0], "www.example.com", turn[1]).header.Get("X-Source"); got != turn[2] {
			t.Errorf("%s: got %q", turn, got)
		}
	}
}

func TestRealmReplacesTheHostAndPrefix(t *testing.T) {
	n, auth := startNode(t), users(t, "ann")
	auth.Realm = "Registry realm"
	n.publish(site("192.0.2.1:80", options(func(b *zone.LoadBalancer) { b.Paths = pathOptions{"/v2": {Auth: auth}} })))
	for _, lines := range [][]string{nil, {basic("ann", "wrong")}} {
		if got := n.get("/v2/", lines...).header.Get("WWW-Authenticate"); got != `Basic realm="Registry realm", charset="UTF-8"` {
			t.Errorf("got %q", got)
		}
	}
}

func TestTheFirstListedHeaderNamesTheClient(t *testing.T) {
	o, n := startOrigin(t), startNode(t)
	const cloudflare, realIP, forwarded = "CF-Connecting-IP: 203.0.113.1", "X-Real-IP: 203.0.113.2", "X-Forwarded-For: 203.0.113.3"
	for _, tc := range []struct {
		trusted, want string
		lines         []string
	}{
		{"127.0.0.1", "203.0.113.2", []string{cloudflare, realIP, forwarded}},
		{"127.0.0.1", "203.0.113.1", []string{cloudflare, forwarded}},
		{"127.0.0.1", "127.0.0.1", []string{forwarded}},
		{"192.0.2.1", "127.0.0.1", []string{cloudflare, realIP}},
	} {
		n.publish(site(o.address(), func(z *zone.Zone) {
			z.Settings.TrustedProxies, z.Settings.ClientIPHeaders = []string{tc.trusted}, []string{"X-Real-Ip", "Cf-Connecting-Ip"}
		}))
		n.get("/", tc.lines...)
		if got := o.take()[0].header.Get("X-Real-Ip"); got != tc.want {
			t.Errorf("%+v: the client is %s", tc, got)
		}
	}
}

func TestHeaderSizeIsAdjustable(t *testing.T) {
	o, n := startOrigin(t), startNode(t, func(c *Config) { c.MaxHeaderSize = 200 << 10 })
	n.publish(site(o.address()))
	for size, want := range map[int]int{199 << 10: 200, 200 << 10: 431} {
		if got := n.get("/", "X-Large: "+strings.Repeat("a", size)); got.status != want {
			t.Errorf("%d bytes: got status %d, want %d", size, got.status, want)
		}
	}
}

func TestStatusesHaveTheirOwnLifetimes(t *testing.T) {
	byStatus := policy(zone.CachePolicy{DefaultTTL: 60 * seconds, StatusTTL: map[string]zone.Duration{"301": 20 * seconds, "302": 5 * seconds, "410": 30 * seconds}})
	runCacheCases(t, []cacheCase{
		fresh("an error", "410", 30, byStatus),
		fresh("a temporary redirect", "302 | Location: /a", 5, byStatus),
		fresh("instead of the default", "301 | Location: /a", 20, byStatus),
		fresh("an unlisted success", "200", 60, byStatus),
		fresh("the origin's lifetime", "410 | Cache-Control: max-age=10", 10, byStatus),
		notStored("an unlisted error", "404", byStatus),
		{"a request with a cookie", []func(*zone.Zone){byStatus}, []turn{
			{ask: "GET / | Cookie: session=1", origin: "410", want: "uri-miss"}, {origin: "410", want: "uri-miss"},
		}},
	})
}

func TestHeadCanFillTheCache(t *testing.T) {
	o, n := startOrigin(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", strings.TrimPrefix(r.URL.Path, "/"))
		io.WriteString(w, "body")
	}), startNode(t, withSmallCache)
	n.publish(site(o.address(), policy(zone.CachePolicy{FillOnHead: true})))
	for _, tc := range []struct {
		path  string
		lines []string
		want  int // requests at the origin
	}{
		{"/max-age=60", []string{"Cookie: session=1"}, 1},
		{"/max-age=60", nil, 2},
		{"/max-age=60", nil, 0},
		{"/private", nil, 2},
		{"/private", nil, 1},
	} {
		got := n.ask("HEAD", "www.example.com", tc.path, tc.lines...)
		n.fetching.Wait()
		if requests := o.take(); got.status != 200 || len(requests) != tc.want {
			t.Errorf("%+v: got status %d, and the origin got %+v", tc, got.status, requests)
		}
	}
	if got := n.get("/max-age=60"); got.body != "body" || len(o.take()) > 0 {
		t.Errorf("a GET got %+v", got)
	}
}

package web

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

const oneMinute = zone.Duration(time.Minute)

var heuristic = policy(zone.CachePolicy{HeuristicFreshness: true})

func TestHeuristicFreshnessIsOptIn(t *testing.T) {
	runCacheCases(t, []cacheCase{
		notStored("200", "200 | Last-Modified: now-100000"),
		notStored("404", "404 | Last-Modified: now-100000"),
		notStored("public", "200 | Cache-Control: public | Last-Modified: now-100000"),
	})
}

func TestImpliedLifetimeExcludesCredentials(t *testing.T) {
	type changes = []func(*zone.Zone)
	defaultTTL := policy(zone.CachePolicy{DefaultTTL: oneMinute})
	var cases []cacheCase
	for _, request := range []string{
		"/ | Cookie: id=1", "/ | Authorization: Bearer a", "/ | X-API-Key: a", "/ | apikey: a",
		"/ | Private-Token: a", "/ | X_Auth_Email: a", "/ | X-SessionId: a", "/ | Remote-User: a",
		"/ | Cf-Access-Jwt-Assertion: a", "/?X-Amz-Signature=a", "/?sv=1&sig=a", "/?accessToken=a",
		"/?md5=a&expires=1", "/?PHPSESSID=a",
	} {
		for name, c := range map[string]struct {
			policy   zone.CachePolicy
			response string
		}{
			"default_ttl":    {zone.CachePolicy{DefaultTTL: oneMinute}, "200 | Cache-Control: public"},
			"heuristic":      {zone.CachePolicy{HeuristicFreshness: true}, "200 | Last-Modified: now-1000"},
			"stale_if_error": {zone.CachePolicy{StaleIfError: oneMinute}, "200 | Cache-Control: max-age=0"},
		} {
			c.policy.QueryMode = "none"
			cases = append(cases, cacheCase{name + request, changes{policy(c.policy)}, []turn{
				{ask: "GET " + request, origin: c.response, want: "uri-miss"},
				{origin: c.response, want: "uri-miss | stored"},
				{ask: "GET " + request, origin: c.response + " | body=mine", want: "request | body=mine"},
				{ask: "HEAD " + request, origin: "503", want: "request | 503"},
			}})
		}
	}
	shared := func(name, request, response string, change ...func(*zone.Zone)) cacheCase {
		return cacheCase{name, append(change, defaultTTL), []turn{
			{ask: request, origin: response, want: "uri-miss | stored"}, {ask: request, want: "hit"},
		}}
	}
	ttlRule := cacheRule("true", zone.Parameters{TTL: oneMinute})
	runCacheCases(t, append(cases,
		shared("ordinary names", "GET /?author=a&keyword=token&design=1 | User-Agent: a | Sec-Fetch-User: ?1 | X-Request-Id: 1", "200"),
		shared("lifetime from the origin", "GET / | X-API-Key: a", "200 | Cache-Control: public, max-age=60"),
		shared("lifetime from a rule", "GET / | Cookie: id=1", "200", ttlRule),
		shared("header set by a rule", "GET /", "200", sets("true", "X-Origin-Token", "a")),
		shared("event stream with a rule", "GET /", "200 | Content-Type: text/event-stream", ttlRule),
		notStored("event stream", "200 | Content-Type: Text/Event-Stream; charset=utf-8", defaultTTL),
		notStored("event stream with a validator", `200 | Content-Type: text/event-stream | Cache-Control: no-cache | ETag: "1"`),
		notStored("multipart stream", "200 | Content-Type: multipart/x-mixed-replace;boundary=a", defaultTTL),
	))
}

func TestResponsesToIdentifiedRequestsNeedPermissionToBeShared(t *testing.T) {
	type changes = []func(*zone.Zone)
	ttlRule := cacheRule("true", zone.Parameters{TTL: oneMinute})
	var cases []cacheCase
	for _, credential := range []string{" | Cookie: id=", " | X-Api-Key: ", "?access_token=", " | Authorization: Basic a | Cookie: id="} {
		alice, bob := "GET /"+credential+"alice", "GET /"+credential+"bob"
		ignoreQuery := policy(zone.CachePolicy{QueryMode: "none"})
		for _, header := range []string{
			"Cache-Control: max-age=60", "Expires: now+60", "CDN-Cache-Control: max-age=60",
			"Cache-Control: max-age=60, must-revalidate", `Cache-Control: no-cache | ETag: "1"`,
		} {
			response := "200 | " + header
			cases = append(cases, cacheCase{credential + header, changes{ignoreQuery}, []turn{
				{ask: alice, origin: response + " | body=alice", want: "uri-miss | body=alice"},
				{ask: bob, origin: response + " | body=bob", want: "uri-miss | body=bob"},
				{origin: response + " | body=anyone", want: "uri-miss | stored | body=anyone"},
				{ask: alice, origin: response + " | body=alice", want: "request | body=alice"},
			}})
		}
		for _, directives := range []string{"public, max-age=60", "s-maxage=60"} {
			cases = append(cases, cacheCase{credential + directives, changes{ignoreQuery}, []turn{
				{ask: alice, origin: "200 | Cache-Control: " + directives, want: "uri-miss | stored"},
				{ask: bob, want: "hit"},
				{want: "hit"},
			}})
		}
	}
	const alice = "GET / | Cookie: id=alice"
	runCacheCases(t, append(cases,
		cacheCase{"a 304 withdraws public", nil, []turn{
			{origin: `200 | Cache-Control: public, max-age=1 | ETag: "1"`, want: "uri-miss | stored"},
			{wait: 2, ask: alice, origin: "304 | Cache-Control: max-age=60 | X-Name: alice", want: "stale | X-Name: alice"},
			{origin: "200", want: "uri-miss | -X-Name"},
		}},
		cacheCase{"a ttl rule does not cover errors", changes{ttlRule}, []turn{
			{ask: alice, origin: "404 | Cache-Control: max-age=60", want: "uri-miss"},
			{origin: "200", want: "uri-miss | stored"},
			{ask: alice, want: "hit"},
		}},
		cacheCase{"a rule without ttl", changes{cacheRule("true", zone.Parameters{StaleIfError: oneMinute})}, []turn{
			{ask: alice, origin: "200 | Cache-Control: max-age=60", want: "uri-miss"},
			{origin: "200", want: "uri-miss"},
		}},
	))
}

func TestCoalescingSeparatesUsers(t *testing.T) {
	for _, c := range []struct{ leader, waiter, cacheControl string }{
		{"Accept: */*", "Cookie: bob", ""},
		{"Cookie: alice", "Accept: */*", ""},
		{"Cookie: alice", "Cookie: bob", ""},
		{"Cookie: alice", "Accept: */*", "no-cache"},
		{"Accept: */*", "Cookie: bob", "max-age=0"},
		{"Cookie: alice", "Accept: */*", "max-age=60"},
		{"Cookie: alice", "Cookie: bob", "max-age=60"},
		{"Accept: */*", "Cookie: bob", "max-age=60"},
	} {
		arrived, release := make(chan struct{}, 2), make(chan struct{})
		o, _ := gatedOrigin(t, func(n int64, w http.ResponseWriter, r *http.Request) {
			if n == 1 { // an expired public response lets requests with cookies collapse
				w.Header().Set("Cache-Control", "public, max-age=1")
				w.Header().Set("Age", "5")
				w.Header().Set("Etag", `"0"`)
				return
			}
			arrived <- struct{}{}
			<-release
			w.Header().Set("Cache-Control", c.cacheControl)
			w.Header().Set("Etag", `"1"`)
			io.WriteString(w, "page for "+r.Header.Get("Cookie"))
		})
		store := cache.New(cache.MinMemory)
		n := startNode(t, func(c *Config) { c.Cache = store })
		n.publish(site(o.address(), policy(zone.CachePolicy{DefaultTTL: oneMinute})))
		n.get("/")
		bodies := make(chan string, 2)
		go func() { bodies <- n.get("/", c.leader).body }()
		<-arrived
		go func() { bodies <- n.get("/", c.waiter).body }()
		testwait.Until(t, "the second request to wait", func() bool { return store.Stats().Collapsed == 1 })
		close(release)
		if a, b := <-bodies, <-bodies; a == b {
			t.Errorf("%+v: both clients got %q", c, a)
		}
	}
}

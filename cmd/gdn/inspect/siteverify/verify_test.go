package siteverify

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// reply returns a handler with a fixed response. In a header or the body, {n} counts the requests, and
// {port} is the server's.
func reply(status int, body string, headers ...string) http.HandlerFunc {
	var n atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) {
		local := url.URL{Host: fmt.Sprint(r.Context().Value(http.LocalAddrContextKey))}
		fill := strings.NewReplacer("{n}", fmt.Sprint(n.Add(1)), "{port}", local.Port()).Replace
		if status == statusClosed {
			panic(http.ErrAbortHandler)
		}
		for _, line := range headers {
			name, value, _ := strings.Cut(line, ": ")
			w.Header().Add(name, fill(value))
		}
		w.WriteHeader(status)
		io.WriteString(w, fill(body)) //nolint:errcheck // the comparison would show a failure
	}
}

func serve(t *testing.T, h http.Handler) *url.URL {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	address, err := ParseAddress(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	return address
}

func logLine(request string, status int) string {
	return fmt.Sprintf("192.0.2.1 - - [31/Dec/2026:00:40:01 +0000] \"%s HTTP/1.1\" %d 5 \"-\" \"curl/8.0\"\n", request, status)
}

func verify(t *testing.T, old, node http.Handler, log string, o Options) *Report {
	t.Helper()
	o.Host, o.Old, o.Node, o.Timeout = "example.com", serve(t, old), serve(t, node), time.Minute
	r, err := Run(t.Context(), []Log{{"access.log", strings.NewReader(log)}}, o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func messages(groups []*Group) string {
	var all []string
	for _, g := range groups {
		all = append(all, g.Code+": "+g.Message)
	}
	return strings.Join(all, "\n")
}

// orMissing responds with 404 to the request for a page that does not exist.
func orMissing(h http.HandlerFunc) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", h)
	mux.Handle(missingPath, http.NotFoundHandler())
	return mux
}

func TestJudgement(t *testing.T) {
	const nginx404 = "<html>\r\n<head><title>404 Not Found</title></head>\r\n<body>\r\n<center><h1>404 Not Found</h1></center>"
	const html = "Content-Type: text/html"
	ok := func(headers ...string) http.HandlerFunc { return reply(200, "page", headers...) }
	to := func(status int, location string) http.HandlerFunc { return reply(status, "", "Location: "+location) }
	cors := func(w http.ResponseWriter, r *http.Request) {
		w.Header()[allowOrigin] = r.Header["Origin"]
		ok()(w, r)
	}
	slash := func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/") {
			to(301, r.URL.Path+"/")(w, r)
			return
		}
		ok()(w, r)
	}
	rejectsDots := func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "..") {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		ok()(w, r)
	}
	for name, tc := range map[string]struct {
		old, node http.HandlerFunc
		want      string // the only difference, or "" for none
		path      string
	}{
		"lost password":       {old: reply(401, ""), node: ok(), want: "public: the old server requires a password"},
		"lost block":          {old: reply(statusClosed, ""), node: ok(), want: "public: the old server refuses"},
		"lost sign-in":        {old: to(302, "/oauth2/start"), node: ok(), want: "public: the old server redirects to a sign-in"},
		"hidden file":         {old: reply(404, ""), node: ok(), want: "public: the old server has no such page"},
		"lost allow list":     {old: reply(403, ""), node: reply(401, ""), want: "status: 403 becomes 401"},
		"HSTS for subdomains": {old: ok(), node: ok(strictTransport + ": max-age=63072000; includeSubDomains"), want: "header: " + strictTransport + " is added"},
		"lost page":           {old: ok(), node: reply(404, ""), want: "status: 200 becomes 404"},
		"wrong destination":   {old: to(301, "/new?a=1"), node: to(308, "/new"), want: "redirect: the redirect leads elsewhere"},
		"lost upgrade":        {old: to(301, "https://example.com/a"), node: to(301, "/a"), want: "redirect: the redirect leads elsewhere"},
		"permanent redirect":  {old: to(302, "/new"), node: to(308, "/new"), want: "redirect: a temporary redirect becomes permanent"},
		"lost slash":          {old: slash, node: reply(404, ""), want: "redirect: 301 becomes 404"},
		"page without slash":  {old: slash, node: ok(html), want: "redirect: 301 becomes 200"},
		"dots reach a secret": {old: reply(403, ""), node: ok(), path: "/a/%2e%2e/admin", want: "public: the old server refuses"},
		"valid URL rejected":  {old: ok(), node: reply(400, ""), want: "status: 200 becomes 400"},
		"wrong file":          {old: reply(200, "v = 1"), node: reply(200, "v = 2"), want: "content: the body differs"},
		"wrong stripping":     {old: reply(200, "{n} /users"), node: reply(200, "{n} /api/users"), want: "content: the body differs"},
		"wrong fallback":      {old: reply(404, "<p>a", html), node: reply(404, "<p>b", html), want: "content: the error page"},
		"wrong type":          {old: ok("Content-Type: application/json"), node: ok(), want: "content: the body becomes text/plain"},
		"lost error page":     {old: reply(404, "<h1>Lost?</h1>", html), node: reply(404, "404 Not Found\n"), want: "content: the error page"},
		"lost header":         {old: ok("X-Frame-Options: DENY"), node: ok(), want: "header: X-Frame-Options is lost"},
		"leaked header":       {old: ok(), node: ok("X-Powered-By: PHP"), want: "header: X-Powered-By is added"},
		"literal variable":    {old: ok("X-Id: {n}"), node: ok("X-Id: $request_id"), want: "header: X-Id has another value"},
		"cookie path":         {old: ok("Set-Cookie: s={n}; Path=/"), node: ok("Set-Cookie: s={n}; Path=/api"), want: "header: Set-Cookie has another"},
		"lost CORS":           {old: ok(allowOrigin + ": https://a.example"), node: ok(), want: "header: " + allowOrigin + " is lost"},
		"wrong lifetime":      {old: ok("Cache-Control: max-age=3600"), node: ok("Cache-Control: max-age=60"), want: "caching: the caching changes"},
		"stored error":        {old: reply(404, ""), node: reply(404, "", "Cache-Control: max-age=60"), want: "caching: browsers may store an error"},
		"dead origin":         {old: reply(502, ""), node: reply(502, ""), want: "unanswered: the old server cannot reach its origin"},

		"own port and 308":    {old: to(301, "http://example.com:{port}/a%7Cb"), node: to(308, "/a|b")},
		"nonce in redirect":   {old: to(302, "/login?state={n}"), node: to(302, "/login?state=x{n}")},
		"prefix, no slash":    {old: slash, node: reply(200, "other")},
		"alias, no slash":     {old: reply(404, ""), node: slash},
		"stock error page":    {old: reply(404, nginx404, html), node: reply(404, "404 Not Found\nRequest ID: {n}")},
		"scanner":             {old: reply(403, ""), node: reply(404, ""), path: "/wp-login.php"},
		"lost private page":   {old: reply(401, ""), node: reply(404, ""), want: "status: 401 becomes 404"},
		"dotfile":             {old: reply(403, ""), node: reply(404, ""), path: "/.git/config"},
		"ambiguous dots":      {old: ok(), node: reply(400, ""), path: "/a/..;/b"},
		"dots above the root": {old: rejectsDots, node: ok(), path: "/cgi-bin/.%2e/.%2e/x"},
		"realm":               {old: reply(401, "", `WWW-Authenticate: Basic realm="a"`), node: reply(401, "", `WWW-Authenticate: Basic realm="b"`)},
		"changing page":       {old: reply(200, "<p>Hello at {n}", html, "X-Id: {n}"), node: reply(200, "<p>Hello at 1{n}", html, "X-Id: 1{n}")},
		"script type":         {old: ok("Content-Type: application/javascript"), node: ok("Content-Type: text/javascript; charset=utf-8")},
		"server's headers":    {old: ok("Server: nginx", `ETag: "1"`), node: ok("X-Content-Type-Options: nosniff", "Cache-Control: no-cache")},
		"spelled lifetime":    {old: ok("Cache-Control: max-age=60", "Cache-Control: public"), node: ok("Cache-Control: public,max-age=60")},
		"CORS when asked":     {old: ok(allowOrigin + ": https://a.example"), node: cors},
		"header beside ours":  {old: ok("X-Tier: app", "X-Tier: edge"), node: ok("X-Tier: edge")},
	} {
		t.Run(name, func(t *testing.T) {
			r := verify(t, orMissing(tc.old), orMissing(tc.node), logLine("GET "+cmp.Or(tc.path, "/api/users"), 404), Options{})
			got := messages(r.Differences)
			if len(r.Differences) > 1 || !strings.HasPrefix(got, tc.want) || (got == "") != (tc.want == "") {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestOnlyDistinctReadsAreSentAsTheyWereLogged(t *testing.T) {
	sent := make(chan string, 16)
	old := func(_ http.ResponseWriter, r *http.Request) {
		sent <- r.Method + " " + r.Host + r.RequestURI + " " + r.UserAgent()
	}
	log := logLine("GET //a%2fb?", 200) + "damaged\n" + logLine("GET //a%2fb?", 304) + logLine("POST /form", 200) + "cut\n" +
		logLine("GET /logout", 200) + "example.net:80 " + logLine("GET /other", 200)
	r := verify(t, http.HandlerFunc(old), reply(200, ""), log, Options{Skip: regexp.MustCompile("^/logout")})
	<-sent // the missing page
	if got := <-sent; got != "GET example.com//a%2fb? curl/8.0" || len(sent) > 0 {
		t.Errorf("the old server got %q and %d more", got, len(sent))
	}
	got := fmt.Sprint(r.Lines, r.Requests, r.Matched, r.Repeated, r.OtherMethods, r.OtherHosts, r.Skipped, r.Unreadable, " ", r.FirstUnreadable)
	if want := "7 1 1 1 1 1 1 2 access.log:2"; got != want {
		t.Errorf("got the counts %s, want %s", got, want)
	}
}

func TestPublicPagesComeFirstAndSecretsStayOut(t *testing.T) {
	old := http.NewServeMux()
	old.Handle("/", reply(200, "page", "X-Tier: edge", "X-Debug: 1"))
	old.Handle("/admin/", reply(401, ""))
	log := logLine("GET /admin/?token=secret", 200)
	for i := range 20 {
		log += logLine(fmt.Sprintf("GET /posts/%d", i), 200)
	}
	r := verify(t, old, reply(200, "page"), log, Options{SendSecrets: true, Sample: 3, Ignore: []string{"x-debug"}})
	if len(r.Differences) != 2 || r.Differences[0].Code != Public || r.Differences[0].Examples[0].Request != "GET /admin/?…" {
		t.Fatalf("got %s", messages(r.Differences))
	}
	if g := r.Differences[1]; g.Requests != 3 || len(g.Examples) != 1 || g.Examples[0].Similar != 2 || r.Skipped != 17 || r.Unreached != 1 {
		t.Errorf("got %+v in %+v", g, r)
	}
}

func TestCredentialsAddAComparisonAndHideNone(t *testing.T) {
	old := func(w http.ResponseWriter, r *http.Request) {
		if r.Header["Authorization"] == nil {
			w.WriteHeader(http.StatusUnauthorized)
		}
		io.WriteString(w, "private") //nolint:errcheck // the comparison would show a failure
	}
	r := verify(t, http.HandlerFunc(old), reply(200, "other"), logLine("GET /", 200), Options{Header: http.Header{"Authorization": {"Basic YTpi"}}})
	if len(r.Differences) != 2 || r.Differences[0].Code != Public || strings.Contains(r.Differences[1].Examples[0].Old, "private") || r.Unreached != 0 {
		t.Errorf("got %s in %+v", messages(r.Differences), r)
	}
}

func TestRateLimitOfNginxIsNoDifference(t *testing.T) {
	r := verify(t, orMissing(reply(503, "")), orMissing(reply(503, "", "Retry-After: 1")), logLine("GET /login", 200), Options{})
	if got := messages(r.Differences); !strings.HasPrefix(got, "unanswered: the old server returns 503") {
		t.Errorf("got %q, want the advice to lower the rate", got)
	}
}

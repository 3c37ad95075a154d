package drill

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"
)

// An application responds to a request. random supplies the parts that vary between responses.
type application func(w http.ResponseWriter, r *http.Request, random *rand.Rand)

// serve starts an origin that responds after 15 to 45 ms, and returns its address.
func (d *drill) serve(app application) string {
	var mu sync.Mutex
	seeds := d.newRandom()
	return d.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		random := split(seeds)
		mu.Unlock()
		r = r.WithContext(d.ctx) // an application finishes a request even if its client has left
		d.received.add(r)
		switch {
		case !pause(r.Context(), between(random, 15*time.Millisecond, 45*time.Millisecond)):
		case d.tally.inOutage(time.Now()):
			http.Error(w, "restarting", http.StatusServiceUnavailable)
		default:
			app(w, r, random)
		}
	})
}

// except returns app with another application for the requests whose "METHOD /path" matches pattern.
func (app application) except(pattern string, other application) application {
	matcher := regexp.MustCompile(pattern)
	return func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		if matcher.MatchString(r.Method + " " + r.URL.Path) {
			other(w, r, random)
		} else {
			app(w, r, random)
		}
	}
}

func (app application) slowerBy(delay time.Duration) application {
	return func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		if pause(r.Context(), delay) {
			app(w, r, random)
		}
	}
}

// failing returns app with a share of its responses replaced by 500.
func (app application) failing(share float64) application { return app.failingWith(500, share) }

func (app application) failingWith(code int, share float64) application {
	return func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		if random.Float64() < share {
			status(code)(w, r, random)
		} else {
			app(w, r, random)
		}
	}
}

// from returns app until a time, and then the other application.
func (app application) from(start time.Time, other application) application {
	return func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		if time.Now().Before(start) {
			app(w, r, random)
		} else {
			other(w, r, random)
		}
	}
}

func status(code int) application {
	return func(w http.ResponseWriter, _ *http.Request, _ *rand.Rand) { http.Error(w, http.StatusText(code), code) }
}

func fixed(contentType, body string) application {
	return func(w http.ResponseWriter, _ *http.Request, _ *rand.Rand) { respond(w, contentType, body) }
}

func redirectTo(location string) application {
	return func(w http.ResponseWriter, r *http.Request, _ *rand.Rand) {
		http.Redirect(w, r, location, http.StatusFound)
	}
}

const (
	typeHTML   = "text/html; charset=utf-8"
	typeJSON   = "application/json"
	typeScript = "text/javascript"
	typeStyle  = "text/css"
)

func respond(w http.ResponseWriter, contentType, body string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Length", fmt.Sprint(len(body)))
	_, _ = io.WriteString(w, body)
}

// page returns a document with a token, a list and a footer that differ in every response.
func page(heading, banner string, random *rand.Rand) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<!doctype html><html><head><title>%s</title><meta name="csrf" content="%016x">`+
		`<link rel="stylesheet" href="/static/app.css"><script src="/static/app.js"></script></head>`+
		`<body><nav><a href="/">Home</a><a href="/pricing">Pricing</a><a href="/account">Account</a></nav>%s<main><h1>%[1]s</h1>`,
		heading, random.Uint64(), banner)
	b.WriteString(strings.Repeat("<p>"+heading+": made to last, and delivered within three working days.</p>", 15+len(heading)))
	b.WriteString("<ul>")
	for range 3 + random.IntN(3) {
		fmt.Fprintf(&b, `<li><a href="/products/%d">Also popular</a></li>`, random.IntN(200))
	}
	fmt.Fprintf(&b, "</ul></main><footer>Rendered in %d ms</footer></body></html>", 5+random.IntN(30))
	return b.String()
}

func sessionUser(r *http.Request) string {
	if c, err := r.Cookie("session"); err == nil {
		return c.Value
	}
	return ""
}

var (
	shop        = shopWith("")
	contentPath = regexp.MustCompile(`^/(|about|login|admin|reports|products/\d+|blog/post-\d+)$`)
	script      = strings.Repeat("export function render(view) { return view.mount(document.body) }\n", 60)
	style       = strings.Repeat("main > p { margin: 0 auto; max-width: 40em }\n", 40)
	welcomePage = fixed(typeHTML, "<!doctype html><html><head><title>Welcome!</title></head><body><h1>Welcome!</h1>"+
		"<p>If you see this page, the web server is installed. Further configuration is required.</p></body></html>")
)

// shopWith returns the server-rendered site, with a banner on every page.
func shopWith(banner string) application {
	return func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		path, user := r.URL.Path, sessionUser(r)
		show := func(heading string) { respond(w, typeHTML, page(heading, banner, random)) }
		cacheFor := func(seconds int) { w.Header().Set("Cache-Control", fmt.Sprint("public, max-age=", seconds)) }
		w.Header().Set("X-Powered-By", "shop")
		switch {
		case path == "/healthz":
			respond(w, "text/plain", "ok")
		case !strings.HasSuffix(r.Host, "example.com"):
			http.NotFound(w, r)
		case path == "/static/app.js":
			cacheFor(3600)
			respond(w, typeScript, script)
		case path == "/static/app.css":
			respond(w, typeStyle, style)
		case path == "/search":
			cacheFor(60)
			show("Results for " + r.URL.Query().Get("q"))
		case path == "/pricing":
			cacheFor(60)
			w.Header().Set("Vary", "Accept-Language")
			show("Prices in " + map[bool]string{false: "en", true: "de"}[r.Header.Get("Accept-Language") == "de"])
		case path == "/login" && r.Method == http.MethodPost:
			if r.PostFormValue("password") != "correct" {
				status(401)(w, r, random)
				return
			}
			http.SetCookie(w, &http.Cookie{Name: "session", Value: r.PostFormValue("user"), Path: "/", Secure: true, HttpOnly: true})
			http.Redirect(w, r, "/account", http.StatusSeeOther)
		case user == "" && (path == "/account" || path == "/checkout"):
			http.Redirect(w, r, "/login", http.StatusFound)
		case path == "/account":
			show("Account of " + user)
		case path == "/checkout" && r.Method == http.MethodPost:
			show("Order of " + user)
		case path == "/company":
			show("Page /about")
		case contentPath.MatchString(path):
			if strings.HasPrefix(path, "/products/") {
				cacheFor(30)
			}
			show("Page " + path)
		default:
			http.NotFound(w, r)
		}
	}
}

// singlePage returns its shell for every path that is not a file.
var singlePage = fixed(typeHTML, `<!doctype html><html><head><title>App</title><script src="/assets/main.js"></script>`+
	`</head><body><div id="root"></div><noscript>This application needs JavaScript.</noscript></body></html>`).
	except(`^GET /assets/main\.js$`, fixed(typeScript, script))

// brochure is a small site that has every page under /guide.
var brochure = status(404).except(`^(GET|HEAD) /(guide/.*)?$`, func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
	respond(w, typeHTML, page("Guide "+r.URL.Path, "", random))
})

// service is the API. The edge adds Access-Control-Allow-Origin to its responses.
var service application = func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
	user := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	if strings.HasPrefix(r.URL.Path, "/api/") {
		user = sessionUser(r)
	}
	reply := func() {
		respond(w, typeJSON, fmt.Sprintf(`{"for":%q,"request":"%016x","items":[%s1]}`,
			user+" "+r.URL.RequestURI(), random.Uint64(), strings.Repeat("1024,", 20+random.IntN(10))))
	}
	switch path := r.URL.Path; {
	case r.Method == http.MethodOptions:
		w.Header().Set("Access-Control-Allow-Headers", "authorization")
		w.WriteHeader(http.StatusNoContent)
	case path == "/v1/status", path == "/healthz", path == "/webhooks/payments" && r.Method == http.MethodPost:
		reply()
	case !strings.HasPrefix(path, "/v1/") && !strings.HasPrefix(path, "/api/"):
		http.NotFound(w, r)
	case user == "":
		status(401)(w, r, random)
	case path == "/v1/events":
		if pause(r.Context(), between(random, 5*time.Second, 25*time.Second)) {
			reply()
		}
	case path == "/v1/socket" && r.Header.Get("Upgrade") == "websocket":
		echo(w)
	default:
		reply()
	}
}

// echo accepts a WebSocket and returns its bytes. Nodes do not parse the frames.
func echo(w http.ResponseWriter) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	_, _ = io.Copy(conn, buffered.Reader)
}

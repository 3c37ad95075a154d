// Package console serves the web console. It has no privileges or state of its own: each page calls
// the HTTP API in-process as the signed-in user. Run make generate after editing a .templ file.
package console

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"

	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// root is the path under which the console is served.
const root = remedy.ConsoleRoot

// Config configures the console. The zero value serves it with sign-in by token and by link.
type Config struct {
	// Disabled (GUARDYN_CONSOLE=off) serves only the API.
	Disabled bool
	// URL (GUARDYN_CONSOLE_URL) is the scheme and host that browsers use. OIDC requires it.
	URL  string
	OIDC OIDCConfig
	// Resolvers and Network serve the checks of the Overview page, as in doctor.Checker.
	Resolvers []netip.AddrPort
	Network   network.Network
}

// Check validates c without contacting the identity provider.
func (c Config) Check() error {
	u, err := url.Parse(c.origin())
	if c.URL != "" && (err != nil || u.Host == "" || c.origin() != "http://"+u.Host && c.origin() != "https://"+u.Host) {
		return fmt.Errorf("GUARDYN_CONSOLE_URL must be a URL without a path, such as https://edge.example.com, got %q", c.URL)
	}
	return c.OIDC.check(c.URL)
}

func (c Config) origin() string { return strings.TrimSuffix(strings.TrimSuffix(c.URL, "/"), root) }

// SignInURL returns the page that one-time links point to, or "" if the console is disabled.
func (c Config) SignInURL() string {
	if c.Disabled {
		return ""
	}
	return c.origin() + root + "/sign-in"
}

// API is the control plane's HTTP API.
type API interface {
	http.Handler
	// ServeSession serves a request whose bearer token is the secret of a session.
	ServeSession(http.ResponseWriter, *http.Request)
}

type server struct {
	config     Config
	api        API
	sessions   *accounts.Sessions
	log        *slog.Logger
	sso        *provider // nil without OIDC
	sameOrigin http.CrossOriginProtection
	uploading  sync.Map      // IDs of the users who have a large form in flight
	uploads    chan struct{} // semaphore for large forms
	checks     checkSlots
}

// contentPolicy allows nothing inline and nothing from another host.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// New returns a handler that serves the console and passes all other paths to next. c must have
// passed Check.
func New(c Config, next API, sessions *accounts.Sessions, log *slog.Logger) http.Handler {
	if c.Disabled {
		return next
	}
	s := &server{config: c, api: next, sessions: sessions, log: log, sso: newProvider(c), uploads: make(chan struct{}, maxUploads)}
	if c.URL != "" {
		_ = s.sameOrigin.AddTrustedOrigin(c.origin()) // validated by Check
	}
	mux := http.NewServeMux()
	for _, rt := range slices.Concat(routes(), viewRoutes(), []route{{pattern: "/", get: nobody}}) {
		mux.HandleFunc(root+rt.pattern, func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, rt) })
	}
	mux.HandleFunc("GET "+root+"/static/{file}", serveAsset)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != root && !strings.HasPrefix(r.URL.Path, root+"/") {
			next.ServeHTTP(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Security-Policy", contentPolicy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		mux.ServeHTTP(w, r)
	})
}

//go:embed static
var assets embed.FS

// assetVersion changes with the content of any asset, so that browsers can cache them permanently.
var assetVersion = sync.OnceValue(func() string {
	var contents []any
	files, _ := assets.ReadDir("static") // embedded files cannot fail to read
	for _, f := range files {
		data, _ := assets.ReadFile("static/" + f.Name())
		contents = append(contents, string(data))
	}
	return fingerprint(contents...)[:10]
})

func asset(name string) string { return root + "/static/" + name + "?v=" + assetVersion() }

func serveAsset(w http.ResponseWriter, r *http.Request) {
	// During an upgrade, another control plane's page can ask for another version.
	if r.URL.Query().Get("v") == assetVersion() {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	http.ServeFileFS(w, r, assets, "static/"+r.PathValue("file"))
}

// fingerprint returns a one-way hash of values, which must not contain pointers.
func fingerprint(values ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", values))
	return base64.RawURLEncoding.EncodeToString(sum[:18])
}

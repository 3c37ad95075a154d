package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	connectTimeout = 3 * time.Second
	requestTimeout = 15 * time.Second
	// maxRedirects limits the redirects that a visit follows.
	maxRedirects = 10
	// maxURLShown limits a URL from a redirect in a report, in bytes.
	maxURLShown = 200
	userAgent   = "Mozilla/5.0 (compatible; gdn-doctor)"
)

var errHTTPSOff = errors.New("the nodes do not listen for HTTPS")

// connectError means that no node accepted a connection.
type connectError struct {
	tried []string
	// refused is set if a public address refused it, which shows that this machine has a route.
	refused bool
}

func (e *connectError) Error() string {
	if e.tried == nil {
		return "no address of a node is known to be reachable from here"
	}
	return "no node accepted a connection at " + list(e.tried, ", ")
}

func (e *connectError) step() Step {
	const fix = "check that the nodes run, and that firewalls let ports 80 and 443 through to them"
	switch {
	case e.tried == nil:
		return unchecked(e)
	case e.refused:
		return Failed.saying("%v", e).fix(fix)
	}
	return Warning.saying("could not check: %v", e).fix(fix + "; if they do, run this check from another network")
}

// connect returns a connection to the first node that accepts one.
func (z *zoneRun) connect(ctx context.Context, secure bool) (net.Conn, error) {
	failure, off := new(connectError), false
	for _, l := range z.nodes.Listeners {
		text := l.HTTP
		if secure {
			text, off = l.HTTPS, off || l.HTTPS == ""
		}
		address, err := netip.ParseAddrPort(text)
		if err != nil || address.Addr().IsLoopback() && !z.Local {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, connectTimeout)
		conn, err := network.Dial(attempt, z.Network, new(net.Dialer), "tcp", text)
		if cancel(); err == nil {
			return conn, nil
		}
		failure.tried = append(failure.tried, text)
		failure.refused = failure.refused || errors.Is(err, syscall.ECONNREFUSED) && !address.Addr().IsLoopback()
	}
	if off && failure.tried == nil {
		return nil, errHTTPSOff
	}
	return nil, failure
}

// hop is one request of a visit, with the header section of its response.
type hop struct {
	url      *url.URL
	status   int
	location *url.URL // nil unless the response is a redirect
	cached   bool
}

// visit is the path of a browser that opens a site's first page.
type visit struct {
	start *url.URL
	hops  []hop
	// loop holds the hops that repeat, if the redirects do not end.
	loop []hop
	err  error // of the request after the last hop
}

func show(u *url.URL) string { return safetext.Shorten(u.Redacted(), maxURLShown) }

// visit requests the host's first page from a node. It follows redirects to the zone's own sites.
func (h *host) visit(ctx context.Context, secure bool) (v visit) {
	v.start = &url.URL{Scheme: "http", Host: h.name.String(), Path: "/"}
	if secure {
		v.start.Scheme = "https"
	}
	jar, _ := cookiejar.New(nil) // a site may redirect until the browser returns its cookie
	for next := v.start; ; {
		var last hop
		if last, v.err = h.request(ctx, next, jar); v.err != nil {
			return v
		}
		v.hops, next = append(v.hops, last), last.location
		if next == nil || !h.serves(ctx, next) {
			return v
		}
		if len(v.hops) > maxRedirects {
			first := slices.IndexFunc(v.hops, func(earlier hop) bool { return earlier.url.String() == next.String() })
			v.loop = v.hops[max(first, 0):]
			if again := slices.IndexFunc(v.loop[1:], func(later hop) bool { return later.url.String() == next.String() }); again >= 0 {
				v.loop = v.loop[:again+1]
			}
			return v
		}
	}
}

// serves reports whether u belongs to a published site of the zone.
func (h *host) serves(ctx context.Context, u *url.URL) bool {
	name, err := zone.ParseName(u.Hostname())
	standard, isHTTP := map[string]string{"http": "80", "https": "443"}[u.Scheme]
	if err != nil || !isHTTP || u.Port() != "" && u.Port() != standard || u.User != nil || !name.Under(h.zone) {
		return false
	}
	if name == h.name {
		return true
	}
	other, err := h.readHost(ctx, name)
	return err == nil && other.proxied() && !other.unpublished()
}

func (h *host) request(ctx context.Context, u *url.URL, jar http.CookieJar) (hop, error) {
	client := http.Client{
		Jar: jar, Timeout: requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext:     func(context.Context, string, string) (net.Conn, error) { return h.connect(ctx, u.Scheme == "https") },
			TLSClientConfig: unverified(u.Hostname()), DisableKeepAlives: true, MaxResponseHeaderBytes: 256 << 10,
		},
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return hop{}, err
	}
	r.Header = http.Header{"User-Agent": {userAgent}, "Accept": {"text/html,*/*"}}
	resp, err := client.Do(r)
	if err != nil {
		return hop{}, fmt.Errorf("GET %s: %w", show(u), errors.Unwrap(err))
	}
	defer resp.Body.Close()
	result := hop{url: u, status: resp.StatusCode}
	if resp.StatusCode/100 == 3 {
		result.location, _ = resp.Location()
	}
	// The node's entry is the last one (RFC 9211 §2).
	if entries := resp.Header.Values("Cache-Status"); len(entries) > 0 {
		result.cached = strings.HasPrefix(entries[len(entries)-1], "guardyn; hit")
	}
	return result, nil
}

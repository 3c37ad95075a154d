package siteverify

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/time/rate"

	"github.com/guardyn-edge/guardyn/edge/safeguard/shape"
)

const (
	// maxBody is how much of a body is compared. Beyond it, only Content-Length is.
	maxBody = 256 << 10
	// statusClosed is nginx's status for closing the connection without a response.
	statusClosed = 444
	// defaultAgent stands in for the client of a log that does not name it.
	defaultAgent = "Mozilla/5.0 (compatible; gdn site verify)"
	// maxFailures is the number of consecutive failures after which a server counts as down.
	maxFailures = 25
)

// ParseAddress reads the address of a server: a URL without a path, or HOST[:PORT], which means HTTP
// unless the port is 443.
func ParseAddress(text string) (*url.URL, error) {
	full := text
	if !strings.Contains(text, "://") {
		full = "http://" + text
		if strings.HasSuffix(text, ":443") {
			full = "https://" + text
		}
	}
	u, err := url.Parse(strings.TrimSuffix(full, "/"))
	if err != nil || defaultPorts[u.Scheme] == "" || u.Hostname() == "" || *u != (url.URL{Scheme: u.Scheme, Host: u.Host}) {
		return nil, errors.New("write an address such as 192.0.2.1:8080 or https://192.0.2.1, without a path")
	}
	u.Host = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme]))
	return u, nil
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// server is one side of the comparison.
type server struct {
	name      string // for messages
	address   *url.URL
	host      string
	timeout   time.Duration
	transport *http.Transport
	limiter   *rate.Limiter
	failures  atomic.Int32 // consecutive
	// missing is the response for a path that does not exist.
	missing *response
}

func newServer(name string, address *url.URL, o *Options) *server {
	limit := rate.Inf
	if o.Rate > 0 {
		limit = rate.Limit(o.Rate)
	}
	return &server{
		name: name, address: address, host: o.Host, timeout: o.Timeout, limiter: rate.NewLimiter(limit, 1),
		transport: &http.Transport{
			TLSClientConfig:    &tls.Config{ServerName: o.Host, RootCAs: o.Roots, InsecureSkipVerify: o.Insecure}, //nolint:gosec // the user asked for it
			DisableCompression: true, MaxIdleConnsPerHost: workers, MaxResponseHeaderBytes: maxBody,
		},
	}
}

// request is what both servers are sent.
type request struct {
	method, target string
	header         http.Header
	// logged is the status in the log.
	logged int
	// private means that the responses may hold secrets, which a report must not quote.
	private bool
}

func newRequest(method, target, agent string) request {
	if agent == "" || !httpguts.ValidHeaderFieldValue(agent) {
		agent = defaultAgent
	}
	// A site sends its fallback page only to clients that accept HTML.
	return request{method: method, target: target, header: http.Header{"User-Agent": {agent}, "Accept": {"text/html,*/*;q=0.8"}}}
}

// with returns a copy of r with more headers.
func (r request) with(h http.Header) request {
	r.header = r.header.Clone()
	maps.Copy(r.header, h)
	return r
}

// targetURL returns a URL that net/http sends with exactly this target. It fails for the few targets that it cannot send.
func targetURL(target string) (*url.URL, error) {
	if strings.HasPrefix(target, "//") { // an opaque URL would be sent with its scheme
		return url.ParseRequestURI(target)
	}
	path, query, hasQuery := strings.Cut(target, "?")
	return &url.URL{Opaque: path, RawQuery: query, ForceQuery: hasQuery}, nil
}

// response is what a server sent.
type response struct {
	err    error // there was no response
	status int
	header http.Header
	body   []byte
	// complete means that body is the whole body. size is its full length, or -1.
	complete bool
	size     int64
	// location is the normalised destination of a redirect.
	location string
	parsed   *shape.Shape // see shape
}

func (r *response) shape() *shape.Shape {
	if r.parsed == nil {
		r.parsed = shape.Of(r.header, r.body, r.complete)
	}
	return r.parsed
}

func (s *server) fetch(ctx context.Context, r request) *response {
	got, err := s.send(ctx, r)
	if err == nil {
		s.failures.Store(0)
		return got
	}
	s.failures.Add(1)
	return &response{err: err}
}

func (s *server) send(ctx context.Context, r request) (*response, error) {
	u, err := targetURL(r.target)
	if err != nil {
		return nil, err
	}
	u.Scheme, u.Host = s.address.Scheme, s.address.Host
	if err := s.limiter.Wait(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	reply, err := s.transport.RoundTrip((&http.Request{Method: r.method, URL: u, Host: s.host, Header: r.header}).WithContext(ctx))
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return &response{status: statusClosed, header: http.Header{}, complete: true}, nil
	case errors.Is(err, context.DeadlineExceeded):
		return nil, fmt.Errorf("no response within %s", s.timeout)
	case err != nil:
		return nil, err
	}
	defer reply.Body.Close()
	got := &response{status: reply.StatusCode, header: reply.Header, size: reply.ContentLength}
	got.location = s.normalLocation(r.target, reply.Header.Get("Location"))
	endless := strings.HasPrefix(reply.Header.Get("Content-Type"), "text/event-stream")
	if r.method == http.MethodHead || endless {
		return got, nil
	}
	if got.body, err = io.ReadAll(io.LimitReader(reply.Body, maxBody)); err != nil {
		return nil, fmt.Errorf("read the body: %w", err)
	}
	if got.complete = len(got.body) < maxBody; got.complete {
		got.size = int64(len(got.body))
	}
	return got, nil
}

// normalLocation spells a destination so that equal ones compare equal. One on the same site is a path,
// also if it has the port on which this server listens during the rehearsal.
func (s *server) normalLocation(target, location string) string {
	base, err := url.Parse(s.address.Scheme + "://" + s.host + target)
	if location == "" || err != nil {
		return location
	}
	u, err := base.Parse(location)
	if err != nil {
		return location
	}
	u.Host = strings.TrimSuffix(strings.ToLower(u.Host), ":"+defaultPorts[u.Scheme])
	u.Path = cmp.Or(u.Path, "/")
	sameSite := u.Host == s.host || u.Host == net.JoinHostPort(s.host, s.address.Port())
	if sameSite && u.Scheme == s.address.Scheme {
		u.Scheme, u.Host = "", ""
	}
	return u.String()
}

package doctor

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
)

const (
	connectTimeout = 3 * time.Second
	requestTimeout = 15 * time.Second
	// maxBody limits the bytes that are read of a response, and maxRemoteBody those in the console.
	maxBody       = 8 << 20
	maxRemoteBody = 256 << 10
	// maxBodyStart limits the bytes of a body that are searched for text to show.
	maxBodyStart = 16 << 10
	// maxTextShown limits a URL or the start of a body in a report, in bytes.
	maxTextShown = 200
	userAgent    = reachcheck.DoctorAgent
)

// stage is how far a request got.
type stage int

const (
	locating stage = iota // the server to connect to
	connecting
	handshaking
	awaitingHeader
	readingBody
	complete
)

// hop is one request, with as much of its response as arrived.
type hop struct {
	url   *url.URL
	mark  string // keeps the nodes from counting the request as a visit
	stage stage
	err   error // nil if the stage is complete
	chain []*x509.Certificate

	claimsHTTPS bool // the request says that it reached a proxy over HTTPS

	status       int
	location     *url.URL // nil unless the response is a usable redirect
	cached       bool
	nodeError    bool // the response is an error that came from or through a node
	hsts         bool
	appShell     bool // the body is a page whose scripts make all its content
	cacheControl string
	text         string            // the start of the body, without markup
	digest       [sha256.Size]byte // of the start of the body
}

// request sends a GET request for u to address, on a connection of its own. jar may be nil.
func (z *zoneRun) request(ctx context.Context, address netip.AddrPort, u *url.URL, jar http.CookieJar) hop {
	return z.send(ctx, address, hop{url: u}, jar)
}

// send makes the request that result describes, and returns result with the outcome.
func (z *zoneRun) send(ctx context.Context, address netip.AddrPort, result hop, jar http.CookieJar) hop {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result.mark = reachcheck.Mark(z.nodes.MarkKey, strings.ToLower(result.url.Hostname()), time.Now())
	conn, err := result.connect(ctx, z.Network, address)
	if err != nil {
		result.err = err
		return result
	}
	defer conn.Close()
	limit := int64(maxBody)
	if z.Remote {
		limit = maxRemoteBody
	}
	result.err = result.exchange(ctx, conn, jar, limit)
	return result
}

func (h *hop) connect(ctx context.Context, n network.Network, address netip.AddrPort) (net.Conn, error) {
	h.stage = connecting
	dialCtx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := network.Dial(dialCtx, n, new(net.Dialer), "tcp", address.String())
	if err != nil || h.url.Scheme == "http" {
		return conn, err
	}
	h.stage = handshaking
	// Any certificate is accepted, so that judgeCertificate can say what is wrong with it. No request
	// carries credentials.
	secure := tls.Client(conn, &tls.Config{ServerName: h.url.Hostname(), InsecureSkipVerify: true, NextProtos: []string{"h2", "http/1.1"}})
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	h.chain = secure.ConnectionState().PeerCertificates
	return secure, nil
}

func (h *hop) exchange(ctx context.Context, conn net.Conn, jar http.CookieJar, limit int64) error {
	h.stage = awaitingHeader
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, h.url.String(), nil)
	if err != nil {
		return err
	}
	r.Header = http.Header{"User-Agent": {userAgent}, "Accept": {"text/html,*/*"}, reachcheck.MarkHeader: {h.mark}}
	if h.claimsHTTPS {
		r.Header.Set("X-Forwarded-Proto", "https")
	}
	if jar != nil {
		for _, cookie := range jar.Cookies(h.url) {
			r.AddCookie(cookie)
		}
	}
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	transport := http.Transport{
		DialContext: dial, DialTLSContext: dial, ForceAttemptHTTP2: true, DisableKeepAlives: true, MaxResponseHeaderBytes: 256 << 10,
	}
	resp, err := transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if jar != nil {
		jar.SetCookies(h.url, resp.Cookies())
	}
	h.readHeader(resp)

	// A browser ignores the body of a redirect, and an event stream has no end.
	isStream := strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream")
	if h.location == nil && !isStream {
		h.stage = readingBody
		if err := h.readBody(io.LimitReader(resp.Body, limit)); err != nil {
			return err
		}
	}
	h.stage = complete
	return nil
}

var (
	positiveMaxAge = regexp.MustCompile(`(?i)max-age="?0*[1-9]`)
	markup         = regexp.MustCompile(`(?is)<(?:style|script)\b.*?(?:</(?:style|script)>|$)|<[^>]*>`)
	scriptFile     = regexp.MustCompile(`(?i)<script\b[^>]*\bsrc=`)
	notContent     = regexp.MustCompile(`(?is)<title\b.*?</title>|<noscript\b.*?</noscript>`)
)

func (h *hop) readHeader(resp *http.Response) {
	h.status = resp.StatusCode
	h.nodeError = h.status >= http.StatusBadRequest && resp.Header.Get("X-Guardyn-Request-Id") != ""
	h.cacheControl = resp.Header.Get("Cache-Control")
	h.hsts = h.chain != nil && positiveMaxAge.MatchString(resp.Header.Get("Strict-Transport-Security"))
	if h.status/100 == 3 {
		h.location, _ = resp.Location() // judgeResponse reports a missing or invalid one
	}
	// The node's entry is the last one (RFC 9211 §2).
	if entries := resp.Header.Values("Cache-Status"); len(entries) > 0 {
		h.cached = strings.HasPrefix(entries[len(entries)-1], "guardyn; hit")
	}
}

func (h *hop) readBody(body io.Reader) error {
	start, err := io.ReadAll(io.LimitReader(body, maxBodyStart))
	h.digest = sha256.Sum256(start)
	text := html.UnescapeString(markup.ReplaceAllString(string(start), " "))
	h.text = strings.Clone(safetext.Shorten(safetext.OneLine(text, maxBodyStart), maxTextShown))
	h.appShell = isAppShell(start)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, body)
	return err
}

// isAppShell reports whether a page loads a script, and has no more text than "Loading, please wait".
func isAppShell(page []byte) bool {
	const maxWords = 4
	text := markup.ReplaceAll(notContent.ReplaceAll(page, nil), []byte(" "))
	return len(page) < maxBodyStart && scriptFile.Match(page) && len(bytes.Fields(text)) <= maxWords
}

func (h hop) timedOut() bool {
	failure, ok := errors.AsType[net.Error](h.err)
	return ok && failure.Timeout()
}

func (h hop) refused() bool { return errors.Is(h.err, syscall.ECONNREFUSED) }

// noRoute reports whether this machine could not even try, as on a network without IPv6.
func (h hop) noRoute() bool {
	return errors.Is(h.err, syscall.ENETUNREACH) || errors.Is(h.err, syscall.EADDRNOTAVAIL) || errors.Is(h.err, syscall.EAFNOSUPPORT)
}

// cause describes h.err without addresses.
func (h hop) cause() string {
	text := safetext.Shorten(network.Redact(h.err), maxTextShown)
	if h.timedOut() {
		text = "timed out"
	}
	switch h.stage {
	case connecting:
		return "no connection: " + strings.TrimPrefix(text, "connect: ")
	case handshaking:
		return "the TLS handshake failed: " + text
	case awaitingHeader:
		return "no usable response: " + text
	}
	return text
}

// String describes the outcome, with the start of an error's body.
func (h hop) String() string {
	if h.stage < readingBody {
		return fmt.Sprintf("GET %s: %s", show(h.url), h.cause())
	}
	text := fmt.Sprintf("GET %s returned %d", show(h.url), h.status)
	switch {
	case h.location != nil:
		text += " to " + show(h.location)
	case h.status >= http.StatusBadRequest && h.text != "":
		text += fmt.Sprintf(" %q", h.text)
	}
	return text
}

func show(u *url.URL) string { return safetext.Shorten(u.Redacted(), maxTextShown) }

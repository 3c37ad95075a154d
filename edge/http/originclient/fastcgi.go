package originclient

import (
	"errors"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/cgi"
	"github.com/guardyn-edge/guardyn/zone"
)

// Script is what a FastCGI origin runs. Its paths are not percent-encoded, except for RequestURI.
//
// If /srv/wiki is served at /w, then /w/rest.php/v1/page has the Root /srv/wiki, the Prefix /w, the Name
// /rest.php and the PathInfo /v1/page.
type Script struct {
	// Root+Name must be a regular file. Otherwise PHP-FPM shortens the path until it finds one.
	Root, Name       string
	Prefix, PathInfo string
	// RequestURI is the visitor's target from before any rewrite. The query comes from Request.URI.
	RequestURI string
	// User is the visitor whose password the node has checked, if any.
	User string
	// Server is the node's address on the visitor's connection.
	Server netip.Addr
	// ClientPort is 0 if it is unknown, as behind a trusted proxy.
	ClientPort uint16
}

var errWrongProtocol = errors.New("a PHP application needs FastCGI origins, and nothing else can use them")

func (t *Target) usesFastCGI() bool { return t.scheme == zone.SchemeFastCGI }

// doFastCGI implements Do over FastCGI. Each request has its own connection, because an idle one would
// occupy one of PHP-FPM's few workers.
func (c *Call) doFastCGI() error {
	for {
		if c.Request.Script == nil || !c.Request.Target.usesFastCGI() {
			return errWrongProtocol
		}
		streamed, err := c.prepareFastCGI()
		if err != nil {
			return err
		}
		conn, err := c.connectFastCGI()
		if err != nil {
			if c.canceller.Cancelled() || !c.tryAgainHTTP1(err) {
				return err
			}
			continue
		}
		c.hooks.Connected(conn.RemoteAddr(), "1.0", false)
		mayRetry, err := c.attemptOn(conn, streamed)
		if !mayRetry {
			return err
		}
		if !c.failover(err) {
			return err
		}
	}
}

// connectFastCGI opens a connection. A Unix socket nearly always accepts at once, which saves the timer
// and the goroutine that waiting needs.
func (c *Call) connectFastCGI() (*conn, error) {
	if conn := c.client.dialAtOnce(c.Request.Target); conn != nil {
		return conn, nil
	}
	return c.getConn(true)
}

// prepareFastCGI encodes the request. It includes the body only if that is small and buffered.
func (c *Call) prepareFastCGI() (streamed bool, err error) {
	r := &c.Request
	c.allocateBuffers()
	c.out, err = r.appendParams(c.out[:0])
	if err != nil {
		return false, err
	}
	if r.Body != nil {
		if r.Body.stored == nil || r.ContentLength > MaxInlineBody {
			return true, nil
		}
		length := int(r.ContentLength)
		c.out = cgi.AppendStdinHeader(c.out, length)
		start := len(c.out)
		c.out = slices.Grow(c.out, length)[:start+length]
		r.Body.rewind()
		if _, err := io.ReadFull(r.Body, c.out[start:]); err != nil {
			return false, err
		}
	}
	c.out = cgi.AppendStdinHeader(c.out, 0)
	return false, nil
}

// appendParams appends the variables of RFC 3875 §4.1, and the others that PHP applications expect.
// Headers get the prefix HTTP_, so nobody can send PHP_VALUE, which would change PHP's settings.
func (r *Request) appendParams(b []byte) ([]byte, error) {
	s, authority := r.Script, r.hostHeader()
	host, port := splitAuthority(authority, r.Scheme)
	_, query, _ := strings.Cut(r.URI, "?")
	var scratch [64]byte

	p := cgi.Begin(b)
	p.Add("GATEWAY_INTERFACE", "CGI/1.1")
	p.Add("SERVER_SOFTWARE", "Guardyn")
	p.Add("SERVER_PROTOCOL", "HTTP/1.1") // the visitor's version is not in the cache key
	p.Add("SERVER_NAME", host)
	p.Add("SERVER_PORT", port) // unlike in RFC 3875 §4.1.15, because applications build their links from it
	p.Add("SERVER_ADDR", string(s.Server.AppendTo(scratch[:0])))
	p.Add("REMOTE_ADDR", string(r.Client.AppendTo(scratch[:0])))
	if s.ClientPort != 0 {
		p.Add("REMOTE_PORT", string(strconv.AppendUint(scratch[:0], uint64(s.ClientPort), 10)))
	}
	p.Add("REQUEST_METHOD", r.Method)
	p.Add("REQUEST_SCHEME", r.Scheme)
	p.Add("REQUEST_URI", s.RequestURI)
	p.Add("QUERY_STRING", query)
	p.Add("DOCUMENT_ROOT", s.Root)
	p.Add("SCRIPT_FILENAME", s.Root, s.Name)
	p.Add("SCRIPT_NAME", s.Prefix, s.Name)
	if s.PathInfo != "" {
		p.Add("PATH_INFO", s.PathInfo)
	}
	if s.User != "" {
		p.Add("AUTH_TYPE", "Basic")
		p.Add("REMOTE_USER", s.User)
	}
	if r.Scheme == "https" {
		p.Add("HTTPS", "on")
	}
	if r.Body != nil || expectsBody(r.Method) {
		p.Add("CONTENT_LENGTH", strconv.FormatInt(max(r.ContentLength, 0), 10))
	}
	if types := r.Header["Content-Type"]; len(types) > 0 {
		p.Add("CONTENT_TYPE", types[0])
	}
	p.Add("HTTP_HOST", authority)
	for name, values := range r.Header {
		if cgi.Passes(name, values) && !managedHeader(name) {
			variable := cgi.AppendName(scratch[:0], name)
			p.Add(string(variable), cgi.Value(name, values))
		}
	}
	return p.End()
}

// splitAuthority keeps the brackets of an IPv6 address, and supplies the scheme's default port.
func splitAuthority(authority, scheme string) (host, port string) {
	host = authority
	if colon := strings.LastIndexByte(authority, ':'); colon > strings.LastIndexByte(authority, ']') {
		host, port = authority[:colon], authority[colon+1:]
	}
	switch {
	case port != "":
		return host, port
	case scheme == "https":
		return host, "443"
	}
	return host, "80"
}

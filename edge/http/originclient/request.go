package originclient

import (
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// Request is a request to forward. The client derives the forwarding headers from its fields.
type Request struct {
	Target *Target
	// Scheme and Host are those that the downstream client used. URI is the path and query.
	Method, Scheme, Host, URI string
	Header                    http.Header // without hop-by-hop headers
	Zone                      string      // apex of the zone
	Client                    netip.Addr
	Chain                     []netip.Addr // forwarding chain, nearest hop first
	ContentLength             int64        // -1 if unknown
	Body                      *RequestBody // nil without a body
	// OriginHost, if set, is sent as Host.
	OriginHost string
	// Spellings holds the client's spellings of header names.
	Spellings http1.Spellings
	// Windows pays for the wide window of a distant HTTP/2 origin.
	Windows flow.Account
	// Timeout, if not 0, replaces the response header timeout, and a shorter stream idle timeout.
	Timeout time.Duration
	// Sticky keeps the client with one of the addresses of a named origin.
	Sticky bool
	// Script is nil unless the target uses FastCGI. A body must then have a known length.
	Script *Script
}

// replayable reports whether r may be sent again although the origin may have received it. That
// requires a safe method (RFC 9110 §9.2.1) and no body that can be read only once.
func (r *Request) replayable() bool {
	return (r.Body == nil || r.Body.stored != nil) && (r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions)
}

// hostHeader returns the client's Host, unless the site or the origin overrides it.
func (r *Request) hostHeader() string {
	if r.OriginHost != "" {
		return r.OriginHost
	}
	if o := r.Target.Origin; o != nil && o.HostHeader != "" {
		return o.HostHeader
	}
	if r.Target.serviceHost != "" {
		return r.Target.serviceHost
	}
	return r.Host
}

// http2URL returns a URL for which the HTTP/2 transport sends exactly r.URI as :path.
func (r *Request) http2URL() *url.URL {
	u := &url.URL{Scheme: r.Target.URLScheme(), Host: r.hostHeader(), Opaque: r.URI}
	if strings.HasPrefix(r.URI, "//") {
		u.Opaque = "//" + u.Host + r.URI // otherwise the first segment is taken for the host
	}
	return u
}

const zoneHeader = "X-Guardyn-Zone"

// LoopToken names this platform in CDN-Loop (RFC 8586).
const LoopToken = "guardyn"

// Special values for a request body length.
const (
	noBody      int64 = -1
	chunkedBody int64 = -2
)

// appendHead appends the request line and headers for the origin (RFC 9112 §3). body is the
// length in bytes, noBody or chunkedBody. Hop-by-hop headers were removed earlier, so a client
// cannot use Connection to strip the headers added here.
func (r *Request) appendHead(b []byte, body int64) []byte {
	b = append(append(append(b, r.Method...), ' '), r.URI...)
	b = append(append(append(b, " HTTP/1.1\r\nHost: "...), r.hostHeader()...), "\r\n"...)
	for name, values := range r.Header {
		if managedHeader(name) {
			continue
		}
		for _, v := range values {
			b = AppendField(b, r.Spellings.Of(name), v)
		}
	}
	if r.Target.marksCheck {
		b = append(b, CheckHeader+": 1\r\n"...)
	}
	if len(r.Header["Te"]) > 0 {
		b = append(b, "Connection: TE\r\n"...) // RFC 9110 §10.1.4
	}
	b = append(r.appendChain(append(b, "X-Forwarded-For: "...)), "\r\nX-Forwarded-Host: "...)
	b = append(append(b, r.Host...), "\r\nX-Forwarded-Proto: "...)
	b = append(append(b, r.Scheme...), "\r\nForwarded: "...)
	b = append(r.appendForwarded(b), "\r\nX-Real-Ip: "...)
	b = append(r.Client.AppendTo(b), "\r\n"+zoneHeader+": "...)
	b = append(append(b, r.Zone...), "\r\nCdn-Loop: "+LoopToken+"\r\n"...)
	switch {
	case body == chunkedBody:
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	case body > 0 || body == 0 || expectsBody(r.Method):
		b = append(strconv.AppendInt(append(b, "Content-Length: "...), max(body, 0), 10), "\r\n"...)
	}
	return append(b, "\r\n"...)
}

// managedHeader reports whether the proxy manages a header instead of copying it from the client.
func managedHeader(name string) bool {
	switch name {
	case "Host", "Content-Length", "Transfer-Encoding", "Trailer":
		return true
	}
	return false
}

// expectsBody reports whether a method is expected to have a body (RFC 9110 §8.6).
func expectsBody(method string) bool {
	return method == http.MethodPost || method == http.MethodPut || method == http.MethodPatch
}

// AppendField appends a header line. As a safeguard it skips values containing CR or LF, which
// earlier validation should have rejected.
func AppendField(b []byte, name, value string) []byte {
	if strings.IndexByte(value, '\n') >= 0 || strings.IndexByte(value, '\r') >= 0 {
		return b
	}
	return append(append(append(append(b, name...), ": "...), value...), "\r\n"...)
}

// appendChain appends the value of X-Forwarded-For.
func (r *Request) appendChain(b []byte) []byte {
	for i := len(r.Chain) - 1; i >= 0; i-- {
		b = r.Chain[i].AppendTo(b)
		if i > 0 {
			b = append(b, ", "...)
		}
	}
	return b
}

// appendForwarded appends the value of Forwarded (RFC 7239 §4).
func (r *Request) appendForwarded(b []byte) []byte {
	for i := len(r.Chain) - 1; i >= 0; i-- {
		if b = append(b, "for="...); r.Chain[i].Is4() {
			b = r.Chain[i].AppendTo(b)
		} else {
			b = append(r.Chain[i].AppendTo(append(b, `"[`...)), `]"`...)
		}
		if i > 0 {
			b = append(b, ", "...)
		}
	}
	b = append(b, ";host="...)
	if strings.Contains(r.Host, ":") {
		b = append(append(append(b, '"'), r.Host...), '"')
	} else {
		b = append(b, r.Host...)
	}
	return append(append(b, ";proto="...), r.Scheme...)
}

// http2Header returns the headers for an HTTP/2 origin request, matching those of appendHead.
func (r *Request) http2Header() http.Header {
	h := make(http.Header, len(r.Header)+8)
	for name, values := range r.Header {
		if !managedHeader(name) && name != "Upgrade" && name != "Connection" { // RFC 9113 §8.2.2
			h[name] = values
		}
	}
	for _, f := range [...]Field{
		{"X-Forwarded-For", string(r.appendChain(nil))},
		{"X-Forwarded-Host", r.Host},
		{"X-Forwarded-Proto", r.Scheme},
		{"Forwarded", string(r.appendForwarded(nil))},
		{"X-Real-Ip", r.Client.String()},
		{zoneHeader, r.Zone},
	} {
		h[f.Name] = []string{f.Value}
	}
	if r.Target.marksCheck {
		h[CheckHeader] = []string{"1"}
	}
	h["Cdn-Loop"] = append(h["Cdn-Loop"][:len(h["Cdn-Loop"]):len(h["Cdn-Loop"])], LoopToken)
	return h
}

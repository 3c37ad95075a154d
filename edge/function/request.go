package function

import (
	"cmp"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/cgi"
	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// Request is the HTTP request passed to a function.
type Request struct {
	Method string
	// Scheme is http or https, and Host is normalised. Path and Query are escaped. Query omits the
	// "?".
	Scheme, Host, Path, Query string
	// Authority is the Host header as the client sent it. It defaults to Host.
	Authority string
	// Client is the client's IP address.
	Client netip.Addr
	// Header excludes hop-by-hop headers and those reserved for the node.
	Header http.Header
	// Body is nil if the request has none. Length is its size in bytes, or negative if unknown.
	// Interrupt unblocks a pending Read. It is called at most once, from another goroutine, and
	// never after Call returns.
	Body      interface{ Read([]byte) (int, error) }
	Length    int64
	Interrupt func()
	// Attend, if not nil, starts watching for client disconnection, which must then cancel the
	// context. Call invokes it on the caller's goroutine, either before blocking on anything but
	// the body or after running for a while.
	Attend func()
	// Owner is charged for the call. Owners share the engine's slots, processors and memory.
	Owner fair.Owner
}

func sortedVariables(m map[string]string) []variable {
	out := make([]variable, 0, len(m))
	for _, name := range slices.Sorted(maps.Keys(m)) {
		out = append(out, variable{name, m[name]})
	}
	return out
}

// appendEnvironment appends the CGI variables (RFC 3875 §4.1) and common extensions as
// NUL-terminated strings, and returns their offsets. Request variables override the function's own.
//
// The protocol does not reflect what the client sent, because it is not part of the cache key.
func appendEnvironment(b []byte, own []variable, r *Request) ([]byte, []uint32) {
	offsets := make([]uint32, 0, 20+len(own)+len(r.Header))
	add := func(name, value string) {
		offsets = append(offsets, uint32(len(b)))
		b = append(b, name...)
		b = append(b, '=')
		b = append(b, value...)
		b = append(b, 0)
	}
	path, err := url.PathUnescape(r.Path)
	if err != nil || strings.IndexByte(path, 0) >= 0 {
		path = r.Path
	}
	port := "80"
	if r.Scheme == "https" {
		port = "443"
	}
	port = cmp.Or((&url.URL{Host: r.Authority}).Port(), port)
	add("GATEWAY_INTERFACE", "CGI/1.1")
	add("SERVER_SOFTWARE", "Guardyn")
	add("SERVER_PROTOCOL", "HTTP/1.1")
	add("SERVER_NAME", r.Host)
	add("SERVER_PORT", port)
	add("REQUEST_METHOD", r.Method)
	add("REQUEST_SCHEME", r.Scheme)
	if r.Query == "" {
		add("REQUEST_URI", r.Path)
	} else {
		add("REQUEST_URI", r.Path+"?"+r.Query)
	}
	add("SCRIPT_NAME", "")
	add("PATH_INFO", path)
	add("QUERY_STRING", r.Query)
	add("REMOTE_ADDR", r.Client.String())
	add("REMOTE_HOST", r.Client.String())
	if r.Scheme == "https" {
		add("HTTPS", "on")
	}
	if r.Body != nil && r.Length >= 0 {
		add("CONTENT_LENGTH", strconv.FormatInt(r.Length, 10))
	}
	if v := r.Header.Get("Content-Type"); v != "" {
		add("CONTENT_TYPE", v)
	}
	add("HTTP_HOST", cmp.Or(r.Authority, r.Host))
	for name, values := range r.Header {
		if !cgi.Passes(name, values) {
			continue
		}
		offsets = append(offsets, uint32(len(b)))
		b = cgi.AppendName(b, name)
		b = append(b, '=')
		b = append(b, cgi.Value(name, values)...)
		b = append(b, 0)
	}
	for _, v := range own {
		if !given(b, offsets, v.name) {
			add(v.name, v.value)
		}
	}
	return b, offsets
}

// given reports whether name is set by this request or reserved for request data. A function's own
// variables must not be mistaken for client input.
func given(b []byte, offsets []uint32, name string) bool {
	if strings.HasPrefix(name, "HTTP_") {
		return true
	}
	for _, at := range offsets {
		if rest, ok := strings.CutPrefix(string(b[at:min(len(b), int(at)+len(name)+1)]), name); ok && rest == "=" {
			return true
		}
	}
	return slices.Contains([]string{"AUTH_TYPE", "REMOTE_USER", "REMOTE_IDENT", "CONTENT_LENGTH", "CONTENT_TYPE", "HTTPS", "PATH_TRANSLATED"}, name)
}

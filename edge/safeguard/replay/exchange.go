package replay

import (
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/http/cookie"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
)

// exchange is a sampled request with its response.
type exchange struct {
	*traffic.Sample
	request  traffic.Request
	response traffic.Response // zero if no backend has responded, or its failure was forgotten
	client   netip.Addr       // see traffic.ClientOf
	user     string           // the request's credentials; empty if it is anonymous
	resource resource
}

// resource is a URL without its credentials.
type resource struct{ host, path, query string }

func newExchange(live *edge.View, s *traffic.Sample) *exchange {
	v := &exchange{Sample: s, request: s.Request()}
	r := &v.request
	if response := s.Response(); !s.Local && (s.Status != 0 || response.Status == 0) {
		v.response = response
	}
	v.client = traffic.ClientOf(clientOf(live, r))
	v.resource = resource{r.Host, r.Path, without(r.Query, credentialParameter)}
	v.user = userOf(r)
	return v
}

// clientOf returns the address of the client that sent r. Only a trusted proxy can name another one.
func clientOf(v *edge.View, r *traffic.Request) netip.Addr {
	if z := v.Host(r.Host); z != nil && z.TrustedProxies == nil {
		return r.Peer
	}
	return receive(v, r).request.Client
}

// userOf returns the credentials in r. If some cookies look like a session, it ignores the others,
// which can change between one user's requests.
func userOf(r *traffic.Request) string {
	var parts, others []string
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		if name != "Cookie" && credential.Header(name) {
			parts = append(append(parts, name), r.Header[name]...)
		}
	}
	if inQuery := without(r.Query, func(name string) bool { return !credentialParameter(name) }); inQuery != "" {
		parts = append(parts, inQuery)
	}
	for name, value := range cookie.All(r.Header["Cookie"]) {
		switch {
		case traffic.Tracking(name):
		case credential.Header(name):
			parts = append(parts, name, value)
		default:
			others = append(others, name, value)
		}
	}
	if len(parts) == 0 {
		parts = others
	}
	return strings.Join(parts, "\x00")
}

func credentialParameter(name string) bool { return credential.InRequest(nil, name, nil) }

// parameter decodes one parameter of a query.
func parameter(pair string) (name, value string) {
	name, value, _ = strings.Cut(pair, "=")
	return unescape(name), unescape(value)
}

func unescape(s string) string {
	if decoded, err := url.QueryUnescape(s); err == nil {
		return decoded
	}
	return s
}

// without returns query without the parameters whose names drop selects.
func without(query string, drop func(name string) bool) string {
	if query == "" {
		return ""
	}
	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		name, _ := parameter(pair)
		return drop(name)
	}), "&")
}

func (v *exchange) reads() bool {
	m := v.request.Method
	return m == http.MethodGet || m == http.MethodHead || m == http.MethodOptions
}

func mediaType(h http.Header) string {
	media, _, _ := strings.Cut(h.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(media))
}

func isHTML(h http.Header) bool {
	media := mediaType(h)
	return media == "text/html" || media == "application/xhtml+xml"
}

// static reports whether the response is a script, style sheet, font or media file.
func (v *exchange) static() bool {
	switch kind, subtype, _ := strings.Cut(mediaType(v.response.Header), "/"); kind {
	case "image", "font", "audio", "video":
		return true
	default:
		return subtype == "css" || subtype == "wasm" || strings.HasSuffix(subtype, "javascript") || strings.Contains(subtype, "font")
	}
}

// tokens splits a header that is a comma-separated list, in lower case.
func tokens(h http.Header, name string) (all []string) {
	for part := range strings.SplitSeq(strings.ToLower(strings.Join(h[name], ",")), ",") {
		if part = strings.TrimSpace(part); part != "" {
			all = append(all, part)
		}
	}
	return all
}

// reuse is how widely a Cache-Control header lets caches reuse a response.
type reuse int

const (
	reuseNever reuse = iota // by shared caches
	reuseUnstated
	reuseFresh // it has a lifetime, which may be meant for the user's browser
	reusePublic
)

func reuseOf(h http.Header, name string) reuse {
	r := reuseUnstated
	for _, directive := range tokens(h, name) {
		switch key, value, _ := strings.Cut(directive, "="); {
		case key == "private" || key == "no-store" || key == "no-cache":
			return reuseNever
		case key == "public" || key == "immutable" || key == "s-maxage" && value != "0":
			r = reusePublic
		case key == "max-age" && value != "0":
			r = max(r, reuseFresh)
		}
	}
	return r
}

// looksPublic reports whether the backend gave a sign that the response is the same for all users.
func (v *exchange) looksPublic() bool {
	h := v.response.Header
	return reuseOf(h, "Cache-Control") == reusePublic || reuseOf(h, "Cdn-Cache-Control") >= reuseFresh ||
		v.static() && !slices.Contains(tokens(h, "Cache-Control"), "private")
}

// markedPrivate reports whether the backend forbids shared caches to reuse the response.
func (v *exchange) markedPrivate() bool {
	return reuseOf(v.response.Header, "Cache-Control") == reuseNever
}

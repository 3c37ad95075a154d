package cache

import (
	"net/http"
	"slices"
	"strings"
)

// maxVary is the maximum number of Vary headers in a cacheable response.
const maxVary = 16

// varied is a header listed in Vary and its value in the original request (RFC 9111 §4.1).
type varied struct{ name, value string }

// selectedBy parses Vary. ok is false if it lists "*", too many headers, or a header that the node
// generates per client. A response with Content-Encoding always varies on Accept-Encoding.
func selectedBy(h http.Header) (names []string, ok bool) {
	for _, v := range h["Vary"] {
		for part := range strings.SplitSeq(v, ",") {
			name := http.CanonicalHeaderKey(strings.Trim(part, " \t"))
			switch name {
			case "":
			case "*", "X-Forwarded-For", "Forwarded", "X-Real-Ip", "Cdn-Loop":
				return nil, false
			case "Host", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Guardyn-Zone":
				// These are already covered by the cache key.
			default:
				names = append(names, name)
			}
		}
	}
	if len(h["Content-Encoding"]) > 0 {
		names = append(names, "Accept-Encoding")
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names, len(names) <= maxVary
}

// valuesOf returns the normalised values of the named request headers.
func valuesOf(names []string, h http.Header) []varied {
	if len(names) == 0 {
		return nil
	}
	out := make([]varied, len(names))
	for i, name := range names {
		out[i] = varied{name, strings.Clone(selecting(name, h))}
	}
	return out
}

// selecting normalises a request header for Vary matching (RFC 9111 §4.1). It joins lines, trims
// whitespace around commas and reduces Accept-Encoding to a set of codings. It does not allocate
// for a single line that needs no trimming.
func selecting(name string, h http.Header) string {
	values := h[name]
	if len(values) == 0 {
		if name == "Accept-Encoding" {
			return codings[0]
		}
		return "\x00" // distinguishes absent from empty
	}
	if name == "Accept-Encoding" {
		if n, ok := acceptedCodings(values); ok {
			return codings[n]
		}
	}
	v := values[0]
	if len(values) > 1 {
		v = strings.Join(values, ",")
	}
	if !strings.Contains(v, ", ") && !strings.Contains(v, " ,") && !strings.Contains(v, "\t") {
		return v
	}
	parts := strings.Split(v, ",")
	for i := range parts {
		parts[i] = strings.Trim(parts[i], " \t")
	}
	return strings.Join(parts, ",")
}

// Matches reports whether the request headers h match o's Vary values.
func (o *Object) Matches(h http.Header) bool {
	for i := range o.vary {
		if v := &o.vary[i]; selecting(v.name, h) != v.value {
			return false
		}
	}
	return true
}

// codings maps a bit set of content codings to its normalised text.
var codings = func() (sets [16]string) {
	for n := range sets {
		var names []string
		for bit, name := range [...]string{"br", "deflate", "gzip", "zstd"} {
			if n&(1<<bit) != 0 {
				names = append(names, name)
			}
		}
		sets[n] = strings.Join(names, ",")
	}
	return sets
}()

// acceptedCodings parses Accept-Encoding into a bit set (RFC 9110 §12.5.3). ok is false if the
// header has "*" or rejects identity, which the set cannot represent.
func acceptedCodings(values []string) (set int, ok bool) {
	for _, v := range values {
		for v != "" {
			var part string
			part, v, _ = strings.Cut(v, ",")
			name, parameters, _ := strings.Cut(part, ";")
			name = strings.Trim(name, " \t")
			accepted := !refused(parameters)
			bit := -1
			switch {
			case strings.EqualFold(name, "br"):
				bit = 0
			case strings.EqualFold(name, "deflate"):
				bit = 1
			case strings.EqualFold(name, "gzip") || strings.EqualFold(name, "x-gzip"):
				bit = 2
			case strings.EqualFold(name, "zstd"):
				bit = 3
			case name == "*", strings.EqualFold(name, "identity") && !accepted:
				return 0, false
			}
			if bit >= 0 && accepted {
				set |= 1 << bit
			}
		}
	}
	return set, true
}

// refused reports whether parameters specifies q=0 (RFC 9110 §12.4.2).
func refused(parameters string) bool {
	p := strings.Trim(parameters, " \t")
	if len(p) < 3 || p[0]|0x20 != 'q' || p[1] != '=' {
		return false
	}
	return strings.Trim(p[2:], "0.") == ""
}

package compress

import (
	"net/http"
	"strings"
)

// etagMarker precedes the coding in the entity tag of a compressed response.
const etagMarker = "-gdn-"

// encodedETag returns the entity tag for h's representation in coding c, or "" if h has no strong
// tag. The result is weak because the compressed bytes depend on when the stream was flushed. Its
// suffix lets restoreETags recover the origin's strong tag, which If-Match needs.
func encodedETag(h http.Header, c Coding) string {
	tag := h.Get("Etag")
	if !isStrong(tag) {
		return ""
	}
	return "W/" + tag[:len(tag)-1] + etagMarker + c.String() + `"`
}

// isStrong reports whether tag is a strong entity tag (RFC 9110 §8.8.3).
func isStrong(tag string) bool { return len(tag) >= 2 && tag[0] == '"' && tag[len(tag)-1] == '"' }

// restoreETags reverses encodedETag for each tag of coding c in the named request header.
func restoreETags(h http.Header, name string, c Coding) {
	list := strings.Join(h[name], ", ")
	if !strings.Contains(list, etagMarker) {
		return
	}
	// Tags cannot contain quotes, so the odd elements are their contents.
	parts := strings.Split(list, `"`)
	for i := 1; i < len(parts)-1; i += 2 {
		if tag, ok := strings.CutSuffix(parts[i], etagMarker+c.String()); ok {
			parts[i-1], parts[i] = strings.TrimSuffix(parts[i-1], "W/"), tag
		}
	}
	h[name] = []string{strings.Join(parts, `"`)}
}

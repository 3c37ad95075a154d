package compress

import (
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// minLength is the size of the smallest body worth compressing, in bytes.
const minLength = 512

// Eligible reports whether a representation with these headers may be compressed. length is its
// size, or -1 if unknown.
func Eligible(h http.Header, length int64) bool {
	types := h["Content-Type"]
	return Worthwhile(types, length) && transformable(h) && !(needsStrongETag(types[0]) && isStrong(h.Get("Etag")))
}

// Worthwhile is the part of Eligible that depends only on the values of Content-Type and the length.
func Worthwhile(contentTypes []string, length int64) bool {
	tooSmall := 0 <= length && length < minLength
	return !tooSmall && len(contentTypes) == 1 && compressible(contentTypes[0])
}

// needsStrongETag reports whether a media type is a calendar or contact, whose entity tag must stay
// strong and equal to its getetag property (RFC 4791 §5.3.4, RFC 6352 §6.3.2.3).
func needsStrongETag(contentType string) bool {
	switch mediaType(contentType) {
	case "text/calendar", "application/calendar+json", "application/calendar+xml",
		"text/vcard", "text/x-vcard", "text/directory", "application/vcard+json", "application/vcard+xml":
		return true
	}
	return false
}

func mediaType(contentType string) string {
	media, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(http1.Trim(media))
}

// transformable reports whether the headers allow a change of coding.
func transformable(h http.Header) bool {
	for name, values := range h {
		switch name {
		case "Content-Encoding", "Trailer":
			return false
		case "Cache-Control", "Cdn-Cache-Control":
			if http1.Lists(values, "no-transform") {
				return false
			}
		case "Etag":
			// encodedETag cannot mark an unquoted tag. A client that sent it in If-Range would append
			// uncompressed bytes to its compressed copy.
			if len(values) > 0 && !strings.HasPrefix(values[0], "W/") && !isStrong(values[0]) {
				return false
			}
		case "X-Accel-Buffering":
			if http1.Lists(values, "no") {
				return false
			}
		default:
			if coversBody(name) {
				return false
			}
		}
	}
	return true
}

// coversBody reports whether a header holds a digest or signature that compression would break.
func coversBody(name string) bool {
	switch name {
	case "Content-Digest", "Repr-Digest", "Digest", "Content-Md5", "Signature", "Docker-Content-Digest", "X-Goog-Hash":
		return true
	}
	return strings.HasPrefix(name, "X-Amz-Checksum-")
}

// compressible reports whether a media type shrinks well and is not a stream of messages.
func compressible(contentType string) bool {
	media := mediaType(contentType)
	switch media {
	case "text/event-stream", "application/connect+json", "application/stream+json":
		return false
	case "application/json", "application/javascript", "application/x-javascript", "application/xml", "application/yaml",
		"application/wasm", "application/vnd.ms-fontobject", "font/ttf", "font/otf",
		"image/bmp", "image/x-icon", "image/vnd.microsoft.icon":
		return true
	}
	return !strings.HasPrefix(media, "application/grpc") &&
		(strings.HasPrefix(media, "text/") || strings.HasSuffix(media, "+json") || strings.HasSuffix(media, "+xml"))
}

var varyAcceptEncoding = []string{"Accept-Encoding"}

// addVary adds Accept-Encoding to Vary. The existing values may belong to a cached object.
func addVary(h http.Header) {
	switch vary := h["Vary"]; {
	case len(vary) == 0:
		h["Vary"] = varyAcceptEncoding
	case !http1.Lists(vary, "accept-encoding") && !http1.Lists(vary, "*"):
		h["Vary"] = []string{strings.Join(vary, ", ") + ", Accept-Encoding"}
	}
}

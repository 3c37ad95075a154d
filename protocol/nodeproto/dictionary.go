package nodeproto

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/seal"
)

// Names defined by Compression Dictionary Transport (RFC 9842).
const (
	CodingName       = "dcz"
	HeaderDictionary = "Available-Dictionary"
)

// DictionaryHeaders returns request headers that offer d as a compression dictionary.
func DictionaryHeaders(d seal.DictionaryID) http.Header {
	return http.Header{"Accept-Encoding": {CodingName}, HeaderDictionary: {":" + base64.StdEncoding.EncodeToString(d[:]) + ":"}}
}

// HeldDictionary returns the dictionary offered by the client. It returns the zero value if the
// client does not accept dcz or the header is missing or malformed (RFC 9651 §4.2).
func HeldDictionary(h http.Header) seal.DictionaryID {
	var d seal.DictionaryID
	v := h[HeaderDictionary]
	if len(v) != 1 || len(v[0]) != len(":")*2+base64.StdEncoding.EncodedLen(len(d)) || !accepts(h["Accept-Encoding"], CodingName) {
		return d
	}
	text, begins := strings.CutPrefix(v[0], ":")
	text, ends := strings.CutSuffix(text, ":")
	if !begins || !ends {
		return d
	}
	raw, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil || len(raw) != len(d) {
		return d
	}
	return seal.DictionaryID(raw)
}

// accepts reports whether Accept-Encoding lists coding with a nonzero weight (RFC 9110 §12.5.3).
func accepts(values []string, coding string) bool {
	for _, v := range values {
		for one := range strings.SplitSeq(v, ",") {
			name, weight, _ := strings.Cut(one, ";")
			if !strings.EqualFold(strings.TrimSpace(name), coding) {
				continue
			}
			q, weighted := strings.CutPrefix(strings.ToLower(strings.TrimSpace(weight)), "q=")
			return !weighted || strings.Trim(q, "0.") != ""
		}
	}
	return false
}

package requesttarget

import "strings"

var (
	pathTextBytes  = escapingRefused(*pathBytes)
	queryTextBytes = escapingRefused(*queryBytes)
)

func escapingRefused(t [256]byte) *[256]byte {
	for c := range t {
		t[c] = max(t[c], escape)
	}
	return &t
}

// SpellPath gives any text the canonical escapes of a path in normal form.
func SpellPath(text string) string {
	text, _ = normalizeEscapes(text, pathTextBytes, lenient)
	return text
}

// SpellQuery is like [SpellPath] for a query.
func SpellQuery(text string) string {
	text, _ = normalizeEscapes(text, queryTextBytes, lenient)
	return text
}

// Unreserved reports whether the normal form decodes an escape of c.
func Unreserved(c byte) bool { return pathBytes[c] == unreserved }

// EscapeAt returns the byte that the escape at s[i] stands for, if one starts there.
func EscapeAt(s string, i int) (c byte, ok bool) {
	if i+2 >= len(s) || s[i] != '%' || !isHex(s[i+1]) || !isHex(s[i+2]) {
		return 0, false
	}
	return unhex(s[i+1])<<4 | unhex(s[i+2]), true
}

// Decode decodes each escape once. It leaves a stray "%" alone, as most origins do.
func Decode(s string) string { return decode(s, true) }

// DecodePath is like [Decode], but does not decode slashes, which would change the segments.
func DecodePath(path string) string { return decode(path, false) }

// DecodeQuery is like [Decode], but also reads "+" as a space, as forms do.
func DecodeQuery(query string) string { return Decode(strings.ReplaceAll(query, "+", " ")) }

func decode(s string, slashes bool) string {
	if !strings.Contains(s, "%") {
		return s
	}
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if c, ok := EscapeAt(s, i); ok && (slashes || c != '/') {
			out, i = append(out, c), i+2
		} else {
			out = append(out, s[i])
		}
	}
	return string(out)
}

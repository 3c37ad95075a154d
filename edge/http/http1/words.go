package http1

import (
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/fieldtext"
)

// ParseLength reads a Content-Length of at most 18 digits.
func ParseLength(s string) (n int64, ok bool) {
	if len(s) == 0 || len(s) > 18 {
		return 0, false
	}
	for i := range len(s) {
		if !isDigit(s[i]) {
			return 0, false
		}
		n = n*10 + int64(s[i]-'0')
	}
	return n, true
}

// tokenBytes marks the bytes allowed in a token (RFC 9110 §5.6.2).
var tokenBytes = func() (t [256]bool) {
	for c := range t {
		b := byte(c)
		t[c] = 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || isDigit(b) || strings.IndexByte("!#$%&'*+-.^_`|~", b) >= 0
	}
	return t
}()

// IsToken reports whether s is an HTTP token (RFC 9110 §5.6.2).
func IsToken(s string) bool {
	for i := range len(s) {
		if !tokenBytes[s[i]] {
			return false
		}
	}
	return s != ""
}

// Trim removes leading and trailing spaces and tabs.
func Trim(s string) string { return fieldtext.Trim(s) }

// EqualFold reports whether s equals the ASCII string word, ignoring case. Unlike
// strings.EqualFold, it does not match Unicode letters that fold to ASCII.
func EqualFold(s, word string) bool { return len(s) == len(word) && strings.EqualFold(s, word) }

// Lists reports whether any of the comma-separated values contains token, ignoring case.
func Lists(values []string, token string) bool {
	for _, v := range values {
		if v == token {
			return true
		}
		for part := range strings.SplitSeq(v, ",") {
			if EqualFold(Trim(part), token) {
				return true
			}
		}
	}
	return false
}

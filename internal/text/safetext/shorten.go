package safetext

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// MaxQuoted is how many bytes of its text Quote shows.
const MaxQuoted = 80

// Clip returns the valid UTF-8 in the first limit bytes of s.
func Clip(s string, limit int) string { return strings.ToValidUTF8(s[:min(len(s), limit)], "") }

// OneLine is like Clip, and also trims white space and reduces each run of it to one space.
func OneLine(s string, limit int) string { return strings.Join(strings.Fields(Clip(s, limit)), " ") }

// Shorten returns s if it fits in limit bytes. Otherwise it returns the whole characters that fit,
// followed by an ellipsis.
func Shorten(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return prefix(s, limit) + "…"
}

// Quote quotes s for an error message. If s is longer than MaxQuoted, an ellipsis follows the quoted
// part.
func Quote[S ~string](s S) string {
	if len(s) <= MaxQuoted {
		return strconv.Quote(string(s))
	}
	return strconv.Quote(prefix(string(s), MaxQuoted)) + "…"
}

// prefix cuts s at the last character boundary at or before end, which must be less than len(s).
func prefix(s string, end int) string {
	for end > 0 && !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end]
}

// Package safetext escapes and shortens untrusted text for terminals, logs, errors and storage.
package safetext

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// IsPrintable reports whether s is valid UTF-8 and has only printable characters.
func IsPrintable(s string) bool { return utf8.ValidString(s) && !strings.ContainsFunc(s, unprintable) }

// IsControl reports whether r is unsafe to print to a terminal: a C0 or C1 control, or an invisible
// character that reorders or hides text.
func IsControl(r rune) bool {
	return unicode.IsControl(r) || unicode.Is(unicode.Cf, r) || r == '\u2028' || r == '\u2029'
}

// Escape writes unprintable characters and invalid bytes as Go does in a string, such as \n and
// \xff. Quotes and backslashes are unchanged.
func Escape(s string) string { return escape(s, unprintable, goEscape) }

// Visible is like Escape but replaces each invalid byte with U+FFFD.
func Visible(s string) string {
	if !utf8.ValidString(s) {
		s = string([]rune(s))
	}
	return Escape(s)
}

// Terminal writes control characters and invalid bytes as hexadecimal escapes, such as \x0a.
func Terminal(s string) string { return escape(s, IsControl, hexEscape) }

// TerminalLines is like Terminal but preserves line feeds.
func TerminalLines(s string) string {
	return escape(s, func(r rune) bool { return r != '\n' && IsControl(r) }, hexEscape)
}

// Blank replaces each unprintable character with a space.
func Blank(s string) string {
	return strings.Map(func(r rune) rune {
		if unprintable(r) {
			return ' '
		}
		return r
	}, s)
}

func unprintable(r rune) bool { return !unicode.IsPrint(r) }

// escape replaces each invalid byte with \xNN, and each unsafe character with its spelling.
func escape(s string, unsafe func(rune) bool, spell func(rune) string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, unsafe) {
		return s
	}
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case unsafe(r):
			b.WriteString(spell(r))
		default:
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

func goEscape(r rune) string { return strings.Trim(strconv.QuoteRune(r), "'") }

func hexEscape(r rune) string {
	switch {
	case r < 0x100:
		return fmt.Sprintf(`\x%02x`, r)
	case r < 0x10000:
		return fmt.Sprintf(`\u%04x`, r)
	}
	return fmt.Sprintf(`\U%08x`, r)
}

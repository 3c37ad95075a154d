// Package cookie parses request cookies (RFC 6265 §5.4) so that rules, sticky sessions and origins
// all interpret them the same way.
package cookie

import (
	"iter"
	"strings"
)

// All yields the name and value of each cookie in the given Cookie headers, in order. It trims
// spaces and tabs (RFC 6265 §5.2) but preserves quotes. Entries without a name or "=" are skipped.
func All(fields []string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for _, field := range fields {
			for pair := range strings.SplitSeq(field, ";") {
				name, value, found := strings.Cut(pair, "=")
				if name = trim(name); found && name != "" && !yield(name, trim(value)) {
					return
				}
			}
		}
	}
}

// Get returns the value of the first cookie with the given name.
func Get(fields []string, name string) (value string, found bool) {
	for n, v := range All(fields) {
		if n == name {
			return v, true
		}
	}
	return "", false
}

// Normalize joins Cookie headers into one (RFC 9113 §8.2.3) and removes ambiguous whitespace, so
// that origins parse it as All does. Malformed entries stay in place. Empty or already normalised
// input is returned unchanged.
func Normalize(fields []string) []string {
	if len(fields) == 0 || len(fields) == 1 && normal(fields[0]) {
		return fields
	}
	var b strings.Builder
	for _, field := range fields {
		for pair := range strings.SplitSeq(field, ";") {
			name, value, found := strings.Cut(pair, "=")
			if name = trim(name); name == "" && !found {
				continue
			}
			if b.Len() > 0 {
				b.WriteString("; ")
			}
			b.WriteString(name)
			if found {
				b.WriteByte('=')
				b.WriteString(trim(value))
			}
		}
	}
	return []string{b.String()}
}

// normal reports whether field has no ambiguous whitespace. Spaces are allowed between a semicolon
// and a name, and inside a name or value.
func normal(field string) bool {
	named := false // seen the current pair's "="
	for i := range len(field) {
		switch field[i] {
		case ';':
			named = false
		case '=':
			if !named && i+1 < len(field) && blank(field[i+1]) {
				return false
			}
			named = true
		case '\t':
			return false
		case ' ':
			switch {
			case i == 0 || i+1 == len(field):
				return false
			case field[i-1] == ';' && !blank(field[i+1]):
			case blank(field[i+1]) || field[i+1] == ';' || field[i+1] == '=' && !named:
				return false
			}
		}
	}
	return true
}

func blank(c byte) bool { return c == ' ' || c == '\t' }

func trim(s string) string { return strings.Trim(s, " \t") }

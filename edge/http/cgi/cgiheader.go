package cgi

import "strings"

// This file turns request headers into CGI variables (RFC 3875 §4.1.18), for functions and PHP.

// Passes reports whether a header becomes a variable. Host, Content-Type and Content-Length are left to
// the caller. Proxy is omitted because programs treat HTTP_PROXY as a proxy address. So is a name with
// characters other than letters, digits and "-", because X_User could replace X-User.
func Passes(name string, values []string) bool {
	switch name {
	case "", "Host", "Content-Type", "Content-Length", "Proxy":
		return false
	}
	for i := range len(name) {
		if c := name[i]; c != '-' && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') {
			return false
		}
	}
	return len(values) > 0
}

// AppendName appends the name of a header's variable, such as HTTP_USER_AGENT.
func AppendName(b []byte, name string) []byte {
	b = append(b, "HTTP_"...)
	for i := range len(name) {
		switch c := name[i]; {
		case c == '-':
			b = append(b, '_')
		case 'a' <= c && c <= 'z':
			b = append(b, c-'a'+'A')
		default:
			b = append(b, c)
		}
	}
	return b
}

// Value returns the values of a header as one.
func Value(name string, values []string) string {
	separator := ", "
	if name == "Cookie" {
		separator = "; " // RFC 9113 §8.2.3
	}
	return strings.ReplaceAll(strings.Join(values, separator), "\x00", "")
}

package zone

import (
	"errors"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

var errHost = errors.New("the host is malformed")

// NormalizeHost returns the host of an authority (RFC 3986 §3.2) in lower-case A-labels (IDNA2008),
// without a port or trailing dot. IP addresses are not reformatted, and IPv6 retains its brackets.
// User information, wildcards and empty hosts are errors.
func NormalizeHost(authority string) (string, error) {
	host := authority
	if strings.HasPrefix(host, "[") {
		end := strings.IndexByte(host, ']')
		if end < 0 || !validPort(host[end+1:]) {
			return "", errHost
		}
		for i := 1; i < end; i++ {
			if c := host[i]; strings.IndexByte("0123456789abcdefABCDEF:.", c) < 0 {
				return "", errHost
			}
		}
		return strings.ToLower(host[:end+1]), nil
	}
	if i := strings.IndexByte(host, ':'); i >= 0 {
		if !validPort(host[i:]) {
			return "", errHost
		}
		host = host[:i]
	}
	if plainHost(host) {
		return host, nil
	}
	// ParseName allows characters that are invalid in a host, such as the RFC 2317 slash.
	if strings.ContainsFunc(host, func(r rune) bool { return r < 0x80 && !hostByte(byte(r)) }) {
		return "", errHost
	}
	n, err := ParseName(host)
	if err != nil || n.IsWildcard() {
		return "", errHost
	}
	return n.String(), nil
}

// hostByte reports whether the ASCII byte c is valid in a host name.
func hostByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || digit(c) || c == '-' || c == '_' || c == '.'
}

// plainHost is a fast check that host is already normalised.
func plainHost(host string) bool {
	if len(host) == 0 || len(host) > 253 || strings.Contains(host, "xn--") {
		return false
	}
	label := 0
	for i := range len(host) {
		switch c := host[i]; {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9', c == '_', c == '-':
			label++
		case c == '.' && label > 0 && i+1 < len(host):
			label = 0
		default:
			return false
		}
		if label > 63 {
			return false
		}
	}
	return true
}

// validPort reports whether s is "", ":" or a colon followed by a port of up to five digits.
func validPort(s string) bool {
	if s == "" {
		return true
	}
	if s[0] != ':' || len(s) > 6 {
		return false
	}
	port := 0
	for i := 1; i < len(s); i++ {
		if !digit(s[i]) {
			return false
		}
		port = port*10 + int(s[i]-'0')
	}
	return port <= 65535
}

// NormalizeTarget returns the path and query to forward for an origin-form or absolute-form request
// target (RFC 9112 §3.2) in a zone with [Settings.NormalizeURLs].
//
// In the path, it removes dot segments (RFC 3986 §5.2.4) and collapses repeated slashes. In the
// query, it escapes ";", which only some servers treat as a separator. An empty query is dropped.
// In both, it decodes escaped unreserved characters, upper-cases other escapes and escapes bytes
// that RFC 3986 disallows.
//
// It rejects control characters, spaces, "#", %00 and invalid escapes. It also rejects dot segments
// with parameters, such as "..;x", which enable path traversal on some servers.
func NormalizeTarget(target string) (path, query string, err error) {
	return requesttarget.Normalize(target)
}

// NormalizePath normalises a path for forwarding; see [NormalizeTarget]. The path must begin with a
// slash.
func NormalizePath(path string) (string, error) { return requesttarget.NormalizePath(path) }

// NormalizeQuery normalises a query, given without its "?", for forwarding.
func NormalizeQuery(query string) (string, error) { return requesttarget.NormalizeQuery(query) }

package zone

import (
	"errors"
	"strings"
)

// Errors from request normalisation, which result in a 400 response. The functions below are
// idempotent. Rules, cache keys, purges and origins see only their output.
var (
	errHost   = errors.New("the host is malformed")
	errTarget = errors.New("the request target is malformed")
	errEscape = errors.New("the request target has a % that is not followed by two hexadecimal digits")
)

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
			if c := host[i]; !isHex(c) && c != ':' && c != '.' {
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
// target (RFC 9112 §3.2).
//
// In the path, it removes dot segments (RFC 3986 §5.2.4) and collapses repeated slashes. In the
// query, it escapes ";", which only some servers treat as a separator. An empty query is dropped.
// In both, it decodes escaped unreserved characters, upper-cases other escapes and escapes bytes
// that RFC 3986 disallows.
//
// It rejects control characters, spaces, "#", %00 and invalid escapes. It also rejects dot segments
// with parameters, such as "..;x", which enable path traversal on some servers.
func NormalizeTarget(target string) (path, query string, err error) {
	if !strings.HasPrefix(target, "/") {
		_, rest, found := strings.Cut(target, "://")
		if !found {
			return "", "", errTarget
		}
		switch i := strings.IndexAny(rest, "/?"); {
		case i < 0:
			target = "/"
		case rest[i] == '?':
			target = "/" + rest[i:]
		default:
			target = rest[i:]
		}
	}
	path, query, _ = strings.Cut(target, "?")
	if path, err = NormalizePath(path); err != nil {
		return "", "", err
	}
	if query, err = NormalizeQuery(query); err != nil {
		return "", "", err
	}
	return path, query, nil
}

// NormalizePath normalises a path for forwarding; see [NormalizeTarget]. The path must begin with a
// slash.
func NormalizePath(path string) (string, error) {
	path, err := normalizeEscapes(path, pathBytes)
	if err != nil {
		return "", err
	}
	if err := judgeEscapedSeparators(path); err != nil {
		return "", err
	}
	if !strings.Contains(path, "//") && !strings.Contains(path, "/.") {
		return path, nil
	}
	out := make([]byte, 0, len(path))
	for i := 0; i < len(path); {
		// path[i] is the slash before a segment.
		end := len(path)
		if j := strings.IndexByte(path[i+1:], '/'); j >= 0 {
			end = i + 1 + j
		}
		last := end == len(path)
		switch segment := path[i+1 : end]; {
		case strings.HasPrefix(segment, "..;") || strings.HasPrefix(segment, ".;"):
			return "", errTarget
		case segment == "..":
			for len(out) > 0 {
				c := out[len(out)-1]
				out = out[:len(out)-1]
				if c == '/' {
					break
				}
			}
			if last {
				out = append(out, '/')
			}
		case segment == "." || segment == "":
			if last {
				out = append(out, '/')
			}
		default:
			out = append(out, path[i:end]...)
		}
		i = end
	}
	return string(out), nil
}

// judgeEscapedSeparators rejects %2F or %5C next to an empty, "." or ".." segment. An origin that
// decodes them as slashes, as nginx does for %2F, would resolve a different path than the rules
// saw. Other uses, such as /projects/group%2Fname, are allowed. The escapes in path must already be
// normalised.
func judgeEscapedSeparators(path string) error {
	if strings.IndexByte(path, '%') < 0 {
		return nil
	}
	escaped := false // the segment follows an escaped separator
	for i, begun := 1, 1; i <= len(path); i++ {
		step, now := 1, false
		switch {
		case i == len(path) || path[i] == '/':
		case path[i] == '%' && (path[i+1:i+3] == "2F" || path[i+1:i+3] == "5C"):
			step, now = 3, true
		default:
			continue
		}
		segment, _, _ := strings.Cut(path[begun:i], ";")
		if (escaped || now) && (segment == "." || segment == ".." || segment == "" && !(escaped && i == len(path))) {
			return errTarget
		}
		escaped = now
		i += step - 1
		begun = i + 1
	}
	return nil
}

// NormalizeQuery normalises a query, given without its "?", for forwarding.
func NormalizeQuery(query string) (string, error) { return normalizeEscapes(query, queryBytes) }

// Treatments for an unescaped byte.
const (
	refuse byte = iota
	escape
	keep
	unreserved // leave unescaped, and decode if percent-encoded
)

var (
	pathBytes  = byteTable("!$&'()*+,;=:@/")
	queryBytes = byteTable("!$&'()*+,=:@/?")
)

func byteTable(kept string) *[256]byte {
	var t [256]byte
	for c := range t {
		b := byte(c)
		switch {
		case 'a' <= b && b <= 'z', 'A' <= b && b <= 'Z', '0' <= b && b <= '9', strings.IndexByte("-._~", b) >= 0:
			t[c] = unreserved
		case strings.IndexByte(kept, b) >= 0:
			t[c] = keep
		case b <= ' ' || b == 0x7f || b == '#':
			t[c] = refuse
		default:
			t[c] = escape
		}
	}
	return &t
}

func normalizeEscapes(s string, table *[256]byte) (string, error) {
	for i := 0; i < len(s); i++ {
		if table[s[i]] < keep {
			return rewriteEscapes(s, i, table)
		}
	}
	return s, nil
}

// rewriteEscapes does the work of normalizeEscapes from the first byte that may need it.
func rewriteEscapes(s string, from int, table *[256]byte) (string, error) {
	const hex = "0123456789ABCDEF"
	out := append(make([]byte, 0, len(s)+16), s[:from]...)
	for i := from; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '%':
			if i+2 >= len(s) || !isHex(s[i+1]) || !isHex(s[i+2]) {
				return "", errEscape
			}
			c = unhex(s[i+1])<<4 | unhex(s[i+2])
			i += 2
			if c == 0 {
				return "", errTarget
			}
			if table[c] == unreserved {
				out = append(out, c)
				continue
			}
		case table[c] >= keep:
			out = append(out, c)
			continue
		case table[c] == refuse:
			return "", errTarget
		}
		out = append(out, '%', hex[c>>4], hex[c&15])
	}
	return string(out), nil
}

func isHex(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'f' || 'A' <= c && c <= 'F'
}

func unhex(c byte) byte {
	switch {
	case c <= '9':
		return c - '0'
	case c <= 'F':
		return c - 'A' + 10
	default:
		return c - 'a' + 10
	}
}

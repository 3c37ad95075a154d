package requesttarget

import "strings"

const upperHex = "0123456789ABCDEF"

// reserved lists the characters of a path that differ from their escapes (RFC 3986 §2.2).
const reserved = "!$&'()*+,;=:@/"

// strictness selects whether %00 and a "%" that starts no escape are errors.
type strictness bool

const strict, lenient strictness = true, false

// Escape percent-encodes spaces, control characters, non-ASCII bytes and the bytes in also.
func Escape(s, also string) string {
	out := make([]byte, 0, len(s))
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c >= 0x7f || strings.IndexByte(also, c) >= 0 {
			out = append(out, '%', upperHex[c>>4], upperHex[c&15])
		} else {
			out = append(out, c)
		}
	}
	return string(out)
}

// Treatments for an unescaped byte.
const (
	refuse byte = iota
	escape
	keep
	unreserved // leave unescaped, and decode if percent-encoded
)

var (
	pathBytes  = byteTable(reserved)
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

func normalizeEscapes(s string, table *[256]byte, mode strictness) (string, error) {
	for i := 0; i < len(s); i++ {
		if table[s[i]] < keep {
			return rewriteEscapes(s, i, table, mode)
		}
	}
	return s, nil
}

// rewriteEscapes does the work of normalizeEscapes from the first byte that may need it.
func rewriteEscapes(s string, from int, table *[256]byte, mode strictness) (string, error) {
	out := append(make([]byte, 0, len(s)+16), s[:from]...)
	for i := from; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '%':
			if i+2 >= len(s) || !isHex(s[i+1]) || !isHex(s[i+2]) {
				if mode == strict {
					return "", errEscape
				}
				break
			}
			c = unhex(s[i+1])<<4 | unhex(s[i+2])
			i += 2
			if c == 0 && mode == strict {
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
		out = append(out, '%', upperHex[c>>4], upperHex[c&15])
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

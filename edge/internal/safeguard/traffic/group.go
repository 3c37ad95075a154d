package traffic

import (
	"net/netip"
	"strings"
)

// maxGroupLength limits a path segment that names a group.
const maxGroupLength = 32

// PathGroup returns the group of a normalised path: its first segment, such as "/checkout". A
// segment that looks like an identifier or a secret is "/*", so that a group can appear in reports.
func PathGroup(path string) string {
	end := len(path)
	if end > 1 {
		if i := strings.IndexAny(path[1:], "/;"); i >= 0 {
			end = i + 1
		}
	}
	digits := 0
	for _, c := range []byte(path[:end]) {
		switch {
		case c >= '0' && c <= '9':
			digits++
		case c <= ' ' || c > '~' || c == '@' || c == '%':
			return "/*"
		}
	}
	if end > maxGroupLength || digits > 2 || digits > 0 && digits == end-1 {
		return "/*"
	}
	return path[:end]
}

// ClientOf returns what counts as one client: an IPv4 address, or the /48 of an IPv6 address, which
// one subscriber can own.
func ClientOf(a netip.Addr) netip.Addr {
	if a = a.Unmap(); !a.Is6() {
		return a
	}
	p, _ := a.Prefix(48) // valid for every IPv6 address
	return p.Addr()
}

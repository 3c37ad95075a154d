package traffic

import (
	"net/netip"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// maxGroupLength limits a path segment that names a group.
const maxGroupLength = 32

// PathGroup returns the group of a normalised path: its first segment, such as "/checkout". All
// identifiers share the group "/*". So do secrets, because groups appear in reports.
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
	isIdentifier := end > maxGroupLength || digits > 2 || (digits > 0 && digits == end-1)
	if isIdentifier || privacy.HasSecret(path[:end], "") {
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

// maxExample limits the length of an Example.
const maxExample = 100

// Example returns a method and a path for a report. Path segments that may be identifiers or secrets
// are replaced by "*".
func Example(method, path string) string {
	path, _, _ = strings.Cut(path, ";")
	segments := strings.Split(path, "/")
	for i, s := range segments {
		if PathGroup("/"+s) == "/*" {
			segments[i] = "*"
		}
	}
	return safetext.Shorten(method+" "+strings.Join(segments, "/"), maxExample)
}

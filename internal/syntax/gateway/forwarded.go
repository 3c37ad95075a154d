package gateway

import (
	"iter"
	"net/http"
	"net/netip"
	"net/textproto"
	"slices"
	"strings"
)

// Trust returns a handler that calls next with the client's address in RemoteAddr. For a request
// from one of the proxies, that is the nearest address in X-Forwarded-For that is not a proxy's.
func Trust(proxies []netip.Prefix, next http.Handler) http.Handler {
	if len(proxies) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer, _ := ParseAddr(r.RemoteAddr)
		client := peer
		for entry := range NearestFirst(r.Header["X-Forwarded-For"]) {
			addr, ok := ParseAddr(entry)
			if !ok || !slices.ContainsFunc(proxies, func(p netip.Prefix) bool { return p.Contains(client) }) {
				break
			}
			client = addr
		}
		if client != peer {
			r = r.WithContext(r.Context()) // handlers must not modify the original
			r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
		}
		next.ServeHTTP(w, r)
	})
}

// NearestFirst yields the elements of a comma-separated header in reverse order, skipping empty
// ones (RFC 9110 §5.6.1.2).
func NearestFirst(fields []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, field := range slices.Backward(fields) {
			for found := true; found; {
				at := strings.LastIndexByte(field, ',')
				entry := textproto.TrimString(field[at+1:])
				if entry != "" && !yield(entry) {
					return
				}
				if found = at >= 0; found {
					field = field[:at]
				}
			}
		}
	}
}

// ParseAddr parses an X-Forwarded-For entry, which may include a port.
func ParseAddr(s string) (netip.Addr, bool) {
	a, err := netip.ParseAddr(strings.Trim(s, "[]"))
	if err != nil {
		p, err := netip.ParseAddrPort(s)
		if err != nil {
			return netip.Addr{}, false
		}
		a = p.Addr()
	}
	return a.Unmap().WithZone(""), true
}

package originaddr

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
)

const localhost = "localhost"

// maxAddresses limits the addresses of each family that are used for one name.
const maxAddresses = 64

// answer holds the addresses of a name.
type answer struct {
	// addrs is not empty, and begins with the preferred address family.
	addrs []netip.Addr
	// refused is one of the addresses that the origin guard removed, if any.
	refused netip.Addr
}

// lookUp decides how the host of an origin is resolved:
//
//   - localhost means both loopback addresses, whatever the hosts file lists (RFC 6761 §6.3).
//   - A name without a dot is found in the hosts file or the search domains.
//   - So is a name that ends in .svc. It is a Kubernetes Service, which must not depend on outside DNS.
//   - Any other name is first taken as fully qualified. The search domains apply only if it does
//     not exist, so they never delay or capture a name that does. A final dot disables them.
//
// form is host with a final dot if that has given the result, and otherwise host.
func lookUp(ctx context.Context, r Resolver, host string) (addrs []netip.Addr, form string, err error) {
	if host == localhost {
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}, host, nil
	}
	triesFullName := strings.Contains(host, ".") && !strings.HasSuffix(host, ".svc") && !strings.HasSuffix(host, ".")
	if triesFullName {
		addrs, err = r.LookupNetIP(ctx, "ip", host+".")
		if !isNotFound(err) {
			return addrs, host + ".", err
		}
	}
	addrs, err = r.LookupNetIP(ctx, "ip", host)
	return addrs, host, err
}

// strictResolver returns a resolver that confirms a "not found" from r.
//
// With "search lan.example", a lookup of app queries app.lan.example and then app. If the first gets
// SERVFAIL, r reports the NXDOMAIN of the second, but a strict resolver reports the failure. It cannot
// replace r, because it also discards a good A record if the AAAA query fails.
func strictResolver(r Resolver) Resolver {
	system, ok := r.(*net.Resolver)
	if !ok {
		return r
	}
	strict := &net.Resolver{StrictErrors: true, PreferGo: true} // the C library has no strict mode
	if system != nil {
		strict.Dial = system.Dial
	}
	return strict
}

func isNotFound(err error) bool {
	lookup, ok := errors.AsType[*net.DNSError](err)
	return ok && lookup.IsNotFound
}

// newAnswer returns the allowed addresses among found, which is not empty. If there is none, it keeps
// one, so that the dialer reports and counts the refusal.
func newAnswer(found []netip.Addr, allowed []netip.Prefix) (a answer) {
	var preferred, others []netip.Addr
	for _, addr := range found {
		addr = addr.Unmap()
		switch {
		case originguard.Check(addr, allowed) != nil:
			a.refused = addr
		case preferred == nil || addr.Is4() == preferred[0].Is4():
			// The resolver puts a family that this machine can reach first (RFC 6724).
			preferred = append(preferred, addr)
		default:
			others = append(others, addr)
		}
	}
	if preferred == nil {
		return answer{addrs: []netip.Addr{found[0].Unmap()}}
	}
	a.addrs = append(stableSubset(preferred), stableSubset(others)...)
	return a
}

// stableSubset sorts and limits addrs, so that a server that rotates its records changes nothing.
func stableSubset(addrs []netip.Addr) []netip.Addr {
	slices.SortFunc(addrs, netip.Addr.Compare)
	addrs = slices.Compact(addrs)
	return addrs[:min(len(addrs), maxAddresses)]
}

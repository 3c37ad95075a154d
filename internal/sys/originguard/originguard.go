// Package originguard prevents server-side request forgery by restricting origin addresses.
// Snapshot builds check configured addresses, and the dialer checks resolved ones.
package originguard

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// A RefusedError reports that an address is not allowed as an origin.
type RefusedError struct {
	Addr netip.Addr
	// Reason is the address category, such as "loopback" or "private".
	Reason string
}

// Redacted omits the address, which may be that of an internal name. See network.Redact.
func (e *RefusedError) Redacted() string {
	return strings.Replace(e.Error(), e.Addr.String()+" ", "", 1)
}

func (e *RefusedError) Error() string {
	fix := cmp.Or(e.Correction(), "an operator can allow the range with "+Setting)
	return fmt.Sprintf("origin address %s is refused: it is %s; %s", e.Addr, e.Reason, fix)
}

// Setting names the list of allowed ranges, for advice that cannot know how the servers are started.
const Setting = "GUARDYN_ALLOWED_ORIGINS (--allow-origins, or allowedOrigins in the Helm chart)"

// Correction returns the advice for an address that is a mistake, or "" if it only needs to be allowed.
// People copy 0.0.0.0 from a server's "listening on" message.
func (e *RefusedError) Correction() string {
	if !e.Addr.IsUnspecified() {
		return ""
	}
	loopback := "127.0.0.1"
	if e.Addr.Is6() {
		loopback = "[::1]"
	}
	return "that host is only for listening, so replace it with " + loopback + " and keep the port, if the server is on the node's own machine"
}

type refusal struct {
	prefix netip.Prefix
	reason string
}

// refusals lists the IANA special-purpose ranges (RFC 6890 and updates) that do not lead to public
// servers. Documentation ranges are allowed because they are unrouted. Narrower ranges come first
// so that errors give the most specific reason.
var refusals = [...]refusal{
	{netip.MustParsePrefix("169.254.169.254/32"), "a cloud metadata service"},
	{netip.MustParsePrefix("168.63.129.16/32"), "a cloud metadata service"},
	{netip.MustParsePrefix("100.100.100.200/32"), "a cloud metadata service"},
	{netip.MustParsePrefix("192.0.0.192/32"), "a cloud metadata service"},
	{netip.MustParsePrefix("fd00:ec2::254/128"), "a cloud metadata service"},
	{netip.MustParsePrefix("0.0.0.0/32"), "unspecified"},
	{netip.MustParsePrefix("::/128"), "unspecified"},
	{netip.MustParsePrefix("127.0.0.0/8"), "loopback"},
	{netip.MustParsePrefix("::1/128"), "loopback"},
	{netip.MustParsePrefix("169.254.0.0/16"), "link-local"},
	{netip.MustParsePrefix("fe80::/10"), "link-local"},
	{netip.MustParsePrefix("10.0.0.0/8"), "private"},
	{netip.MustParsePrefix("172.16.0.0/12"), "private"},
	{netip.MustParsePrefix("192.168.0.0/16"), "private"},
	{netip.MustParsePrefix("fc00::/7"), "private"},
	{netip.MustParsePrefix("fec0::/10"), "private"}, // site-local, RFC 3879
	{netip.MustParsePrefix("100.64.0.0/10"), "shared by carriers (CGNAT, RFC 6598)"},
	{netip.MustParsePrefix("224.0.0.0/4"), "multicast"},
	{netip.MustParsePrefix("ff00::/8"), "multicast"},
	{netip.MustParsePrefix("255.255.255.255/32"), "broadcast"},
	{netip.MustParsePrefix("0.0.0.0/8"), "in the \"this network\" range (RFC 791)"},
	{netip.MustParsePrefix("192.0.0.0/24"), "reserved (RFC 6890)"},
	{netip.MustParsePrefix("198.18.0.0/15"), "reserved for benchmarks (RFC 2544)"},
	{netip.MustParsePrefix("240.0.0.0/4"), "reserved (RFC 1112)"},
	{netip.MustParsePrefix("::ffff:0:0/96"), "an IPv4-mapped form (RFC 4291)"},
	{netip.MustParsePrefix("::ffff:0:0:0/96"), "an IPv4-translated form (RFC 2765)"},
	{netip.MustParsePrefix("::/96"), "an IPv4-compatible form (RFC 4291)"},
	{netip.MustParsePrefix("64:ff9b::/96"), "a NAT64 form (RFC 6052)"},
	{netip.MustParsePrefix("64:ff9b:1::/48"), "a NAT64 form (RFC 8215)"},
	{netip.MustParsePrefix("2002::/16"), "a 6to4 form (RFC 3056)"},
	{netip.MustParsePrefix("2001::/32"), "a Teredo form (RFC 4380)"},
	{netip.MustParsePrefix("100::/64"), "discard-only (RFC 6666)"},
	{netip.MustParsePrefix("5f00::/16"), "reserved for segment routing (RFC 9602)"},
}

// Check returns a *RefusedError unless a node may connect to a. Prefixes in allowed override the
// built-in ranges. An address with an IPv6 zone is always refused, because it is meaningful only on
// one link.
//
// An IPv4-mapped address is accepted only if allowed contains it or the embedded IPv4 address.
// Legitimate origins are not written that way, so it is otherwise refused even if the IPv4 address
// is public.
func Check(a netip.Addr, allowed []netip.Prefix) error {
	if !a.IsValid() {
		return &RefusedError{Addr: a, Reason: "not an address"}
	}
	if a.Zone() != "" {
		return &RefusedError{Addr: a, Reason: "scoped to one link (it has an IPv6 zone ID)"}
	}
	bare := a.Unmap()
	for _, p := range allowed {
		if p.Contains(bare) || containsMapped(p, a) {
			return nil
		}
	}
	if a.Is4In6() {
		return &RefusedError{Addr: a, Reason: "an IPv4-mapped form (RFC 4291)"}
	}
	for i := range refusals {
		if refusals[i].prefix.Contains(a) {
			return &RefusedError{Addr: a, Reason: refusals[i].reason}
		}
	}
	return nil
}

// containsMapped reports whether p contains a when both are in IPv4-mapped form, which netip
// compares as IPv6.
func containsMapped(p netip.Prefix, a netip.Addr) bool {
	return a.Is4In6() && p.Addr().Is4In6() && p.Contains(a)
}

// Restricted reports whether Check refuses every address of p unless it is allowed.
func Restricted(p netip.Prefix) bool {
	return slices.ContainsFunc(refusals[:], func(r refusal) bool { return r.prefix.Bits() <= p.Bits() && r.prefix.Contains(p.Addr()) })
}

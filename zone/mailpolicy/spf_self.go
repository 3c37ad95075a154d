package mailpolicy

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// WithOwnAddresses returns the SPF policy in r with terms for the given addresses of its own name, if
// only the term "a" authorises one of them. Such a policy stops covering a server when its name gets
// other addresses (RFC 7208 §5.3). It returns "" for any other record.
func WithOwnAddresses(r zone.Record, addresses []netip.Addr) string {
	if Of(r) != spfPolicy {
		return ""
	}
	words := strings.Fields(textOf(r))
	isOwnName := func(word string) bool { return strings.EqualFold(strings.TrimPrefix(word, "+"), "a") }
	at := slices.IndexFunc(words, isOwnName)
	if at < 0 {
		return ""
	}

	var missing []string
	for _, address := range addresses {
		covers := func(word string) bool { return authorises(word, address) }
		switch {
		case slices.ContainsFunc(words, covers):
		case address.Is4():
			missing = append(missing, "ip4:"+address.String())
		default:
			missing = append(missing, "ip6:"+address.String())
		}
	}
	if missing == nil {
		return ""
	}
	return strings.Join(slices.Insert(words, at, missing...), " ")
}

// authorises reports whether word is an ip4 or ip6 term that lets an address send mail.
func authorises(word string, address netip.Addr) bool {
	name, value, _ := strings.Cut(strings.TrimPrefix(strings.ToLower(word), "+"), ":")
	if name != "ip4" && name != "ip6" {
		return false
	}
	if network, err := netip.ParsePrefix(value); err == nil {
		return network.Contains(address)
	}
	single, _ := netip.ParseAddr(value) // an invalid term gives the zero address
	return single == address
}

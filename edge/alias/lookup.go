package alias

import (
	"context"
	"errors"
	"net/netip"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

// SystemServers returns the resolvers that this machine is configured to use.
func SystemServers() ([]netip.AddrPort, error) { return readResolvConf(systemResolvConf) }

// Lookup returns a function that resolves one type of a target once, as a node does. A name that
// does not exist has no addresses. Without servers, it uses those of the system.
func Lookup(servers []netip.AddrPort) func(context.Context, zone.Name, zone.RRType) ([]netip.Addr, error) {
	c := &client{servers: servers, resolvConf: systemResolvConf}
	return func(ctx context.Context, name zone.Name, t zone.RRType) ([]netip.Addr, error) {
		r, err := c.query(ctx, dns.Fqdn(name.String()), uint16(t))
		if errors.Is(err, errNoSuchName) {
			return nil, nil
		}
		return r.addresses, err
	}
}

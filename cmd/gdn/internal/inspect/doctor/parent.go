package doctor

import (
	"context"
	"net/netip"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/controlplane/delegation"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// Internet returns the access to DNS with which a control plane observes the parents of zones.
// Without resolvers, it uses the system's.
func Internet(resolvers []netip.AddrPort, n network.Network) delegation.Internet {
	resolve := func(ctx context.Context, name string, qtype uint16) (*dns.Msg, error) {
		r := newResolver(resolvers, true)
		r.signatures = true
		return r.lookup(network.NewContext(ctx, n), name, qtype)
	}
	return delegation.Internet{Resolve: resolve, Chosen: len(resolvers) > 0, Network: n}
}

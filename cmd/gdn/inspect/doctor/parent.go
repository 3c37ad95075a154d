package doctor

import (
	"context"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/delegation"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// headStart is how long lookupOverlapping waits for one resolver before it also queries the next.
const headStart = 300 * time.Millisecond

// Internet returns the access to DNS with which a control plane observes the parents of zones.
// Without resolvers, it uses the system's.
func Internet(resolvers []netip.AddrPort, n network.Network) delegation.Internet {
	resolve := func(ctx context.Context, name string, qtype uint16) (*dns.Msg, error) {
		r := newResolver(resolvers, true)
		r.signatures = true
		ctx = network.NewContext(ctx, n)
		// With so little time, an unresponsive resolver would leave none for the next.
		deadline, limited := ctx.Deadline()
		if limited && time.Until(deadline) <= queryTimeout && len(r.servers) > 1 {
			return r.lookupOverlapping(ctx, name, qtype)
		}
		return r.lookup(ctx, name, qtype)
	}
	return delegation.Internet{Resolve: resolve, Chosen: len(resolvers) > 0, Network: n}
}

// lookupOverlapping is like lookup, but does not wait for a server's timeout. For example, if the first
// of two servers has not responded after headStart, the second is queried too, and the faster one wins.
func (r *resolver) lookupOverlapping(ctx context.Context, name string, qtype uint16) (*dns.Msg, error) {
	type reply struct {
		msg *dns.Msg
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make(chan reply, len(r.servers))
	for i, server := range r.servers {
		single := newResolver([]netip.AddrPort{server}, r.conceal)
		single.signatures = r.signatures
		go func() {
			select {
			case <-time.After(time.Duration(i) * headStart):
				msg, err := single.lookup(ctx, name, qtype)
				replies <- reply{msg, err}
			case <-ctx.Done():
				replies <- reply{err: ctx.Err()}
			}
		}()
	}
	var last reply
	for range r.servers {
		last = <-replies
		if last.err == nil {
			break
		}
	}
	return last.msg, last.err
}

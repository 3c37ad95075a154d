package edgehost

import (
	"context"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
)

// updateTimeout is how long a dynamic update waits for a response from the control plane.
const updateTimeout = zonedns.UpdateWait + 2*time.Second

// forwardUpdate has the control plane run a dynamic update, and returns its response code. After a
// success, it waits for this node to serve the update, until zonedns.UpdateWait has passed.
func (d *dnsState) forwardUpdate(ctx context.Context, u zonedns.Update) int {
	patience := time.NewTimer(zonedns.UpdateWait)
	defer patience.Stop()
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	res, err := d.e.source.ForwardUpdate(ctx, u)
	if err != nil {
		d.e.cfg.Logger.Warn("could not forward a dynamic update to the control plane", "zone", u.Zone, "key", u.Key, "error", err)
		return dns.RcodeServerFailure
	}
	for res.Rcode == dns.RcodeSuccess {
		changed, v := d.table.Changed(), d.e.live.Load()
		if res.Served(v.Epoch(), v.Generation(), d.table.Get(zonedns.Apex(u.Zone))) {
			break
		}
		select {
		case <-changed:
		case <-patience.C:
			return res.Rcode
		case <-ctx.Done():
			return res.Rcode
		}
	}
	return res.Rcode
}

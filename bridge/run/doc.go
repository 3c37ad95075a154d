// Package run runs a bridge document's sessions and routes on one member. It holds leases for
// exclusive sessions. When the document changes, it restarts only the affected sessions and routes.
package run

import (
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/lease"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Options configures a Runner. The zero value runs a standalone bridge.
type Options struct {
	// Member is the member ID. It replaces {member} in client IDs and identifies the lease holder.
	Member string
	// Origin names the bridge in loop detection and NATS consumer names. It must be the same on all
	// members and across restarts. The default is "bridge".
	Origin string
	// Home tells this bridge from others with the same Origin, so that they do not share a JetStream
	// consumer. Use a location that is the same on all members and across restarts.
	Home    string
	Secrets session.Secrets
	// StateDir is where durable MQTT sessions record their subscriptions, so that a later process can
	// remove obsolete ones. It also takes the dead letters that have no other destination. If it is
	// empty, nothing is recorded.
	StateDir string
	// Leases coordinates exclusive sessions. If it is nil, they run without a lease, so no other
	// process may run the document.
	Leases  bridge.Leases
	Lease   time.Duration   // lease TTL; defaults to lease.DefaultTTL
	Backoff session.Backoff // for connect and send retries; default session.DefaultBackoff
	Logger  *slog.Logger    // nil disables logging
	Now     func() time.Time
}

func (o Options) withDefaults() Options {
	if o.Origin == "" {
		o.Origin = "bridge"
	}
	if o.Lease <= 0 {
		o.Lease = lease.DefaultTTL
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return o
}

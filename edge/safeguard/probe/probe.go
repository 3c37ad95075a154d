// Package probe checks that a node works after a configuration change. It probes the affected
// zones, hosts and pools through the node's own listeners and at their origins.
//
// Nodes use [Monitor], which also replays traffic and reports counts for each changed host.
package probe

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// Limits for one evaluation.
const (
	// MaxZones, MaxHosts and MaxPools limit how many of each are probed. They are selected in name
	// order.
	MaxZones = 200
	MaxHosts = 200
	MaxPools = 500

	timeout   = time.Second // per probe
	atOnce    = 64          // concurrent probes
	recheck   = time.Second // pause before a probe is repeated
	maxDetail = 900         // bytes
)

// Config describes the node to probe. Live and HTTP are required.
type Config struct {
	Live func() *edge.View
	// State must match the DNS server's setting, because it determines SOA serials.
	State *zonedns.Table
	// DNS and HTTP are the node's listen addresses as host:port. An unspecified host is probed on
	// loopback. If DNS is empty, zones are not probed.
	DNS, HTTP string
	// HTTPS is the TLS listen address. If empty, certificates are not checked.
	HTTPS string
	// ProxyProtocolFrom must match the proxy's setting. If it includes the node's own address,
	// probes must send a PROXY header.
	ProxyProtocolFrom []netip.Prefix
	// AllowedOrigins must match the proxy's setting, so that probes reach only origins that the
	// proxy would.
	AllowedOrigins []netip.Prefix
	OriginRoots    *x509.CertPool   // defaults to the system roots
	Now            func() time.Time // defaults to time.Now
}

// client probes zones and pools.
type client struct {
	c      Config
	origin *originClient
}

func newClient(c Config) client {
	if c.Now == nil {
		c.Now = time.Now
	}
	return client{c, newOriginClient(c.AllowedOrigins, c.OriginRoots)}
}

// clipFailures truncates a long failure description and appends the total number of failures.
func clipFailures(detail string, n int) string {
	if len(detail) <= maxDetail {
		return detail
	}
	return safetext.Clip(detail, maxDetail) + fmt.Sprintf(" … %d failures in all", n)
}

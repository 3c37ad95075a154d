package web

import (
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
)

const altSvcHeader = "Alt-Svc"

// How long a client may remember that a host has HTTP/3. The short lifetime lets a revert reach it.
const (
	altSvcLifetime      = 24 * time.Hour
	altSvcTrialLifetime = time.Minute
)

// altSvc holds the Alt-Svc values that advertise HTTP/3 (RFC 9114 §3.1.1). Responses share them.
type altSvc struct{ settled, onTrial []string }

func newAltSvc(port uint16) altSvc {
	value := func(lifetime time.Duration) []string {
		return []string{fmt.Sprintf(`h3=":%d"; ma=%d`, port, lifetime/time.Second)}
	}
	return altSvc{settled: value(altSvcLifetime), onTrial: value(altSvcTrialLifetime)}
}

func isAltSvc(f cache.Field) bool { return f.Name == altSvcHeader }

// usesHTTP3 reports whether z, which may be nil, has the http3 setting.
func usesHTTP3(z *edge.Zone) bool { return z != nil && z.Config.Settings.HTTP3 }

// altSvc returns the header for the response to an HTTPS request, or nil.
func (x *exchange) altSvc() []string {
	// HTTP/3 has no default site, and only the usual port.
	if !usesHTTP3(x.zone) || x.standsIn || x.portSite != "" {
		return nil
	}
	s := x.server
	l := s.http3.listener.Load()
	if l == nil || s.http3.draining.Err() != nil {
		return nil
	}
	// The proxy's clients would look for HTTP/3 at the proxy.
	if trusted := x.zone.TrustedProxies; trusted != nil && trusted.Contains(x.peerOf()) {
		return nil
	}
	if s.config.Traffic != nil {
		// A watch lasts from the vote to the end of the bake.
		for _, w := range traffic.WatchesOf(s.config.Traffic, x.zone) {
			if host := x.rule.Host; !usesHTTP3(w.Before.Host(host)) && usesHTTP3(w.After.Host(host)) {
				return l.altSvc.onTrial
			}
		}
	}
	return l.altSvc.settled
}

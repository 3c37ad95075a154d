package edgehost

import (
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
)

// expiry tracks the earliest certificate expiry in the live view. It rescans all zones only when
// the earliest certificate is removed. It is safe for concurrent use.
type expiry struct {
	mu     sync.Mutex
	at     time.Time
	passes int // number of full scans
}

// first returns the earliest expiry, or the zero time if there are no certificates.
func (x *expiry) first() time.Time {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.at
}

// swapped updates the expiry when after replaces before, which may be nil. It normally visits only
// changed zones.
func (x *expiry) swapped(before, after *edge.View) {
	x.mu.Lock()
	defer x.mu.Unlock()
	lost := false
	after.Changed(before, func(was, is *edge.Zone) {
		if was != nil {
			for name, h := range was.TLS.Hosts() {
				kept := is != nil && is.TLS.Host(name) == h
				lost = lost || !kept && !h.Leaf().NotAfter.After(x.at)
			}
		}
		if is != nil {
			for _, h := range is.TLS.Hosts() {
				x.see(h)
			}
		}
	})
	if !lost {
		return
	}
	x.at = time.Time{}
	x.passes++
	after.TLSHosts(func(_ string, h *edge.TLSHost) bool {
		x.see(h)
		return true
	})
}

func (x *expiry) see(h *edge.TLSHost) {
	if end := h.Leaf().NotAfter; x.at.IsZero() || end.Before(x.at) {
		x.at = end
	}
}

// forgetZones deletes the per-zone counters of removed zones.
func (e *Edge) forgetZones(before, after *edge.View) {
	if e.webZones == nil {
		return
	}
	var gone []string
	after.Changed(before, func(was, is *edge.Zone) {
		if is == nil {
			gone = append(gone, was.Config.Name.String())
		}
	})
	e.webZones.Forget(gone)
	e.dnsZones.Forget(gone)
}

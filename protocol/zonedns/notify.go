package zonedns

import (
	"net/netip"
	"slices"
	"time"
)

// NotifyKey returns a usable key that lists the secondary, or nil. While a key is being replaced,
// both list it, and the secondary certainly knows the older one.
func (s *Served) NotifyKey(secondary netip.AddrPort, now time.Time) (oldest *AccessKey) {
	for i := range s.Access {
		k := &s.Access[i]
		if slices.Contains(k.Notify, secondary) && !k.Expired(now) && s.Secrets[k.Name] != nil && (oldest == nil || k.Created < oldest.Created) {
			oldest = k
		}
	}
	return oldest
}

package traffic

import (
	"net/netip"
	"testing"
	"time"
)

func TestScannerUsesUpOnlyItsOwnAllowanceOfRefusals(t *testing.T) {
	var limiter refusalLimiter
	now, scanner := time.Now(), netip.MustParseAddr("203.0.113.1")
	allowed := 0
	for range 1000 {
		if limiter.allow(agedHost, scanner, now) {
			allowed++
		}
	}
	if allowed != refusalBurst || !limiter.allow(agedHost, scanner, now.Add(refusalInterval)) {
		t.Errorf("the scanner taught %d refusals at once, or none later", allowed)
	}
	others := 0
	for i := range 20 {
		if limiter.allow(agedHost, netip.AddrFrom4([4]byte{198, 51, 100, byte(i)}), now) {
			others++
		}
	}
	if others < 17 { // a client can share the scanner's slot
		t.Errorf("%d of 20 other clients were heeded", others)
	}
}

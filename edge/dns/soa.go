package dns

import (
	"encoding/binary"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// Limits on the SOA timers of a signed zone that is transferred, in seconds.
const (
	// maxSignedExpire makes a secondary that is cut off drop the zone before its signatures expire
	// (RFC 6781 §4.4.1). They have at least 18 days left while their serial is current.
	maxSignedExpire = 14 * day
	// maxSignedRefresh also limits the retry interval, and leaves several attempts before that.
	maxSignedRefresh = 3 * day
)

// completeSOA sets the serial and limits the timers of the SOA record at the end of buf. s may be nil.
func completeSOA(buf []byte, serial uint32, s *zonedns.Served) {
	rrset.SetSerial(buf, serial)
	if s == nil || !s.DNSSEC.Signed() || s.Head.SignedAt.IsZero() {
		return
	}
	timers := buf[len(buf)-16:] // refresh, retry, expire and minimum
	for i, limit := range [...]uint32{maxSignedRefresh, maxSignedRefresh, maxSignedExpire} {
		timer := timers[4*i:]
		binary.BigEndian.PutUint32(timer, min(binary.BigEndian.Uint32(timer), limit))
	}
}

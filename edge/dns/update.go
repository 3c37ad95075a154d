package dns

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	// maxUpdates and maxZoneUpdates limit the updates that wait for the control plane.
	maxUpdates     = 512
	maxZoneUpdates = 64
	// maxRecentUpdates and maxRecentZoneUpdates limit the updates that are remembered until their
	// signatures expire.
	maxRecentUpdates     = 131_072
	maxRecentZoneUpdates = 16_384
	// maxRetransmissions limits the copies of one update that wait for its result.
	maxRetransmissions = 4
)

// updater passes each signed update to Config.Update once.
type updater struct {
	inFlight, remembered quota
	// replies counts the goroutines that owe a response over UDP.
	replies sync.WaitGroup

	mu     sync.Mutex
	byMAC  map[string]*updateResult
	recent []*updateResult // oldest first
}

// updateResult is the outcome of one signed message.
type updateResult struct {
	mac     string
	tenant  tenant
	expires time.Time // when the message would get BADTIME
	copies  int       // retransmissions that arrived before the result
	done    chan struct{}
	rcode   int
}

// admit returns the result for a signed message, and whether the caller must produce it. It returns
// nil if a limit is reached.
func (u *updater) admit(request *tsig, t tenant, now time.Time) (result *updateResult, first bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for len(u.recent) > 0 && now.After(u.recent[0].expires) {
		delete(u.byMAC, u.recent[0].mac)
		u.remembered.release(u.recent[0].tenant)
		u.recent[0], u.recent = nil, u.recent[1:]
	}
	if result = u.byMAC[string(request.mac)]; result != nil {
		if !isClosed(result.done) {
			if result.copies++; result.copies > maxRetransmissions {
				return nil, false
			}
		}
		return result, false
	}
	if !u.inFlight.take(t) {
		return nil, true
	}
	if !u.remembered.take(t) {
		u.inFlight.release(t)
		return nil, true
	}
	result = &updateResult{
		mac: string(request.mac), tenant: t, done: make(chan struct{}), rcode: mdns.RcodeServerFailure,
		// The margin covers a copy that was verified just before it expired.
		expires: time.Unix(request.signed+maxFudge, 0).Add(10 * time.Second),
	}
	u.byMAC[result.mac], u.recent = result, append(u.recent, result)
	return result, true
}

// checkUpdate validates an UPDATE, and sets r.task if it may proceed.
func (r *responder) checkUpdate(c *Config, atApex bool) {
	switch {
	case r.query.qtype != mdns.TypeSOA: // RFC 2136 §3.1.1
		r.reject(mdns.RcodeFormatError, zonedns.UpdateRefused, "the zone section must have the type SOA")
	case r.zone == nil:
		r.reject(mdns.RcodeNotAuth, zonedns.UpdateRefused, "the node does not serve this zone")
	case r.served == nil:
		r.reject(mdns.RcodeNotAuth, zonedns.UpdateRefused, "the zone has no TSIG key")
	case !atApex:
		r.reject(mdns.RcodeNotAuth, zonedns.UpdateRefused, "the zone section must name the apex of a zone")
	case r.transaction == nil:
		r.reject(mdns.RcodeRefused, zonedns.UpdateRefused, "an update needs a TSIG key")
	case !r.transaction.key.Update:
		r.reject(mdns.RcodeRefused, zonedns.UpdateRefused, "the key does not allow updates")
	case c.Update == nil:
		r.reject(mdns.RcodeNotImplemented, zonedns.UpdateRefused, "")
	default:
		r.task = updateTask
	}
}

// startUpdate admits r's update without blocking. If the response must wait, it returns a function
// that waits for the result and sets it in a responder. Otherwise it sets the result in r.
func (s *Server) startUpdate(r *responder, from netip.Addr) (wait func(context.Context, *responder)) {
	t, u := r.transaction, &s.updates
	result, first := u.admit(&t.request, tenantOf(r.served), r.now)
	switch {
	case result == nil && first:
		r.reject(mdns.RcodeServerFailure, zonedns.UpdateFailed, "too many updates; try again later")
		return nil
	case result == nil:
		r.reject(mdns.RcodeServerFailure, zonedns.UpdateRepeated, "this update is still in progress")
		return nil
	case isClosed(result.done):
		r.reject(result.rcode, zonedns.UpdateRepeated, "")
		return nil
	case !first:
		return func(_ context.Context, r *responder) {
			<-result.done
			r.reject(result.rcode, zonedns.UpdateRepeated, "")
		}
	}
	update := zonedns.Update{Zone: r.served.Name, Key: t.key.Name, Created: t.key.Created, Message: t.content, From: from, MAC: []byte(result.mac)}
	return func(ctx context.Context, r *responder) {
		defer close(result.done)
		defer u.inFlight.release(result.tenant)
		result.rcode = s.config.Update(ctx, update)
		switch r.message.rcode = result.rcode; result.rcode {
		case mdns.RcodeSuccess:
			r.event = zonedns.UpdateApplied
		case mdns.RcodeServerFailure:
			r.event = zonedns.UpdateFailed
		default:
			r.event = zonedns.UpdateRejected
		}
	}
}

// replyLater waits for the result of r's update in another goroutine, and passes the response to send.
func (s *Server) replyLater(r *responder, c *counters, wait func(context.Context, *responder), send func([]byte) error) {
	// The socket's goroutine reuses r and the query's bytes.
	d := &responder{query: r.query, nsid: r.nsid, zone: r.zone, exchange: exchange{transaction: r.transaction}}
	d.query.message, d.query.name = slices.Clone(r.query.message[:r.query.end]), slices.Clone(r.query.name)
	d.message.begin(&d.query, nil, draftSize)
	s.updates.replies.Go(func() {
		defer s.recoverPanic(c)
		wait(s.ctx, d)
		d.now = s.config.Now()
		response := d.finish()
		s.count(d, c)
		c.made(&d.message)
		if send(response) != nil {
			c.sendErrors.Add(1)
		}
	})
}

package proxycache

import (
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/http/http1"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
)

// intercept offers an upstream response to the cache. If it returns true, the cache responds to the
// client and the body goes to tx.sink.
func (tx *Transaction) intercept(status int, connection []string, buffered bool) bool {
	h := tx.Writer.Header()
	if !safe(tx.Request.Method) && status >= 200 && status < 400 {
		tx.invalidate(h)
	}
	if tx.forwarded != "" && !tx.ended {
		head := cache.Head{Status: status, Header: h, Style: tx.Style, Requested: tx.requested, Received: tx.Config.Now()}
		if tx.interceptMiss(&head, connection, buffered) {
			return true
		}
	}
	delete(h, "Cache-Tag")
	return false
}

// interceptMiss is intercept for a request that was looked up in the cache.
func (tx *Transaction) interceptMiss(head *cache.Head, connection []string, buffered bool) bool {
	var (
		o   *cache.Object
		why string
	)
	switch {
	case tx.pending.Active():
		if o, why = tx.judge(&tx.Decision.Cache.Policy, *head, connection); why != "" {
			tx.Config.Store.Reject(&tx.pending)
			tx.setStatus("miss", cacheStatus{forwarded: tx.forwarded, detail: why})
			return false
		}
		tx.flight, tx.promoted = tx.Config.Store.Promote(&tx.pending, &tx.Decision.Cache.Key, &tx.found, o), true
	case tx.flight == nil:
		return tx.interceptHEAD(head, connection)
	case tx.validating && head.Status == http.StatusNotModified:
		return tx.revalidated(head, connection)
	case tx.flight.Base != nil && tx.flight.Base.OnError(head.Status, head.Received):
		tx.fallBackToStale(head.Status)
		return true
	default:
		o, why = tx.judge(tx.flight.Policy(), *head, connection)
	}
	return tx.beginFill(head, o, why, buffered)
}

// interceptHEAD updates the stale object, if any, from the response to a HEAD request.
func (tx *Transaction) interceptHEAD(head *cache.Head, connection []string) bool {
	switch o := tx.found.Object; {
	case o == nil:
	case head.Status < 500 && cache.Withheld(connection):
		tx.Config.Store.Discard(&tx.Decision.Cache.Key, o)
	case head.Status < 500:
		policy := tx.Decision.Cache.Policy // the object outlives the pooled decision
		tx.Config.Store.Update(&tx.Decision.Cache.Key, o, &policy, &tx.asked, head)
	case o.OnError(head.Status, head.Received):
		clear(head.Header)
		tx.serveStale(o, head.Status, false, head.Received)
		tx.sink = new(discarder)
		return true
	}
	return false
}

// beginFill starts storing o, or ends the flight if there is a reason why not. It reports whether
// the body goes to tx.sink.
func (tx *Transaction) beginFill(head *cache.Head, o *cache.Object, why string, buffered bool) bool {
	status, h, now := head.Status, head.Header, head.Received
	length := bodyLength(status, h)
	if why == "" {
		why = tx.flight.Begin(o, length)
	}
	if why != "" {
		if status >= 502 && status <= 504 {
			// A gateway error is not specific to this request, so fail the waiters too.
			tx.flight.Fail(status, nil)
		} else {
			tx.flight.Release(now, tx.background || why == cache.ReasonSize)
		}
		tx.ended = true
		switch {
		case supersedes(status) || tx.validating && status == http.StatusPartialContent:
			tx.flight.Overtaken()
		case tx.background:
			tx.flight.Unsettled(now)
		}
		tx.forgetFound()
		tx.setStatus("miss", cacheStatus{forwarded: tx.forwarded, detail: why})
		if tx.background {
			tx.sink = new(discarder)
		}
		return tx.background
	}
	tx.fillHold = tx.flight.Hold()
	tx.object, tx.setCookie, tx.wholeRange = o, h["Set-Cookie"], status == http.StatusPartialContent
	clear(h)
	tx.sink = (*fillWriter)(tx)
	tx.setStatus("miss", cacheStatus{forwarded: tx.forwarded}.withTTL(o.TTLSeconds(now))) // "stored" is unknown until the body ends
	if !tx.background && !buffered {
		tx.startStream(length)
	}
	return true
}

// supersedes reports whether a response with this status supersedes the cached object (RFC 9111
// §4.3.3). Server errors and responses to the client's own conditions or range do not.
func supersedes(status int) bool {
	switch status {
	case http.StatusPartialContent, http.StatusNotModified, http.StatusPreconditionFailed, http.StatusRequestedRangeNotSatisfiable:
		return false
	}
	return status < 500
}

// bodyLength returns the body length implied by the status and headers, or -1 if unknown.
func bodyLength(status int, h http.Header) int64 {
	if status == http.StatusNoContent {
		return 0
	}
	if v := h["Content-Length"]; len(v) > 0 {
		if n, ok := http1.ParseLength(v[0]); ok {
			return n
		}
	}
	return -1
}

// revalidated handles a 304 response to a revalidation request.
func (tx *Transaction) revalidated(head *cache.Head, connection []string) bool {
	o, why, ok := tx.flight.Base.Refreshed(tx.flight.Policy(), &tx.asked, head)
	cookies := head.Header["Set-Cookie"]
	clear(head.Header)
	if !ok {
		tx.retry = true
		tx.sink = new(discarder)
		return true
	}
	tx.recordOrigin(o)
	if why == "" && cache.Withheld(connection) {
		why = reasonConnection
	}
	settled := tx.storageTerms()
	if why != "" {
		settled.Discard = why
		tx.flight.Overtaken()
	}
	why = tx.flight.Complete(o, settled)
	tx.ended = true
	tx.setStatus("revalidated", withStoreResult(cacheStatus{forwarded: forwardedStale, status: http.StatusNotModified}, o, why, head.Received))
	if !tx.background {
		if len(cookies) > 0 {
			tx.Writer.Header()["Set-Cookie"] = cookies // for this client only
		}
		tx.setAge(o, head.Received)
		tx.serve(o)
	}
	tx.sink = new(discarder)
	return true
}

// fallBackToStale serves the stale object to the client and all waiters after an origin failure.
func (tx *Transaction) fallBackToStale(status int) {
	now := tx.Config.Now()
	tx.flight.Stale(status, now)
	tx.ended = true
	clear(tx.Writer.Header())
	if !tx.background {
		tx.serveStale(tx.flight.Base, status, false, now)
	}
	tx.sink = new(discarder)
}

// HandleError updates the flight before the node sends its own error response. It returns true if
// it served a stale object instead.
func (tx *Transaction) HandleError(status int) bool {
	if tx.pending.Active() {
		tx.setStatus("miss", cacheStatus{forwarded: tx.forwarded})
		return false
	}
	if tx.flight == nil {
		if o := tx.found.Object; o != nil && tx.forwarded != "" && tx.Request.Method == http.MethodHead {
			if now := tx.Config.Now(); o.OnError(status, now) {
				tx.serveStale(o, status, false, now)
				return true
			}
		}
		return false
	}
	if tx.ended {
		return false
	}
	if base := tx.flight.Base; base != nil && base.OnError(status, tx.Config.Now()) {
		tx.fallBackToStale(status)
		return true
	}
	if tx.background {
		tx.flight.Unsettled(tx.Config.Now())
	}
	tx.flight.Fail(status, nil)
	tx.ended = true
	tx.setStatus("miss", cacheStatus{forwarded: tx.forwarded})
	return false
}

// storageTerms determines how to store the response under the live view, which may have changed
// since the request began.
func (tx *Transaction) storageTerms() cache.Settled {
	settled := cache.Settled{Policy: tx.flight.Policy(), Query: tx.Decision.Cache.Key.Query, Generation: tx.View.Generation()}
	view := tx.Config.View()
	if view == nil || view == tx.View {
		return settled
	}
	settled.Generation = view.Generation()
	z := view.Host(tx.Request.Host)
	if z == tx.Zone {
		return settled
	}
	if z == nil || z.Config.ID != tx.Zone.Config.ID || z.Cache == nil {
		settled.Discard = cache.ReasonOvertaken
		return settled
	}
	policy := tx.Decision.CachePolicyUnder(z, tx.Request)
	settled.Policy, settled.Query = &policy, policy.Query.Of(tx.Request.Query)
	if policy.Bypass || !policy.SameSource(tx.flight.Policy()) {
		settled.Discard = cache.ReasonOvertaken
	}
	return settled
}

// withStoreResult completes t with the stored flag and o's TTL, or with why if o was not stored.
func withStoreResult(t cacheStatus, o *cache.Object, why string, now time.Time) cacheStatus {
	if why != "" {
		t.detail = why
		return t
	}
	t.stored = true
	return t.withTTL(o.TTLSeconds(now))
}

// Finish stores a completed response and finishes sending it to the client.
func (tx *Transaction) Finish() {
	tx.sink = nil
	if tx.object != nil && !tx.ended {
		o, why := tx.flight.End(tx.storageTerms())
		tx.object, tx.ended = o, true
		tx.forgetFound()
		switch {
		case tx.stream != nil:
			if tx.waitForStream() != nil {
				panic(http.ErrAbortHandler) // the client disconnected
			}
		case !tx.served && !tx.background:
			tx.served = true
			tx.setStatus("miss", withStoreResult(cacheStatus{forwarded: tx.forwarded}, o, why, tx.Config.Now()))
			if part, body := tx.serveLeaderHead(int64(len(o.Body))); body {
				tx.client().Write(o.Body[part.Start:part.End]) //nolint:errcheck // fails only if the client disconnected
			}
		}
	}
	tx.finishEncoding()
	tx.Close()
}

// Abort handles an incomplete upstream response. It aborts the handler unless the client's
// response is already complete.
func (tx *Transaction) Abort() {
	served := tx.served
	tx.Close()
	if !served {
		panic(http.ErrAbortHandler) // the net/http convention for aborting a response
	}
}

// Close releases the transaction's resources.
func (tx *Transaction) Close() {
	tx.pending.Stop()
	tx.closeFlight()
	tx.releaseEncoder()
	tx.precompressed.Close()
	tx.precompressed = staticfiles.File{}
	tx.forgetFound()
	tx.fillHold.Release()
}

// forgetFound lets go of the object from the lookup, so that a slow client does not retain it beside
// its successor. The transaction's flight, if any, must have ended.
func (tx *Transaction) forgetFound() {
	if tx.found.Object = nil; tx.flight != nil {
		tx.flight.Base = nil
	}
	tx.foundHold.Release()
}

// closeFlight cleans up the flight, failing it if it has not ended.
func (tx *Transaction) closeFlight() {
	f := tx.flight
	if f == nil {
		return
	}
	tx.sink = nil
	if !tx.ended {
		tx.ended = true
		if tx.background {
			f.Unsettled(tx.Config.Now()) // with a client, a disconnect could be the cause
		}
		f.Fail(http.StatusBadGateway, nil)
	}
	tx.forgetFound()
	tx.waitForStream() //nolint:errcheck // only completion matters
	if tx.stopWatch != nil {
		tx.stopWatch()
	}
	tx.flight = nil
	f.Close()
}

package proxycache

import (
	"maps"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/cache"
)

// reasonConnection marks a response as uncacheable because Connection listed a header that affects
// caching. Stripping that header (RFC 9110 §7.6.1) must not make the response more cacheable.
const reasonConnection = "connection"

// reasonRequest marks an error that the request's own range or conditions may have caused.
const reasonRequest = "request"

// judge returns the object to fill from an upstream response, or the reason not to store it.
func (tx *Transaction) judge(p *cache.Policy, head cache.Head, connection []string) (*cache.Object, string) {
	if tx.causedByRequest(head.Status) {
		return nil, reasonRequest
	}
	if tx.isWholeRange(&head) {
		head.Status, head.Header = http.StatusOK, maps.Clone(head.Header)
		delete(head.Header, "Content-Range")
		head.Style.Reason = ""
	}
	o, why := p.Judge(&tx.asked, &head)
	switch {
	case why == "" && cache.Withheld(connection):
		return nil, reasonConnection
	case why == "":
		tx.recordOrigin(o)
	case !tx.personal() && supersedes(head.Status) && head.Status != http.StatusTooManyRequests:
		tx.Config.Store.NoteUncacheable(&tx.found, head.Received)
	}
	return o, why
}

// causedByRequest reports whether status may be the origin's rejection of the client's range or
// conditions. They are not in the cache key, so storing it would fail other clients' requests.
func (tx *Transaction) causedByRequest(status int) bool {
	if status < 400 || status == http.StatusNotFound || status == http.StatusGone {
		return false
	}
	sent := cache.ConditionsOf(tx.Request.Header)
	return len(sent.Range)+len(sent.IfRange) > 0 || !tx.validating && len(sent.IfNoneMatch)+len(sent.IfModifiedSince) > 0
}

// isWholeRange reports whether a 206 response holds the entire representation, as it does for a
// media player's "bytes=0-". A response to If-Range may lack headers (RFC 9110 §15.3.7).
func (tx *Transaction) isWholeRange(head *cache.Head) bool {
	if head.Status != http.StatusPartialContent || len(tx.conditions.Range) != 1 || len(tx.conditions.IfRange) > 0 {
		return false
	}
	n, ranges := bodyLength(head.Status, head.Header), head.Header["Content-Range"]
	return n > 0 && len(ranges) == 1 && ranges[0] == cache.ContentRange(head.Status, cache.Part{End: n}, n)
}

// Package proxycache puts the HTTP cache between a client and its origin or function. It serves
// hits, collapses concurrent misses, revalidates stale objects and fills the cache. Package cache
// provides the storage and the freshness rules. Responses are compressed on the client's side of the
// cache, which therefore stores and revalidates what the origin sent.
package proxycache

import (
	"context"
	"io"
	"net/http"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/http/compress"
	"github.com/guardyn-edge/guardyn/edge/http/http1"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
)

// Config holds what all transactions of a server share.
type Config struct {
	Store    *cache.Cache
	Encoders *compress.Pool
	// Wait is how long a collapsed request waits before contacting the origin itself.
	Wait time.Duration
	// View returns the live view.
	View func() *edge.View
	Now  func() time.Time

	statuses    statusTable
	compressing singleflight.Group // files
}

// ResponseWriter receives the response for the client.
type ResponseWriter interface {
	http.ResponseWriter
	Flush()
	// SetCacheStatus sets this node's Cache-Status entry. entry must not be modified.
	SetCacheStatus(entry []string)
}

// Client reports that a request's client has disconnected, as [http1.Conn] does.
type Client interface {
	OnLeave(f *func())
	Attend()
}

// Proxy is what a transaction needs from the request's handler.
type Proxy interface {
	// PrepareHead applies the response rules to the headers.
	PrepareHead(status int)
	// WriteStoredHead sends the headers of a hit on o without using the header map. It returns
	// false, having sent nothing, if that is not possible.
	WriteStoredHead(o *cache.Object, now time.Time) bool
	// Respond sends a complete, uncacheable response without applying rules.
	Respond(status int, contentType, body string)
	// Fail sends an error page.
	Fail(status int, text string)
	// ClientGone aborts the handler after the client disconnected. It does not return.
	ClientGone()
	// MayWait reports whether there is capacity to wait for another request's response. Busy sends the
	// response if there is none.
	MayWait() bool
	Busy()
	// Fetch fills f in the background. It returns false if there is no capacity.
	Fetch(f *cache.Flight) bool
}

// Transaction is the cache's part in one request. Set the exported fields and call Serve. If that
// sends no response, pass the upstream response to WriteHead and Write. Then call Finish.
// Always call Close.
//
// A response that cannot be completed aborts the handler with http.ErrAbortHandler.
type Transaction struct {
	Config   *Config
	View     *edge.View
	Zone     *edge.Zone
	Request  *decision.Request
	Decision *decision.Decision
	Writer   ResponseWriter
	Style    cache.Style  // of the upstream response; set it before WriteHead
	Origin   *pool.Origin // likewise; nil unless it comes from a pool
	Proxy    Proxy
	// Fingerprint, if not nil, receives the upstream or cached response.
	Fingerprint *traffic.Fingerprint
	// Conn is nil unless the request uses HTTP/1.1.
	Conn *http1.Conn
	// Client detects disconnection. If it is nil, Context does.
	Client  Client
	Context context.Context

	enabled    bool // the zone and the node have a cache
	background bool // there is no client
	asked      cache.Asked
	found      cache.Found
	// foundHold and fillHold count the bodies of found.Object and flight against the cache's limit.
	foundHold, fillHold cache.Hold
	// conditions holds the client's conditional headers, which are withheld from the origin when
	// revalidating.
	conditions cache.Conditions
	forwarded  string    // the fwd reason in Cache-Status
	requested  time.Time // start of the upstream request

	compresses    bool // the zone has compression on
	offer         compress.Offer
	encoder       *compress.Stream // nil unless the body is being compressed
	precompressed staticfiles.File // zero unless a site's file has a copy in the coding of offer

	pending    cache.Pending // stands in for flight until the response proves cacheable
	promoted   bool          // flight came from pending
	flight     *cache.Flight // cache fill led by this transaction, or nil
	validating bool          // revalidating flight.Base
	retry      bool          // the 304 did not match; retry without validators
	ended      bool          // the flight has ended or was released
	served     bool          // the client's response is complete
	waited     bool          // waited for a response that it could not use
	object     *cache.Object // object being filled
	setCookie  []string      // Set-Cookie values, which are not cached
	sink       io.Writer     // if not nil, receives the upstream body instead of the client
	wholeRange bool          // object comes from a 206 response
	sentStatus int           // status with which an object was served
	status     cacheStatus   // Cache-Status details, unless a hit
	stream     *clientStream // copies the flight to the client, or nil
	stopWatch  func()        // stops watching for client disconnection
	outcome    string
}

// LeadInBackground replaces Serve in a transaction that fills f on behalf of parent.
func (tx *Transaction) LeadInBackground(parent *Transaction, f *cache.Flight) {
	tx.enabled, tx.background = true, true
	tx.asked, tx.found, tx.forwarded = parent.asked, parent.found, forwardedStale
	tx.foundHold = tx.found.Object.Hold()
	tx.asked.Header = tx.Request.Header.Clone()
	tx.conditions, tx.requested = cache.ConditionsOf(tx.asked.Header), tx.Config.Now()
	delete(tx.Request.Header, "Range")
	delete(tx.Request.Header, "If-Range")
	tx.lead(f)
}

// Background reports whether the transaction has no client.
func (tx *Transaction) Background() bool { return tx.background }

// Flight returns the cache fill that decides when to cancel the upstream request. It is nil if only
// the client does.
func (tx *Transaction) Flight() *cache.Flight {
	if tx.promoted {
		return nil
	}
	return tx.flight
}

// Outcome returns the cache result for logs and traces, or "" if the cache was not involved.
func (tx *Transaction) Outcome() string { return tx.outcome }

// PrepareRetry reports whether the upstream request must be repeated because its 304 response did
// not match the cached object. If so, it removes the validators from the request.
func (tx *Transaction) PrepareRetry() bool {
	if !tx.retry {
		return false
	}
	tx.retry, tx.validating, tx.sink = false, false, nil
	delete(tx.Request.Header, "If-None-Match")
	delete(tx.Request.Header, "If-Modified-Since")
	return true
}

// WriteHead starts the upstream response, whose headers must already be in Writer.Header().
// connection is its Connection header. buffered reports that the whole body has already arrived.
func (tx *Transaction) WriteHead(status int, connection []string, buffered bool) {
	if f := tx.Fingerprint; f != nil {
		f.Head(status, tx.Writer.Header())
		defer f.Await()
	}
	if !tx.enabled || !tx.intercept(status, connection, buffered) {
		tx.sendHead(status, nil)
	}
}

// Intercepting reports whether the upstream body is being stored or discarded instead of relayed.
func (tx *Transaction) Intercepting() bool { return tx.sink != nil }

// Write passes part of the upstream body to the cache or the client.
func (tx *Transaction) Write(p []byte) (int, error) {
	if f := tx.Fingerprint; f != nil {
		f.Body(p)
		defer f.Await()
	}
	if tx.sink != nil {
		return tx.sink.Write(p)
	}
	return tx.client().Write(p)
}

// Flush flushes a body that is relayed directly to the client.
func (tx *Transaction) Flush() {
	if tx.sink == nil {
		tx.client().Flush()
	}
}

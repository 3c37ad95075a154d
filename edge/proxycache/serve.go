package proxycache

import (
	"errors"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/http/compress"
)

// hit serves the cached object o.
func (tx *Transaction) hit(o *cache.Object, now time.Time, kind cache.Kind) {
	tx.Config.Store.Count(kind)
	tx.fingerprint(o, true)
	tx.outcome = "hit"
	if kind == cache.StaleHit {
		tx.outcome = "stale"
	}
	c := &tx.conditions
	unconditional := len(c.IfNoneMatch)+len(c.IfModifiedSince)+len(c.Range) == 0
	if unconditional && !tx.mayCompress(o) && tx.Proxy.WriteStoredHead(o, now) {
		if tx.served = true; tx.Request.Method != http.MethodHead {
			tx.Writer.Write(o.Body) //nolint:errcheck // fails only if the client disconnected
		}
		return
	}
	age, status := o.HitStatus(now)
	tx.Writer.Header()["Age"] = age
	tx.Writer.SetCacheStatus(status)
	tx.status = cacheStatus{}
	tx.serve(o)
}

// fingerprint records o as the response of a sampled request. complete reports whether o has its body.
func (tx *Transaction) fingerprint(o *cache.Object, complete bool) {
	if tx.Fingerprint != nil {
		tx.Fingerprint.Cached(o, complete)
	}
}

// serve responds with an object whose body is complete.
func (tx *Transaction) serve(o *cache.Object) {
	tx.fingerprint(o, true)
	tx.served = true
	if part, body := tx.serveHead(o, int64(len(o.Body))); body {
		tx.client().Write(o.Body[part.Start:part.End]) //nolint:errcheck // fails only if the client disconnected
	}
	tx.finishEncoding()
}

// serveHead sends o's status and headers. It returns the byte range to send and whether a body
// follows. size is the body length, or -1 if unknown.
func (tx *Transaction) serveHead(o *cache.Object, size int64) (part cache.Part, body bool) {
	h := tx.Writer.Header()
	if tx.offer.MayResumeCompressed(tx.conditions.IfRange) && compress.Eligible(o.Header(), size) {
		tx.conditions.Range = nil
	}
	status, part := o.Answer(tx.Request.Method, &tx.conditions, size)
	tx.sentStatus = status
	tx.setForwardStatus(o.Status, status)
	if status == http.StatusRequestedRangeNotSatisfiable {
		h["Content-Range"] = []string{cache.ContentRange(status, part, size)}
		tx.Proxy.Respond(status, "text/plain; charset=utf-8", http.StatusText(status)+"\n")
		return part, false
	}
	tx.Conn.Mirror(o.Status, o.Style.Reason, o.Style.Names)
	for i := range o.Fields {
		if f := &o.Fields[i]; status != http.StatusNotModified || !describesBody(f.Name) {
			h[f.Name] = f.Values
		}
	}
	switch {
	case status == http.StatusNotModified || status == http.StatusNoContent:
		tx.sendHead(status, o)
		return part, false
	case status == http.StatusPartialContent:
		h["Content-Range"] = []string{cache.ContentRange(status, part, size)}
		h["Content-Length"] = []string{strconv.FormatInt(part.End-part.Start, 10)}
	case o.ContentLength() != nil:
		h["Content-Length"] = o.ContentLength()
	case size >= 0:
		h["Content-Length"] = []string{strconv.FormatInt(size, 10)}
	}
	complete := tx.sendHead(status, o)
	return part, !complete && tx.Request.Method != http.MethodHead && size != 0
}

// describesBody reports whether a header describes the body and must be omitted from a 304 (RFC
// 9110 §15.4.5).
func describesBody(name string) bool {
	switch name {
	case "Content-Type", "Content-Encoding", "Content-Language", "Content-Disposition", "Content-Md5", "Content-Digest", "Repr-Digest":
		return true
	}
	return false
}

// await waits for another transaction's flight and serves its result. If the result is another
// variant, it is returned as mismatch and the caller should repeat the lookup. Otherwise, unless the
// request was answered, the caller should contact the origin.
func (tx *Transaction) await(f *cache.Flight) (answered bool, mismatch *cache.Object) {
	const outcome = "collapsed"
	tx.Config.Store.Collapse()
	left, stopWatch := tx.watchDisconnect()
	defer stopWatch()
	defer f.Leave()
	fetched := f.Hold()
	defer fetched.Release()
	a := f.Head(tx.Config.Wait, left)
	now := tx.Config.Now()
	switch a.Turn {
	case cache.Left:
		tx.Proxy.ClientGone()
	case cache.Served:
		if !a.Object.Matches(tx.asked.Header) {
			return false, a.Object
		}
		if !a.Object.Coalescible(&tx.asked) || !tx.hasCurrentOrigin(a.Object) {
			return false, nil
		}
		served := a.Object.Hold() // after a 304, the body is not the flight's
		defer served.Release()
		tx.forgetFound()
		tx.setStatus(outcome, cacheStatus{forwarded: tx.forwarded, status: a.Status, collapsed: true}.withTTL(a.Object.TTLSeconds(now)))
		tx.setAge(a.Object, now)
		if a.Object.ContentLength() != nil && a.Length == int64(len(a.Object.Body)) {
			tx.serve(a.Object)
			return true, nil
		}
		tx.fingerprint(a.Object, false)
		if part, body := tx.serveHead(a.Object, a.Length); body {
			if err := copyFlight(tx.client(), f, part, left); err != nil {
				tx.client().Flush()
				panic(http.ErrAbortHandler) // the response cannot be completed
			}
		}
		return true, nil
	case cache.ServedStale:
		if o := tx.found.Object; o != nil && o.OnError(a.Status, now) {
			tx.serveStale(o, a.Status, true, now)
			return true, nil
		}
		return false, nil
	case cache.Failed:
		if o := tx.found.Object; o != nil && o.OnError(a.Status, now) {
			tx.serveStale(o, a.Status, true, now)
			return true, nil
		}
		tx.setStatus(outcome, cacheStatus{forwarded: tx.forwarded, collapsed: true})
		tx.Proxy.Fail(a.Status, "The site's server did not send a usable response.")
		return true, nil
	}
	return false, nil
}

// serveStale serves o after the origin failed with status. collapsed indicates that another request
// saw the failure.
func (tx *Transaction) serveStale(o *cache.Object, status int, collapsed bool, now time.Time) {
	tx.Config.Store.Count(cache.StaleHit)
	tx.setStatus("stale", cacheStatus{forwarded: forwardedStale, status: status, collapsed: collapsed, detail: "stale-if-error"}.withTTL(o.TTLSeconds(now)))
	tx.setAge(o, now)
	tx.serve(o)
}

// setAge sets the Age header if o is at least one second old.
func (tx *Transaction) setAge(o *cache.Object, now time.Time) {
	if age := o.Age(now); age >= time.Second {
		tx.Writer.Header()["Age"] = []string{strconv.FormatInt(int64(age/time.Second), 10)}
	}
}

// watchDisconnect returns a channel that is closed when the client disconnects. Call stopWatch to
// stop watching.
func (tx *Transaction) watchDisconnect() (left <-chan struct{}, stopWatch func()) {
	conn := tx.Client
	if conn == nil {
		return tx.Context.Done(), func() {}
	}
	gone := make(chan struct{})
	leave := sync.OnceFunc(func() { close(gone) })
	conn.OnLeave(&leave)
	conn.Attend()
	return gone, func() { conn.OnLeave(nil) }
}

var errFlight = errors.New("the in-flight response ended prematurely")

// chunkSize is the size of the pieces in which a body of unknown length is written.
const chunkSize = 32 << 10

// copyFlight streams a byte range of f to w as it arrives. If the length is unknown, it streams the
// whole body.
func copyFlight(w bodyWriter, f *cache.Flight, part cache.Part, left <-chan struct{}) error {
	var chunk []byte
	for at := part.Start; part.End < 0 || at < part.End; {
		p, more, ended, whole := f.Next(at)
		if part.End >= 0 {
			p = p[:min(int64(len(p)), part.End-at)]
		} else {
			// The flight moves such a body as it grows. A stalled write must not retain the old buffer.
			chunk = append(chunk[:0], p[:min(len(p), chunkSize)]...)
			p = chunk
		}
		if len(p) > 0 {
			if _, err := w.Write(p); err != nil {
				return err
			}
			at += int64(len(p))
			continue
		}
		if ended {
			if whole {
				return nil
			}
			return errFlight
		}
		w.Flush()
		select {
		case <-more:
		case <-left:
			return errFlight
		}
	}
	return nil
}

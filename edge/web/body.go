package web

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const bodyTooLarge = "The request's body is larger than this site accepts."

// requestBody enforces the zone's size limit and a read timeout on a request body.
type requestBody struct {
	io.ReadCloser
	stall   time.Duration
	timer   *time.Timer
	stalled atomic.Bool
	ended   atomic.Bool // EOF was reached
	// interrupt unblocks a pending Read. An HTTP/1.1 connection cannot be reused afterwards.
	interrupt func()

	mu      sync.Mutex
	err     error
	reading bool
	idle    *idleClock // set once the exchange is a bidirectional stream
}

// limitBody limits the request body to limit bytes. If Content-Length exceeds it, limitBody
// responds with 413 and returns false.
func (x *exchange) limitBody(limit int64) bool {
	r := x.r
	if r.ContentLength > limit {
		x.failBody(http.StatusRequestEntityTooLarge, bodyTooLarge)
		return false
	}
	if r.Body == nil || r.Body == http.NoBody || r.ContentLength == 0 {
		return true
	}
	b := &requestBody{ReadCloser: http.MaxBytesReader(x.w.ResponseWriter, r.Body, limit), stall: x.server.config.BodyStall}
	if conn := x.w.conn; conn != nil {
		b.interrupt = conn.InterruptRead
	} else {
		body := r.Body
		b.interrupt = func() { body.Close() }
	}
	b.timer = time.AfterFunc(b.stall, b.late)
	b.timer.Stop()
	x.body = b
	return true
}

// Read implements io.Reader.
func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	b.reading = true
	wait := b.stall
	if b.idle != nil {
		wait = time.Duration(b.idle.timeout.Load())
	}
	b.timer.Reset(wait)
	b.mu.Unlock()
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.ended.Store(true)
	}
	b.mu.Lock()
	b.reading = false
	b.timer.Stop()
	if err != nil && err != io.EOF {
		b.err = err
	}
	if n > 0 && b.idle != nil {
		b.idle.touch(time.Now())
	}
	b.mu.Unlock()
	return n, err
}

// late interrupts a Read that has timed out.
func (b *requestBody) late() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.reading {
		return
	}
	if b.idle != nil {
		if left := time.Until(b.idle.end()); left > 0 {
			b.timer.Reset(left)
			return
		}
	}
	b.stalled.Store(true)
	b.interrupt()
}

// stream switches to a shared idle timeout when the response starts before the request body ends.
// Traffic in either direction then resets the timeout.
func (b *requestBody) stream(idle *idleClock) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.idle = idle
	if b.reading {
		b.timer.Reset(time.Until(idle.end()))
	}
}

// failure returns the body's read error, if any.
func (b *requestBody) failure() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}

func (b *requestBody) stop() { b.timer.Stop() }

// failBody sends an error response and prevents connection reuse, because the body is unread.
func (x *exchange) failBody(status int, text string) {
	x.closeConnection()
	x.fail(status, text)
}

// closeConnection closes an HTTP/1.1 connection after this response, as required when the body is
// partly read. It has no effect on HTTP/2.
func (x *exchange) closeConnection() {
	if x.r.ProtoMajor < 2 {
		x.w.Header().Set("Connection", "close")
	}
}

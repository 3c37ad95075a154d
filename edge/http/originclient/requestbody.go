package originclient

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// RequestBody enforces the zone's size limit and a read timeout on a request body.
type RequestBody struct {
	source  io.Reader // raw, with the size limit applied
	raw     io.Reader
	limit   int64
	w       http.ResponseWriter
	stall   time.Duration
	timer   *time.Timer
	stalled atomic.Bool
	ended   atomic.Bool // EOF was reached
	// Interrupt unblocks a pending Read. An HTTP/1.1 connection cannot be reused afterwards.
	Interrupt func()
	// stored holds the whole body after Store.
	stored *storedBody

	mu      sync.Mutex
	err     error
	reading bool
	// abandoned reports that the origin ended the exchange, so a read error is not the client's.
	abandoned bool
	idle      *idleClock // set once the exchange is a bidirectional stream
}

// NewRequestBody wraps the body of the request that w responds to. Reads fail after limit bytes.
// interrupt must unblock a pending read, and is called if one lasts longer than timeout.
func NewRequestBody(w http.ResponseWriter, body io.ReadCloser, limit int64, timeout time.Duration, interrupt func()) *RequestBody {
	b := &RequestBody{source: http.MaxBytesReader(w, body, limit), raw: body, limit: limit, w: w, stall: timeout, Interrupt: interrupt}
	b.timer = time.AfterFunc(timeout, b.expire)
	b.timer.Stop()
	return b
}

// Read implements io.Reader.
func (b *RequestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	b.reading = true
	wait := b.stall
	if b.idle != nil {
		wait = time.Duration(b.idle.timeout.Load())
	}
	if b.stored == nil {
		b.timer.Reset(wait)
	}
	b.mu.Unlock()
	n, err := b.source.Read(p)
	if err == io.EOF {
		b.ended.Store(true)
	}
	b.mu.Lock()
	b.reading = false
	b.timer.Stop()
	if err != nil && err != io.EOF && !b.abandoned {
		b.err = err
	}
	if n > 0 && b.idle != nil {
		b.idle.touch(time.Now())
	}
	b.mu.Unlock()
	return n, err
}

// expire interrupts a Read that has timed out.
func (b *RequestBody) expire() {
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
	b.Interrupt()
}

// stream switches to a shared idle timeout when the response starts before the request body ends.
// Traffic in either direction then resets the timeout.
func (b *RequestBody) stream(idle *idleClock) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.idle = idle
	if b.reading {
		b.timer.Reset(time.Until(idle.end()))
	}
}

// abandon interrupts the body without recording an error.
func (b *RequestBody) abandon() {
	b.mu.Lock()
	b.abandoned = true
	b.mu.Unlock()
	b.Interrupt()
}

// Err returns the body's read error, if any.
func (b *RequestBody) Err() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}

// Stop releases the read timer.
func (b *RequestBody) Stop() { b.timer.Stop() }

// Reading reports whether a Read is waiting for the client, or was when the origin ended the
// exchange.
func (b *RequestBody) Reading() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.stored == nil && (b.reading || b.abandoned)
}

// Ended reports whether the whole body has been read.
func (b *RequestBody) Ended() bool { return b.ended.Load() }

// Unread reports whether the client's connection may still hold part of the body.
func (b *RequestBody) Unread() bool { return b.stored == nil && !b.Ended() }

// Stalled reports whether a Read timed out.
func (b *RequestBody) Stalled() bool { return b.stalled.Load() }

// enableFullDuplex stops the server from consuming the rest of the body before it responds.
func (b *RequestBody) enableFullDuplex() {
	http.NewResponseController(b.w).EnableFullDuplex() //nolint:errcheck // HTTP/2 is always full duplex
}

// Store makes later reads return the size bytes in whole, which must be what b has returned so far.
// The client is then out of the exchange, and the request can be sent more than once.
func (b *RequestBody) Store(whole io.ReaderAt, size int64) {
	b.stored, b.Interrupt = &storedBody{from: whole, size: size}, func() {}
	b.rewind()
}

// PutBack makes later reads start with read, which must be what b has returned so far. The rest still
// comes from the client.
func (b *RequestBody) PutBack(read io.Reader) {
	b.source = io.MultiReader(read, b.source)
	b.ended.Store(false)
}

// rewind restarts a stored body. It does nothing for another or a nil body.
func (b *RequestBody) rewind() {
	if b != nil && b.stored != nil {
		b.source, b.stored.offset = b.stored, 0
		b.ended.Store(false)
	}
}

// storedBody returns io.EOF with the last bytes, so that the body has ended before the origin can
// respond to it.
type storedBody struct {
	from         io.ReaderAt
	offset, size int64
}

// Read implements io.Reader.
func (s *storedBody) Read(p []byte) (n int, err error) {
	if s.offset < s.size {
		n, err = s.from.ReadAt(p, s.offset)
	}
	if s.offset += int64(n); s.offset == s.size {
		err = io.EOF
	}
	return n, err
}

package h2server

import (
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
)

// inflow is a flow control window for data from the client.
type inflow struct {
	left int // what the client may send
	owed int // consumed, but not yet returned to the client
}

func (f *inflow) take(n int) bool {
	if n > f.left {
		return false
	}
	f.left -= n
	return true
}

// upload is a stream that has its whole response, but on which the client may still be sending.
type upload struct {
	stream   uint32
	deadline time.Duration
}

// stopUploadLater discards the rest of a request, and resets its stream unless the client does so
// first. curl 7.88 can wait for that frame even after it has ended the request. Like the next method,
// it requires mu.
func (c *conn) stopUploadLater(stream uint32) {
	if len(c.answered) == maxStreams {
		c.stopOldestUpload()
	}
	c.abandon(stream)
	if c.answered = append(c.answered, upload{stream, c.server.now() + stopUploadAfter}); len(c.answered) == 1 {
		c.timer.Reset(0)
	}
}

func (c *conn) stopOldestUpload() {
	c.sendReset(c.answered[0].stream, http2.ErrCodeNo)
	c.answered = slices.Delete(c.answered, 0, 1)
	c.flushSoon()
}

const chunkSize = 8 << 10

var chunks = sync.Pool{New: func() any { return new([chunkSize]byte) }}

// body is a request body. The connection's mutex guards it. It is not reused, and Read and Close may
// be called from any goroutine.
type body struct {
	conn     *conn
	stream   *Stream // nil once the stream is closed
	arrived  sync.Cond
	inflow   inflow
	window   flow.Window
	missing  int64 // of the Content-Length, or negative without one
	expects  bool  // the client waits for 100 Continue
	buffered [][]byte
	read     int   // offset in buffered[0]
	err      error // returned after the buffered data
}

func newBody(s *Stream, length int64, expects bool) *body {
	b := &body{conn: s.conn, stream: s, inflow: inflow{left: streamWindow}, missing: length, expects: expects}
	b.arrived.L = &s.conn.mu
	return b
}

// count reports whether n more bytes fit the Content-Length.
func (b *body) count(n int) bool {
	if b.missing < 0 {
		return true
	}
	b.missing -= int64(n)
	return b.missing >= 0
}

// end reports whether the body is complete, and if so lets Read return io.EOF.
func (b *body) end() bool {
	if b.missing > 0 {
		return false
	}
	if b.err == nil {
		b.err = io.EOF
	}
	b.arrived.Broadcast()
	return true
}

// store buffers data and returns its length, or 0 if the body is closed. Filling whole chunks keeps
// the memory independent of the size of the frames.
func (b *body) store(data []byte) int {
	if b.err != nil && b.err != io.EOF {
		return 0
	}
	for rest := data; len(rest) > 0; {
		if n := len(b.buffered); n == 0 || len(b.buffered[n-1]) == chunkSize {
			b.buffered = append(b.buffered, chunks.Get().(*[chunkSize]byte)[:0])
		}
		last := &b.buffered[len(b.buffered)-1]
		n := min(len(rest), chunkSize-len(*last))
		*last, rest = append(*last, rest[:n]...), rest[n:]
	}
	b.arrived.Broadcast()
	return len(data)
}

// grant lets the client send n more bytes on the stream. It combines small amounts unless the client
// is about to wait.
func (b *body) grant(n int) {
	c, f := b.conn, &b.inflow
	f.owed += n
	canWait := f.owed < max(2*maxFrame, f.left/8) && f.owed <= f.left
	if canWait || b.err != nil || c.phase == ended {
		return
	}
	_ = c.framer.WriteWindowUpdate(b.stream.id, uint32(f.owed))
	f.left, f.owed = f.left+f.owed, 0
	c.flushSoon()
}

// consumed renews the window after the handler has read n bytes.
func (b *body) consumed(n int) {
	wanted := int64(flow.MaxWindow)
	switch {
	case b.err != nil && len(b.buffered) == 0:
		b.window.Close()
		return
	case len(b.buffered) > 0:
		wanted = 0
	case b.missing >= 0:
		wanted = min(wanted, b.missing-int64(b.inflow.left+b.inflow.owed+n))
	}
	b.grant(b.window.Consume(n, int(wanted), b.conn.server.now(), b.conn.roundTrip))
}

// Read implements [io.Reader].
func (b *body) Read(p []byte) (n int, err error) {
	c := b.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if b.expects && b.err == nil && !b.stream.responded {
		c.sendHeaders(b.stream.id, []hpack.HeaderField{{Name: ":status", Value: "100"}}, false)
		c.flushSoon()
	}
	b.expects = false
	for len(b.buffered) == 0 && b.err == nil {
		b.arrived.Wait()
	}
	for len(b.buffered) > 0 && n < len(p) {
		m := copy(p[n:], b.buffered[0][b.read:])
		if n, b.read = n+m, b.read+m; b.read == len(b.buffered[0]) {
			b.dropChunk()
		}
	}
	b.consumed(n)
	if len(b.buffered) == 0 {
		err = b.err
	}
	return n, err
}

func (b *body) dropChunk() {
	chunks.Put((*[chunkSize]byte)(b.buffered[0][:chunkSize]))
	b.buffered[0] = nil
	b.buffered, b.read = b.buffered[1:], 0
}

// Close implements [io.Closer]. It interrupts a Read, and discards the rest of the body.
func (b *body) Close() error {
	b.conn.mu.Lock()
	defer b.conn.mu.Unlock()
	b.discard(http.ErrBodyReadAfterClose)
	return nil
}

// discard drops the unread data. Later reads return err, unless the whole body had been read.
func (b *body) discard(err error) {
	if b.err == nil || len(b.buffered) > 0 {
		b.err = err
	}
	for len(b.buffered) > 0 {
		b.dropChunk()
	}
	b.window.Close()
	b.arrived.Broadcast()
}

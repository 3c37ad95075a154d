package originclient

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/spool"
)

// BodyWriter is the destination of a response body.
type BodyWriter interface {
	io.Writer
	Flush()
}

// ErrWrite reports that the BodyWriter or the spool failed, rather than the origin.
var ErrWrite = errors.New("cannot write the response body")

// ReadAhead lets CopyBody read a response faster than its destination accepts it. The methods run
// on another goroutine, which ends before CopyBody returns.
type ReadAhead interface {
	// Pipe returns the space for the part of the body that the destination has not taken.
	Pipe() *spool.Pipe
	// Received reports that the whole body has arrived. It may call Finish.
	Received(c *Call)
}

// A destination is slow once its writes have taken patience longer than they would at fastClient.
const (
	patience   = 50 * time.Millisecond
	fastClient = 32 << 20 // bytes per second
)

// CopyBody copies the response body to w, and returns the bytes written and the trailers. It
// flushes w whenever the origin pauses. If ahead is not nil and w proves slow, the rest of the body
// passes through a pipe. Until then, the copy needs no goroutine and no space.
func (c *Call) CopyBody(w BodyWriter, ahead ReadAhead) (written int64, trailer []Field, err error) {
	if !c.Buffered() {
		c.body.buf = c.client.buffers.Get()
		defer c.client.buffers.Put(c.body.buf)
	}
	var r *aheadReader
	if ahead != nil {
		r = newAheadReader(c, ahead)
		defer r.stop()
	}
	for {
		var p []byte
		if r != nil {
			p, err = r.next()
		} else {
			p, err = c.next()
		}
		switch {
		case err == io.EOF:
			return written, c.body.trailer, nil
		case err != nil:
			return written, nil, err
		case len(p) == 0:
			w.Flush()
		default:
			if _, err := w.Write(p); err != nil {
				return written, nil, ErrWrite
			}
			written += int64(len(p))
		}
	}
}

// next returns the next piece of the response body, valid until the following call. An empty piece
// means that the following call may wait for the origin.
func (c *Call) next() (p []byte, err error) {
	switch {
	case c.conn == nil:
		return c.nextHTTP2()
	case c.Request.Script != nil:
		p, err = c.nextOfScript()
	default:
		p, err = c.body.next()
	}
	if err == errPaused {
		return nil, nil
	}
	return p, err
}

// aheadReader times the caller between calls of next. If the caller is slow, the timer's goroutine
// takes over the call and fills a pipe.
type aheadReader struct {
	call      *Call
	hooks     ReadAhead
	interrupt func() // unblocks a read from the origin
	buf       []byte // the caller's read buffer

	timer  *time.Timer
	credit time.Duration
	since  time.Time // zero unless the timer was started

	started chan *spool.Pipe // sends the pipe, and is closed when the goroutine ends
	pipe    *spool.Pipe      // nil until the caller has noticed the goroutine
	flushed bool
	// settled is set by the side that decides what becomes of the origin connection.
	settled atomic.Bool
}

func newAheadReader(c *Call, hooks ReadAhead) *aheadReader {
	return &aheadReader{call: c, hooks: hooks, interrupt: c.Interrupter(), buf: c.body.buf, credit: patience, started: make(chan *spool.Pipe, 1)}
}

// Interrupter returns a function that makes CopyBody fail from another goroutine. If it may have run,
// the call must not be finished as complete.
func (c *Call) Interrupter() func() {
	if c.conn != nil {
		return c.conn.release
	}
	cancel := c.stream.cancel
	return func() { cancel(ErrWrite) }
}

// next is like Call.next.
func (r *aheadReader) next() ([]byte, error) {
	if r.stopTimer(); r.pipe != nil {
		return r.nextFromPipe()
	}
	p, err := r.call.next()
	if err != nil {
		return nil, err
	}
	r.credit = min(patience, r.credit+time.Duration(len(p))*time.Second/fastClient)
	if r.since = time.Now(); r.timer == nil {
		r.timer = time.AfterFunc(r.credit, r.fill)
	} else {
		r.timer.Reset(r.credit)
	}
	return p, nil
}

// stopTimer charges the caller for its write, or else waits for the pipe if the timer has fired.
func (r *aheadReader) stopTimer() {
	if r.since.IsZero() {
		return
	}
	if r.timer.Stop() {
		r.credit -= time.Since(r.since)
	} else {
		r.pipe = <-r.started
	}
	r.since = time.Time{}
}

func (r *aheadReader) nextFromPipe() ([]byte, error) {
	if r.flushed = !r.flushed && r.pipe.Waiting(); r.flushed {
		return nil, nil
	}
	n, err := r.pipe.Read(r.buf)
	if errors.Is(err, spool.ErrUnreadable) {
		err = fmt.Errorf("%w: %w", ErrWrite, err)
	}
	return r.buf[:n], err
}

// fill copies the rest of the body to a pipe.
func (r *aheadReader) fill() {
	defer close(r.started)
	c, pipe := r.call, r.hooks.Pipe()
	// The caller is still writing from its buffer, which may also hold data that is not yet parsed.
	c.body.buf = c.client.buffers.Get()
	defer c.client.buffers.Put(c.body.buf)
	c.body.in = append(c.body.buf[:0], c.body.in...)
	r.started <- pipe
	for {
		p, err := c.next()
		if err == nil {
			_, err = pipe.Write(p)
		}
		if err == io.EOF && !r.settled.Swap(true) {
			r.hooks.Received(c)
		}
		if err != nil {
			pipe.End(err)
			return
		}
	}
}

// stop ends the goroutine, if any, and frees the pipe.
func (r *aheadReader) stop() {
	if r.stopTimer(); r.pipe == nil {
		return
	}
	r.pipe.Close()
	if !r.settled.Swap(true) {
		r.interrupt()
	}
	<-r.started
}

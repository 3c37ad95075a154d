package h2server

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"runtime"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
)

const (
	frameHeaderSize = 9
	flagsOffset     = 4 // in a frame header
	defaultWindow   = 65535
)

// output is the sending half of a connection. The connection's mutex guards it.
type output struct {
	out     buffer
	batch   uint64 // counts the buffers that the flusher has taken
	replies int    // frames in out that answer the client's
	encoder *hpack.Encoder
	block   bytes.Buffer // receives the encoder's output

	sendWindow, initialWindow int64
	// senders wait for space in out or in sendWindow.
	senders turns
	pace    pace

	flushing bool // a goroutine is, or is about to be, running flush
	broken   bool // nothing more can be sent

	// writeBegan is when the write in progress began, or never. writeStall limits it, and is the longest
	// write timeout that any of the connection's responses has had.
	writeBegan, writeStall time.Duration
	// queued counts the bytes of all response bodies.
	queued int64
	unread flow.Unread
}

var buffers = sync.Pool{New: func() any { return new([outputSize]byte) }}

// buffer collects frames. It holds no memory while it is empty. Writing to it cannot fail, so the
// Framer's errors are ignored.
type buffer struct{ data []byte }

// Write implements [io.Writer].
func (b *buffer) Write(p []byte) (int, error) {
	b.add(p)
	return len(p), nil
}

func (b *buffer) add(p []byte) {
	if b.data == nil {
		b.data = buffers.Get().(*[outputSize]byte)[:0]
	}
	b.data = append(b.data, p...)
}

func (b *buffer) len() int { return len(b.data) }

// sendHeaders queues a header block. Like all methods below except run, it requires mu.
func (c *conn) sendHeaders(stream uint32, fields []hpack.HeaderField, endStream bool) {
	for _, f := range fields {
		_ = c.encoder.WriteField(f)
	}
	_ = c.framer.WriteHeaders(http2.HeadersFrameParam{
		StreamID: stream, EndStream: endStream, EndHeaders: c.block.Len() <= maxFrame, BlockFragment: c.block.Next(maxFrame),
	})
	for c.block.Len() > 0 {
		fragment := c.block.Next(maxFrame)
		_ = c.framer.WriteContinuation(stream, c.block.Len() == 0, fragment)
	}
	if c.block.Reset(); c.block.Cap() > maxFrame {
		c.block = bytes.Buffer{}
	}
}

// queueData queues a DATA frame. The Framer would copy p through a buffer of its own, and keep that for
// as long as the connection is open.
func (c *conn) queueData(stream uint32, p []byte) {
	var header [frameHeaderSize]byte
	binary.BigEndian.PutUint32(header[:], uint32(len(p))<<8|uint32(http2.FrameData))
	binary.BigEndian.PutUint32(header[flagsOffset+1:], stream)
	c.out.add(header[:])
	c.out.add(p)
}

// replied sends a frame that answers one from the client.
func (c *conn) replied() {
	c.replies++
	c.flushSoon()
}

// room returns how many bytes of a body any stream can queue now. It may be negative.
func (c *conn) room() int {
	return int(min(c.sendWindow, int64(c.pace.writeSize()-frameHeaderSize-c.out.len()), maxFrame))
}

// signalNextSender wakes the stream whose turn it is, if one waits.
func (c *conn) signalNextSender() {
	if len(c.senders.waiting) == 0 {
		return
	}
	if c.room() <= 0 {
		c.flushSoon() // the stream that took the room may not write or flush again
		return
	}
	c.senders.next().signal()
}

// claimFlush reports whether the caller must see to it that the connection's job runs.
func (c *conn) claimFlush() bool {
	if c.flushing || c.broken {
		return false
	}
	c.flushing = true
	c.jobs.Add(1)
	return true
}

// flushSoon sends the queued frames on another goroutine.
func (c *conn) flushSoon() {
	if (c.out.len() > 0 || c.phase == ended) && c.claimFlush() {
		c.server.workers.start(c)
	}
}

// run is the flusher. It sends frames until none is left.
func (c *conn) run() {
	defer c.jobs.Done()
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.out.len() > 0 && !c.broken {
		// Let runnable handlers add their responses. This adds no delay on an idle server.
		for size := 0; c.handlers > 0 && size < c.out.len() && c.out.len() < maxFrame; {
			size = c.out.len()
			c.mu.Unlock()
			runtime.Gosched()
			c.mu.Lock()
		}
		data := c.takeOutput()
		now := c.server.now()
		c.writeBegan = now
		c.unread.Add(len(data), now)
		c.mu.Unlock()
		err := c.write(data)
		if err == nil {
			c.pace.afterWrite(c.raw, len(data), now)
		}
		c.mu.Lock()
		c.writeBegan = never
		if err != nil {
			c.broken = true
			c.raw.Close() // the reader ends the streams
		}
	}
	if c.phase == ended && !c.broken {
		c.halfClose()
		return // flushing stays set, because nothing may follow
	}
	c.flushing = false
}

// takeOutput empties the buffer, and resumes what waited for that.
func (c *conn) takeOutput() []byte {
	data := c.out.data
	c.out.data, c.replies = nil, 0
	c.batch++
	if len(data) >= maxBacklog {
		for _, s := range c.streams {
			s.signal()
		}
		c.startHandlers()
	}
	c.signalNextSender()
	return data
}

// write sends and releases a buffer, without mu. If it stays blocked, tick closes the connection.
func (c *conn) write(data []byte) error {
	_, err := c.nc.Write(data)
	if cap(data) == outputSize {
		buffers.Put((*[outputSize]byte)(data[:outputSize]))
	}
	return err
}

// halfClose ends the output, and gives the client time to read it and close the connection.
func (c *conn) halfClose() {
	if c.hurried {
		c.enter(ended, 0)
		return
	}
	now := c.server.now()
	c.enter(ended, min(c.unread.Left(now)+c.server.config.Linger, c.phaseEnds-now))
	if t, ok := c.nc.(*tls.Conn); ok {
		c.mu.Unlock()
		_ = t.CloseWrite() // the timer closes the connection in any case
		c.mu.Lock()
	}
}

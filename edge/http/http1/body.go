package http1

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"sync/atomic"
)

const (
	// MaxChunkLine is the maximum length of a chunk-size line, including extensions and CRLF.
	MaxChunkLine = 256
	// maxChunkDigits limits the digits in a chunk size.
	maxChunkDigits = 16
	// maxFraming limits chunk framing overhead in bytes. Each content byte allows 8 more, which is
	// enough for one-byte chunks.
	maxFraming = 16 << 10
	// maxTrailer limits the size of request trailers, which are discarded.
	maxTrailer = 4000
)

type bodyState uint8

const (
	bodyEnded bodyState = iota
	bodyCounted
	bodyChunkSize
	bodyChunk
	bodyChunkEnd
	bodyTrailer
	bodyFailed
)

// ErrBody reports invalid framing in a request body.
var ErrBody = errors.New("malformed request body framing")

// body reads the current request's body. Any goroutine may read it, but only one at a time.
type body struct {
	conn    *Conn
	state   bodyState
	left    int64 // bytes remaining in the body or chunk
	trailer int   // trailer bytes read
	// lines counts chunk framing bytes, and content counts chunk data bytes.
	lines, content int64
	err            error // set in state bodyFailed
	// ended is set at the end of the body, after which body no longer reads from the connection.
	ended atomic.Bool
	// expects reports that the client sent Expect: 100-continue. continued reports that 100
	// Continue was sent or the client started without it.
	expects   bool
	continued atomic.Bool
}

func (b *body) none() {
	b.state, b.left, b.err, b.expects = bodyEnded, 0, nil, false
	b.continued.Store(false)
	b.ended.Store(true)
}

func (b *body) begin(state bodyState, length int64) {
	b.state, b.left, b.lines, b.content = state, length, 0, 0
	b.ended.Store(false)
}

// Read implements io.Reader. It may return io.EOF with the final bytes. It returns [ErrBody] for
// invalid framing and io.ErrUnexpectedEOF if the client closes early.
func (b *body) Read(p []byte) (int, error) {
	if b.state == bodyEnded {
		return 0, io.EOF
	}
	if b.state == bodyFailed {
		return 0, b.err
	}
	if len(p) == 0 {
		return 0, nil
	}
	if b.expects && !b.continued.Swap(true) {
		if b.conn.start == b.conn.end && !b.conn.response.proceed() {
			return 0, b.fail(errAnswered)
		}
	}
	for b.state != bodyCounted && b.state != bodyChunk {
		if err := b.framing(); err != nil {
			return 0, b.fail(err)
		}
		if b.state == bodyEnded {
			b.conn.bodyEnded()
			return 0, io.EOF
		}
	}
	n, err := b.take(p[:min(int64(len(p)), b.left)])
	if b.left -= int64(n); b.left > 0 {
		if err != nil {
			return n, b.fail(err)
		}
		return n, nil
	}
	if b.state == bodyCounted {
		b.state = bodyEnded
		b.conn.bodyEnded()
		return n, io.EOF
	}
	b.state = bodyChunkEnd
	if b.conn.start < b.conn.end {
		// The final chunk may already be buffered.
		for b.state != bodyChunk && b.lineHere() {
			if err := b.framing(); err != nil {
				return n, b.fail(err)
			}
			if b.state == bodyEnded {
				b.conn.bodyEnded()
				return n, io.EOF
			}
		}
	}
	return n, nil
}

var errAnswered = errors.New("cannot read the request body: the response was sent before 100 Continue")

func (b *body) fail(err error) error {
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	b.state, b.err = bodyFailed, err
	return err
}

// Close implements io.Closer. It does nothing, because the connection handles any unread data.
func (b *body) Close() error { return nil }

// take reads body bytes from the buffer, or from the connection if the buffer is empty.
func (b *body) take(p []byte) (int, error) {
	c := b.conn
	if c.start < c.end {
		n := copy(p, c.in[c.start:c.end])
		c.start += n
		return n, nil
	}
	n, err := c.nc.Read(p)
	if err != nil {
		c.lost(err)
		if n > 0 {
			return n, nil // the next read returns the error again
		}
	}
	return n, err
}

// framing reads one line of chunked framing (RFC 9112 §7.1).
func (b *body) framing() error {
	switch b.state {
	case bodyChunkEnd:
		line, err := b.line(2)
		if err != nil {
			return err
		}
		if len(line) > 0 {
			return ErrBody
		}
		b.state = bodyChunkSize
	case bodyChunkSize:
		line, err := b.line(MaxChunkLine)
		if err != nil {
			return err
		}
		size, ok := ChunkSize(line, false)
		if !ok {
			return ErrBody
		}
		b.content += min(size, maxDrain)
		if b.lines += int64(len(line)) + 4; b.lines > maxFraming+8*b.content {
			return ErrBody
		}
		if b.left = size; size > 0 {
			b.state = bodyChunk
		} else {
			b.state, b.trailer = bodyTrailer, 0
		}
	case bodyTrailer:
		line, err := b.line(maxTrailer + 2 - b.trailer)
		if err != nil {
			return err
		}
		if len(line) == 0 {
			b.state = bodyEnded
			return nil
		}
		b.trailer += len(line) + 2
		if badLine(line) || !IsToken(string(line[:bytes.IndexByte(line, ':')])) {
			return ErrBody
		}
	}
	return nil
}

// ChunkSize parses a chunk-size line without its CRLF, ignoring extensions (RFC 9112 §7.1.1).
// padded allows trailing whitespace, which some servers send.
func ChunkSize(line []byte, padded bool) (size int64, ok bool) {
	digits := line
	if i := bytes.IndexAny(line, "; \t"); i >= 0 {
		digits = line[:i]
		rest := bytes.TrimLeft(line[i:], " \t")
		if len(rest) == 0 && !padded || len(rest) > 0 && rest[0] != ';' {
			return 0, false
		}
		for _, c := range rest {
			if c < ' ' && c != '\t' || c == 0x7f {
				return 0, false
			}
		}
	}
	if len(digits) > maxChunkDigits {
		return 0, false
	}
	// With base 16, ParseUint rejects signs and underscores.
	n, err := strconv.ParseUint(string(digits), 16, 62)
	return int64(n), err == nil
}

// lineHere reports whether the buffer contains a line ending.
func (b *body) lineHere() bool {
	in := b.conn.in[b.conn.start:b.conn.end]
	return bytes.IndexByte(in, '\n') >= 0
}

// line reads a line of at most limit bytes, including CRLF, and returns it without the CRLF. The
// result is valid until the next read.
func (b *body) line(limit int) ([]byte, error) {
	c := b.conn
	for at := 0; ; {
		in := c.in[c.start:c.end]
		if i := bytes.IndexByte(in[at:], '\n'); i >= 0 {
			end := at + i
			if end >= limit || end == 0 || in[end-1] != '\r' || bytes.IndexByte(in[:end-1], '\r') >= 0 {
				return nil, ErrBody
			}
			c.start += end + 1
			return in[:end-1], nil
		}
		if at = len(in); at >= limit {
			return nil, ErrBody
		}
		if c.end == len(c.in) {
			c.end = copy(c.in, in)
			c.start = 0
		}
		n, err := c.nc.Read(c.in[c.end:])
		c.end += n
		if err != nil && n == 0 {
			c.lost(err)
			return nil, err
		}
	}
}

// buffered discards the rest of a fixed-length body if it is all buffered, and reports whether it
// did.
func (b *body) buffered() bool {
	c := b.conn
	if b.state == bodyCounted && b.left <= int64(c.end-c.start) {
		c.start += int(b.left)
		b.state = bodyEnded
		return true
	}
	return false
}

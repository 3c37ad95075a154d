package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/http1"
)

type bodyState uint8

const (
	bodyEnded bodyState = iota
	bodyCounted
	bodyToTheEnd // delimited by connection close
	bodyChunkSize
	bodyChunk
	bodyChunkEnd
	bodyTrailer
)

// originBody reads an HTTP/1.1 response body with strict framing checks (RFC 9112 §6, §7.1).
type originBody struct {
	from io.Reader
	// buf is the read buffer, and in is its unconsumed data.
	buf, in []byte
	state   bodyState
	left    int64 // bytes remaining in the body or chunk
	// trailer holds the trailers that followed the last chunk.
	trailer []field
	// waits, if not nil, is called before a read that may block.
	waits func()
}

// begin determines the body framing from h and the request method. in is the part of buf already
// read past the headers.
func (b *originBody) begin(from io.Reader, h *answerHead, method string, buf, in []byte) {
	*b = originBody{from: from, buf: buf, in: in}
	switch {
	case method == http.MethodHead || h.status == http.StatusNoContent || h.status == http.StatusNotModified || h.length == 0:
	case h.chunked:
		b.state = bodyChunkSize
	case h.length > 0:
		b.state, b.left = bodyCounted, h.length
	default:
		b.state = bodyToTheEnd
	}
}

// next returns the next piece of the body, valid until the following call. It returns io.EOF at the
// end, or another error if the body is truncated or malformed.
func (b *originBody) next() ([]byte, error) {
	for {
		switch b.state {
		case bodyEnded:
			return nil, io.EOF
		case bodyToTheEnd:
			if len(b.in) == 0 {
				if err := b.fill(); err == io.EOF {
					b.state = bodyEnded
					return nil, io.EOF
				} else if err != nil {
					return nil, err
				}
			}
			p := b.in
			b.in = nil
			return p, nil
		case bodyCounted, bodyChunk:
			if len(b.in) == 0 {
				if err := b.fill(); err != nil {
					return nil, brokenOff(err)
				}
			}
			n := min(b.left, int64(len(b.in)))
			p := b.in[:n]
			b.in = b.in[n:]
			if b.left -= n; b.left == 0 {
				if b.state == bodyCounted {
					b.state = bodyEnded
				} else {
					b.state = bodyChunkEnd
				}
			}
			return p, nil
		default:
			if err := b.framing(); err != nil {
				return nil, err
			}
		}
	}
}

// framing reads a chunk terminator, chunk-size line or trailer section.
func (b *originBody) framing() error {
	switch b.state {
	case bodyChunkEnd:
		line, err := b.line(2)
		if err != nil {
			return err
		}
		if len(line) > 0 {
			return errChunk
		}
		b.state = bodyChunkSize
	case bodyChunkSize:
		line, err := b.line(http1.MaxChunkLine)
		if err != nil {
			return err
		}
		size, ok := http1.ChunkSize(line, true)
		if !ok {
			return errChunk
		}
		if b.left = size; size > 0 {
			b.state = bodyChunk
		} else {
			b.state = bodyTrailer
		}
	case bodyTrailer:
		var scanned, total int
		for {
			line, err := b.lineAfter(scanned, maxHeaderBytes-total)
			if err != nil {
				return err
			}
			scanned += len(line) + 2
			total = scanned
			if len(line) == 0 {
				break
			}
		}
		if scanned > 2 {
			var err error
			if b.trailer, err = parseFields(nil, string(b.in[:scanned])); err != nil {
				return err
			}
		}
		b.in = b.in[scanned:]
		b.state = bodyEnded
	}
	return nil
}

var errChunk = errors.New("malformed chunk in the origin response")

// line consumes a line of at most limit bytes, including CRLF, and returns it without the CRLF.
func (b *originBody) line(limit int) ([]byte, error) {
	line, err := b.lineAfter(0, limit)
	if err == nil {
		b.in = b.in[len(line)+2:]
	}
	return line, err
}

// lineAfter returns the line at offset in b.in without consuming it.
func (b *originBody) lineAfter(offset, limit int) ([]byte, error) {
	at := offset
	for {
		if i := bytes.IndexByte(b.in[at:], '\n'); i >= 0 {
			end := at + i
			if end-offset >= limit || end == offset || b.in[end-1] != '\r' {
				return nil, errChunk
			}
			line := b.in[offset : end-1]
			if bytes.IndexByte(line, '\r') >= 0 {
				return nil, errChunk
			}
			return line, nil
		}
		if at = len(b.in); at-offset >= limit {
			return nil, errChunk
		}
		if err := b.fill(); err != nil {
			return nil, brokenOff(err)
		}
	}
}

// fill moves unconsumed data to the front of the buffer, growing it if full, and reads more.
func (b *originBody) fill() error {
	if b.waits != nil {
		b.waits()
	}
	if len(b.in) == len(b.buf) {
		b.buf = make([]byte, max(2*len(b.buf), 4<<10)) // only for trailers, whose size is limited
	}
	n := copy(b.buf, b.in)
	for {
		m, err := b.from.Read(b.buf[n:])
		if m > 0 {
			b.in = b.buf[:n+m]
			return nil
		}
		if err != nil {
			b.in = b.buf[:n]
			return err
		}
	}
}

// brokenOff converts io.EOF to an unexpected EOF error and returns other errors unchanged.
func brokenOff(err error) error {
	if err == io.EOF {
		return fmt.Errorf("the connection ended: %w", io.ErrUnexpectedEOF)
	}
	return err
}

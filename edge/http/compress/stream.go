package compress

import (
	"io"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// flushAfter is how many bytes a stream accepts before it flushes by itself. Without it, an encoder
// would hold back the start of a slow response for longer than the connection's buffer does.
const flushAfter = 8 << 10

// Destination receives a compressed stream.
type Destination interface {
	io.Writer
	Header() http.Header
	Flush()
}

// Stream compresses a response body as it arrives.
type Stream struct {
	encoder   *encoder
	dst       Destination
	remaining int64 // negative if the length is unknown
	unflushed int
}

// NewStream starts a body of the given uncompressed length, which is -1 if unknown. It returns nil
// if no encoder is free. Otherwise the caller must call Release.
func (p *Pool) NewStream(owner fair.Owner, dst Destination, c Coding, length int64) *Stream {
	e := p.acquire(owner, c, p.streams, dst)
	if e == nil {
		return nil
	}
	return &Stream{encoder: e, dst: dst, remaining: length}
}

// Write implements io.Writer.
func (s *Stream) Write(p []byte) (int, error) {
	s.encoder.Write(p) //nolint:errcheck // the encoder keeps its first failure
	s.remaining -= int64(len(p))
	if s.unflushed += len(p); s.unflushed >= flushAfter && s.remaining != 0 {
		s.Flush()
	}
	if err := s.encoder.err; err != nil {
		return 0, err
	}
	return len(p), nil
}

// Flush lets the client decode everything written so far.
func (s *Stream) Flush() {
	if s.unflushed > 0 {
		s.unflushed = 0
		s.encoder.step(s.encoder.codec.Flush)
	}
	s.dst.Flush()
}

// Finish ends a complete body, and removes trailers that describe the uncompressed bytes.
func (s *Stream) Finish() error {
	s.encoder.step(s.encoder.codec.Close)
	h := s.dst.Header()
	for key := range h {
		if name, ok := strings.CutPrefix(key, http.TrailerPrefix); ok && coversBody(name) {
			delete(h, key)
		}
	}
	return s.encoder.err
}

// Release frees the encoder. Without Finish, the client's decoder sees a truncated body.
func (s *Stream) Release() { s.encoder.release() }

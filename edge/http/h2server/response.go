package h2server

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/guardyn-edge/guardyn/edge/http/fieldtext"
	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// response is the state that only the handler uses.
type response struct {
	header http.Header
	// fields holds the final headers until they are queued, and later the trailers. Queueing them late
	// lets an empty response be one frame, as gRPC requires.
	fields   []hpack.HeaderField
	head     int      // the number of fields that are headers
	trailers []string // names declared in the Trailer header
	status   int      // 0 until the final status is written
	length   int64    // or -1 without Content-Length
	written  int64
	bodyless bool
	closes   bool // the handler has set "Connection: close"
	stall    time.Duration
}

// Header implements [http.ResponseWriter]. The map must not be used after the handler returns.
func (s *Stream) Header() http.Header { return s.header }

// WriteHeader implements [http.ResponseWriter]. A 1xx status is sent immediately. The first final
// status is buffered until the body is sent, [Stream.Flush] is called or the handler returns. Later
// calls are ignored. Unlike net/http, the server adds neither Content-Type nor Content-Length.
func (s *Stream) WriteHeader(status int) {
	if s.status != 0 || status == http.StatusSwitchingProtocols {
		return
	}
	s.collectHeader(status)
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.awaitBacklog(); status < 200 && s.err == nil {
		c.sendHeaders(s.id, s.fields, false)
		c.flushSoon()
	}
}

// WritePreparedHeader is like WriteHeader(200), but also sends lines. Each string must hold valid
// HTTP/1.1 header lines. Together they must include Date and a Content-Length equal to length.
func (s *Stream) WritePreparedHeader(length int64, lines ...string) {
	s.fields = append(s.fields[:0], hpack.HeaderField{Name: ":status", Value: "200"})
	for name, values := range s.header {
		s.collect(name, values)
	}
	for _, text := range lines {
		for line := range strings.Lines(text) {
			colon := strings.IndexByte(line, ':')
			if name, ok := wireName(line[:colon]); ok {
				s.fields = append(s.fields, hpack.HeaderField{Name: name, Value: http1.Trim(line[colon+1 : len(line)-len("\r\n")])})
			}
		}
	}
	s.status, s.head, s.length, s.bodyless = http.StatusOK, len(s.fields), length, s.request.Method == http.MethodHead
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.awaitBacklog()
}

// collectHeader copies the status and the header map to fields.
func (s *Stream) collectHeader(status int) {
	code := "200"
	if status != http.StatusOK {
		code = strconv.Itoa(status)
	}
	s.fields = append(s.fields[:0], hpack.HeaderField{Name: ":status", Value: code})
	dated := false
	for name, values := range s.header {
		switch name {
		case "Content-Length":
			if status < 200 || status == http.StatusNoContent || len(values) != 1 { // RFC 9110 §8.6
				continue
			}
			n, ok := http1.ParseLength(values[0])
			if !ok {
				continue
			}
			s.length = n
		case "Connection":
			s.closes = http1.Lists(values, "close")
		case "Date":
			dated = true
		case "Trailer":
			s.declareTrailers(status, values)
		}
		s.collect(name, values)
	}
	if status < 200 {
		return
	}
	if !dated {
		s.fields = append(s.fields, hpack.HeaderField{Name: "date", Value: s.conn.server.today()})
	}
	s.status, s.head = status, len(s.fields)
	s.bodyless = status == http.StatusNoContent || status == http.StatusNotModified || s.request.Method == http.MethodHead
}

func (s *Stream) declareTrailers(status int, values []string) {
	for _, v := range values {
		for name := range strings.SplitSeq(v, ",") {
			if name = http.CanonicalHeaderKey(http1.Trim(name)); status >= 200 && httpguts.ValidTrailerHeader(name) {
				s.trailers = append(s.trailers, name)
			}
		}
	}
}

// collect appends a header to fields. It omits what would make the response malformed.
func (s *Stream) collect(name string, values []string) {
	wire, ok := wireName(name)
	for _, v := range values {
		if ok && fieldtext.ValidValue(v) {
			s.fields = append(s.fields, hpack.HeaderField{Name: wire, Value: http1.Trim(v)})
		}
	}
}

// Write implements [http.ResponseWriter]. It waits while the client's windows or the output buffer
// are full.
func (s *Stream) Write(p []byte) (int, error) {
	s.WriteHeader(http.StatusOK)
	switch {
	case len(p) == 0 || s.request.Method == http.MethodHead:
		return len(p), nil
	case s.bodyless:
		return 0, http.ErrBodyNotAllowed
	case s.length >= 0 && int64(len(p)) > s.length-s.written:
		return 0, http.ErrContentLength
	}
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.sendHead(false)
	n, err := s.sendData(p)
	s.written += int64(n)
	return n, err
}

// Flush implements [http.Flusher]. It does not wait until the data is sent.
func (s *Stream) Flush() {
	s.WriteHeader(http.StatusOK)
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.awaitBacklog()
	s.sendHead(false)
	s.conn.flushSoon()
}

// EnableFullDuplex supports [http.ResponseController]. HTTP/2 is always full duplex.
func (s *Stream) EnableFullDuplex() error { return nil }

// prepareEnd collects the trailers after the handler has returned. It returns false if the body is
// shorter than its Content-Length.
func (s *Stream) prepareEnd() bool {
	if s.status == 0 {
		s.collectHeader(http.StatusOK)
	}
	if s.bodyless {
		return true
	}
	for _, name := range s.trailers {
		s.collect(name, s.header[name])
	}
	for name, values := range s.header {
		if name, ok := strings.CutPrefix(name, http.TrailerPrefix); ok {
			s.collect(name, values)
		}
	}
	return s.written >= s.length
}

// sendHead queues the final headers once. Like sendEnd, it requires the connection's mutex.
func (s *Stream) sendHead(endStream bool) {
	if !s.responded && s.err == nil {
		s.responded = true
		s.conn.sendHeaders(s.id, s.fields[:s.head], endStream)
	}
}

// sendEnd queues the end of the response.
func (s *Stream) sendEnd() {
	switch c := s.conn; {
	case len(s.fields) > s.head:
		s.sendHead(false)
		c.sendHeaders(s.id, s.fields[s.head:], true)
	case !s.responded:
		s.sendHead(true)
	case s.lastData >= 0 && s.lastBatch == c.batch:
		c.out.data[s.lastData+flagsOffset] |= byte(http2.FlagDataEndStream)
	default:
		_ = c.framer.WriteData(s.id, true, nil)
	}
}

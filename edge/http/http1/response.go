package http1

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/fieldtext"
)

// writeSize is the size of the response buffer. Larger writes bypass it.
const writeSize = 8 << 10

func (s *Server) buffer() *[writeSize]byte {
	if b, ok := s.writers.Get().(*[writeSize]byte); ok {
		return b
	}
	return new([writeSize]byte)
}

// Response implements [http.ResponseWriter] and [http.Flusher]. Unlike net/http, it uses chunked
// encoding even for short bodies without Content-Length, and it never sniffs Content-Type.
type Response struct {
	conn   *Conn
	header http.Header
	mem    *[writeSize]byte
	out    []byte // pending output, backed by mem
	pair   [2][]byte
	pieces net.Buffers
	keys   []string

	// These fields are set by Conn.Mirror.
	spellings Spellings
	reason    string
	reasonFor int

	status   int // final status, or 0 until it is written
	length   int64
	written  int64
	bodyless bool // body writes are discarded
	chunked  bool
	closes   bool
	trailers []string // names declared in the Trailer header
	err      error    // first write error
	// The first read of the request body may send 100 Continue from another goroutine, but must not
	// do so once the final response has begun. The late flag marks that point, and the telling
	// mutex guards the flag.
	telling sync.Mutex
	late    bool
}

// begin resets w for the connection's current request.
func (w *Response) begin() {
	w.mem = w.conn.server.buffer()
	w.out = w.mem[:0]
	w.status, w.length, w.written, w.bodyless, w.chunked, w.trailers, w.err, w.late = 0, -1, 0, false, false, nil, nil, false
	w.closes = w.conn.closes
	w.conn.SetWriteStall(w.conn.server.config.WriteStall)
}

func (w *Response) release() {
	if w.mem != nil {
		w.conn.server.writers.Put(w.mem)
	}
	w.mem, w.out = nil, nil
}

// Conn returns the connection that the request arrived on.
func (w *Response) Conn() *Conn { return w.conn }

// Header implements [http.ResponseWriter]. The map must not be used after the handler returns.
func (w *Response) Header() http.Header { return w.header }

// WriteHeader implements [http.ResponseWriter]. A 1xx status is sent immediately, but 100 only if
// the client expects it. To switch protocols, use [Response.Hijack] instead of 101. The first final
// status is buffered until the body is sent, [Response.Flush] is called or the handler returns.
// Later calls are ignored.
func (w *Response) WriteHeader(status int) {
	if w.status != 0 {
		return
	}
	switch {
	case status == http.StatusContinue:
		w.proceed()
		return
	case status < 200:
		if w.conn.request.ProtoMinor > 0 { // RFC 9110 §15.2
			w.statusLine(status)
			w.fields(true)
			w.out = append(w.out, "\r\n"...)
			w.Flush()
		}
		return
	}
	w.head(status)
}

// head buffers the final status line and headers.
func (w *Response) head(status int) {
	c, r := w.conn, &w.conn.request
	w.statusLine(status)
	h := w.header
	length := h["Content-Length"]
	nothing := status == http.StatusNoContent || status == http.StatusNotModified
	switch n, ok := int64(0), false; {
	case status == http.StatusNoContent:
		delete(h, "Content-Length") // RFC 9110 §8.6
	case len(length) == 0:
	default:
		if n, ok = ParseLength(length[0]); ok {
			w.length = n
		}
		if !ok || len(length) > 1 {
			delete(h, "Content-Length")
			w.length = -1
		}
	}
	w.bodyless = nothing || r.Method == http.MethodHead
	if connection := h["Connection"]; len(connection) > 0 && Lists(connection, "close") {
		w.closes = true
	}
	if w.length < 0 && !w.bodyless {
		w.chunked = r.ProtoMinor > 0
		w.closes = w.closes || !w.chunked
	}
	if c.body.expects {
		w.telling.Lock()
		w.late = true
		w.telling.Unlock()
	}
	if !c.body.ended.Load() && (r.ContentLength > maxDrain || c.body.expects && !c.body.continued.Load()) {
		w.closes = true
	}
	if c.server.closing.Load() || c.server.noKeepAlive.Load() {
		w.closes = true
	}
	w.fields(false)
	if _, ok := h["Date"]; !ok {
		w.out = append(w.out, "Date: "...)
		w.out = append(append(w.out, *c.server.date.Load()...), "\r\n"...)
	}
	if len(h["Upgrade"]) > 0 && Lists(h["Connection"], "upgrade") { // RFC 9110 §7.8
		w.out = append(w.out, "Connection: Upgrade\r\n"...)
	}
	switch {
	case w.closes:
		w.out = append(w.out, "Connection: close\r\n"...)
	case r.ProtoMinor == 0:
		w.out = append(w.out, "Connection: keep-alive\r\n"...)
	}
	if w.chunked {
		w.out = append(w.out, "Transfer-Encoding: chunked\r\n"...)
		for _, v := range h["Trailer"] {
			for name := range strings.SplitSeq(v, ",") {
				w.trailers = append(w.trailers, http.CanonicalHeaderKey(Trim(name)))
			}
		}
	}
	w.out = append(w.out, "\r\n"...)
	w.status = status
}

func (w *Response) statusLine(status int) {
	reason := w.reason
	if reason == "" || status != w.reasonFor {
		reason = http.StatusText(status)
	}
	if status == http.StatusOK && reason == "OK" {
		w.out = append(w.out, "HTTP/1.1 200 OK\r\n"...)
		return
	}
	w.out = append(w.out, "HTTP/1.1 "...)
	w.out = append(strconv.AppendInt(w.out, int64(status), 10), ' ')
	w.out = append(append(w.out, reason...), "\r\n"...)
}

// fields buffers the headers in name order, omitting the connection and framing headers that the
// server manages.
func (w *Response) fields(interim bool) {
	keys := w.keys[:0]
	for name, values := range w.header {
		managed := name == "Connection" || name == "Transfer-Encoding" || (interim && name == "Content-Length")
		if managed || len(values) == 0 || !fieldtext.ValidName(name) {
			continue
		}
		at := len(keys)
		keys = append(keys, name)
		for ; at > 0 && keys[at-1] > name; at-- {
			keys[at] = keys[at-1]
		}
		keys[at] = name
	}
	for _, name := range keys {
		w.field(w.spellings.Of(name), w.header[name])
	}
	w.keys = keys
}

// field buffers one header's lines. It replaces CR, LF and NUL with spaces, so that rules and
// functions cannot split the response.
func (w *Response) field(name string, values []string) {
	for _, v := range values {
		w.out = append(append(w.out, name...), ": "...)
		at := len(w.out)
		w.out = append(append(w.out, v...), "\r\n"...)
		if fieldtext.ValidValue(v) {
			continue
		}
		for i := at; i < len(w.out)-2; i++ {
			if b := w.out[i]; b == '\r' || b == '\n' || b == 0 {
				w.out[i] = ' '
			}
		}
	}
}

// Write implements [http.ResponseWriter].
func (w *Response) Write(p []byte) (int, error) {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	switch {
	case w.err != nil:
		return 0, w.err
	case len(p) == 0:
		return 0, nil
	case w.bodyless:
		if w.conn.request.Method != http.MethodHead {
			return 0, http.ErrBodyNotAllowed
		}
		return len(p), nil
	case w.length >= 0 && int64(len(p)) > w.length-w.written:
		return 0, http.ErrContentLength
	}
	w.written += int64(len(p))
	if w.chunked {
		w.out = strconv.AppendInt(w.out, int64(len(p)), 16)
		w.out = append(w.out, "\r\n"...)
	}
	if err := w.piece(p); err != nil {
		return 0, err
	}
	if w.chunked {
		w.out = append(w.out, "\r\n"...)
	}
	return len(p), nil
}

// tail is the buffer space reserved for chunk framing.
const tail = 64

// piece buffers p. If p does not fit, it is sent along with the buffered data.
func (w *Response) piece(p []byte) error {
	if len(w.out)+len(p) <= writeSize-tail {
		w.out = append(w.out, p...)
		return nil
	}
	if w.conn.tcp == nil {
		// Each TLS write produces at least one record, so fill the buffer first.
		n := copy(w.out[len(w.out):max(len(w.out), writeSize-tail)], p)
		w.out = w.out[:len(w.out)+n]
		p = p[n:]
		if w.Flush(); w.err == nil && len(p) > 0 {
			if len(p) <= writeSize-tail {
				w.out = append(w.out, p...)
			} else {
				_, err := w.conn.Write(p)
				w.failed(err)
			}
		}
		return w.err
	}
	if w.err = w.conn.stall(); w.err != nil {
		return w.err
	}
	w.pair = [2][]byte{w.out, p}
	w.pieces = w.pair[:]
	_, err := w.pieces.WriteTo(w.conn.tcp)
	w.pair = [2][]byte{}
	w.out = w.mem[:0]
	w.failed(err)
	return w.err
}

// WriteString implements [io.StringWriter].
func (w *Response) WriteString(s string) (int, error) { return w.Write([]byte(s)) }

// Flush implements [http.Flusher].
func (w *Response) Flush() {
	if w.err != nil || len(w.out) == 0 {
		return
	}
	_, err := w.conn.Write(w.out)
	w.out = w.mem[:0]
	w.failed(err)
}

func (w *Response) failed(err error) {
	if err == nil {
		return
	}
	if w.err == nil {
		w.err = fmt.Errorf("write response: %w", err)
	}
	w.conn.lost(err)
}

// proceed sends 100 Continue if the client expects it. It returns false if the final response has
// started or the write fails.
func (w *Response) proceed() bool {
	b := &w.conn.body
	if !b.expects {
		return true
	}
	w.telling.Lock()
	defer w.telling.Unlock()
	if w.late {
		return false
	}
	b.continued.Store(true)
	_, err := w.conn.Write(continues)
	if err != nil {
		w.conn.lost(err)
	}
	return err == nil
}

var continues = []byte("HTTP/1.1 100 Continue\r\n\r\n")

// finish completes and flushes the response.
func (w *Response) finish() {
	if w.status == 0 {
		if len(w.header["Content-Length"]) == 0 {
			w.header["Content-Length"] = []string{"0"}
		}
		w.head(http.StatusOK)
	}
	if w.chunked {
		w.out = append(w.out, "0\r\n"...)
		w.trailer()
		w.out = append(w.out, "\r\n"...)
	}
	w.Flush()
	if w.length > w.written && !w.bodyless {
		w.closes = true // the body is shorter than Content-Length
	}
}

// trailer buffers the declared trailers and those set with [http.TrailerPrefix].
func (w *Response) trailer() {
	for _, name := range w.trailers {
		w.field(name, w.header[name])
	}
	for name, values := range w.header {
		if name, ok := strings.CutPrefix(name, http.TrailerPrefix); ok && IsToken(name) {
			w.field(name, values)
		}
	}
}

// refused sends a plain-text error response to an invalid request.
func (w *Response) refused(status int, requestID string) {
	text := strconv.Itoa(status) + " " + http.StatusText(status) + "\n"
	if requestID != "" {
		text += "Request ID: " + requestID + "\n"
		w.header["X-Guardyn-Request-Id"] = []string{requestID}
	}
	w.closes = true
	w.header["Content-Type"] = []string{"text/plain; charset=utf-8"}
	w.header["Content-Length"] = []string{strconv.Itoa(len(text))}
	w.header["Cache-Control"] = []string{"no-store"}
	w.head(status)
	w.out = append(w.out, text...)
	w.Flush()
}

// EnableFullDuplex supports [http.ResponseController]. It does nothing, because responses never
// wait for the request body.
func (w *Response) EnableFullDuplex() error { return nil }

// Hijack transfers the connection to the caller, and the server stops tracking it. It must be
// called before writing a response. Reads return any buffered client data first.
func (w *Response) Hijack() *Conn {
	c := w.conn
	c.unattend()
	c.taken = true
	// The handler may run for days, so free the buffers now.
	w.release()
	if c.start == c.end {
		c.in, c.start, c.end = nil, 0, 0
	}
	c.server.remove(c)
	c.nc.SetReadDeadline(time.Time{}) //nolint:errcheck // the hijacker sees any connection error
	return c
}

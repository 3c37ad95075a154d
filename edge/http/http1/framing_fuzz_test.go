package http1

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"testing"
)

// replayConn reads recorded input in pieces of at most step bytes.
type replayConn struct {
	net.Conn
	input *bytes.Reader
	step  int
}

func (c replayConn) Read(p []byte) (int, error) { return c.input.Read(p[:min(len(p), c.step)]) }
func (replayConn) RemoteAddr() net.Addr         { return nil }

// FuzzRequestFraming checks that net/http splits a pipeline into the same requests and bodies, as
// far as both parsers accept it. FuzzRequest compares the headers.
func FuzzRequestFraming(f *testing.F) {
	for i, tc := range requests {
		if len(tc.sent) < 1000 {
			f.Add([]byte(tc.sent+"GET /next HTTP/1.1\r\nHost: a\r\n\r\n"), uint8(i))
		}
	}
	s := NewServer(f.Context(), Config{})
	f.Fuzz(func(t *testing.T, wire []byte, step uint8) {
		input := bytes.NewReader(wire)
		c := newConn(s, replayConn{input: input, step: int(step) + 1})
		for rest := wire; ; c.forget() {
			if status, err := c.next(); status != 0 || err != nil {
				return
			}
			c.body.expects = false // nobody reads 100 Continue
			body, err := io.ReadAll(c.request.Body)
			reference := bufio.NewReader(bytes.NewReader(bytes.TrimPrefix(rest, []byte("\r\n"))))
			r, refErr := http.ReadRequest(reference)
			if err != nil || refErr != nil {
				return
			}
			want, err := io.ReadAll(r.Body)
			if err != nil {
				if r.ContentLength >= 0 || !bytes.HasPrefix(body, want) {
					t.Fatalf("%q: body %q, net/http read %q and failed: %v", wire, body, want, err)
				}
				return
			}
			rest, _ = io.ReadAll(reference)
			if left := c.end - c.start + input.Len(); !bytes.Equal(body, want) || left != len(rest) {
				t.Fatalf("%q: body %q with %d bytes left, net/http has %q with %d", wire, body, left, want, len(rest))
			}
		}
	})
}

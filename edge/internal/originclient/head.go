package originclient

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http1"
)

// Field is one header line.
type Field struct{ Name, Value string }

// Head holds the status and headers of an HTTP/1.1 origin response. To avoid ambiguous
// parsing (RFC 9112 §2.2, §5.2, §6.1, §6.3), it rejects:
//
//   - bare LF line endings, CR or NUL within a line, and obs-fold
//   - control characters in headers (RFC 9110 §5.5)
//   - Transfer-Encoding that is repeated, not chunked, or used with Content-Length or HTTP/1.0
//   - non-numeric or conflicting Content-Length values
type Head struct {
	Status int
	// Fields holds the headers in received order, with canonical names.
	Fields []Field
	// Connection holds the values of the Connection header.
	Connection []string
	// Length is the value of Content-Length, -1 without one.
	Length int64
	// Chunked reports whether trailers may follow the body. It is always true for HTTP/2.
	Chunked bool
	// keepAlive reports whether the connection can be reused (RFC 9112 §9.3).
	keepAlive bool
}

// ErrMalformed is wrapped by errors for invalid response headers.
var ErrMalformed = errors.New("malformed origin response")

func malformed(what string) error { return fmt.Errorf("%w: %s", ErrMalformed, what) }

// lineScan incrementally finds the end of a response's header section.
type lineScan struct {
	line int // where the current line begins
	at   int // bytes scanned
}

// scan returns the length of the header section at the start of b, including the empty line. It
// returns 0 if more data is needed; the next call must pass an extension of b. An invalid line
// ending or status line fails immediately.
func (s *lineScan) scan(b []byte) (int, error) {
	for {
		i := bytes.IndexByte(b[s.at:], '\n')
		if i < 0 {
			s.at = len(b)
			return 0, nil
		}
		end := s.at + i
		if end == s.line || b[end-1] != '\r' {
			return 0, malformed("line ends with LF instead of CRLF")
		}
		if s.line == 0 {
			if _, _, err := parseStatusLine(string(b[:end-1])); err != nil {
				return 0, err
			}
		} else if end-1 == s.line {
			return end + 1, nil
		}
		s.line, s.at = end+1, end+1
	}
}

// parseStatusLine returns the status, and whether the version is above HTTP/1.0.
func parseStatusLine(line string) (status int, above10 bool, err error) {
	const version, shortest = "HTTP/1.", len("HTTP/1.1 200")
	if len(line) < shortest || line[:len(version)] != version || !isDigit(line[7]) || line[8] != ' ' ||
		len(line) > shortest && line[shortest] != ' ' {
		return 0, false, malformed("invalid HTTP/1.1 status line")
	}
	for _, c := range []byte(line[9:12]) {
		if !isDigit(c) {
			return 0, false, malformed("status code is not a number")
		}
		status = status*10 + int(c-'0')
	}
	if status < 100 {
		return 0, false, malformed("status code is below 100")
	}
	return status, line[7] != '0', nil
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// parse parses a complete header section, reusing h's slices.
func (h *Head) parse(head string) error {
	line, rest, _ := strings.Cut(head, "\r\n")
	status, above10, err := parseStatusLine(line)
	if err != nil {
		return err
	}
	*h = Head{Status: status, Fields: h.Fields[:0], Connection: h.Connection[:0], Length: -1}
	if h.Fields, err = parseFields(h.Fields, rest); err != nil {
		return err
	}
	if strings.IndexByte(line, '\r') >= 0 || strings.IndexByte(line, 0) >= 0 {
		return malformed("status line contains CR or NUL")
	}
	return h.frame(above10)
}

// frame determines the body length and connection persistence from the headers.
func (h *Head) frame(above10 bool) error {
	h.keepAlive = above10
	for i := range h.Fields {
		switch f := &h.Fields[i]; f.Name {
		case "Content-Length":
			n, ok := http1.ParseLength(f.Value)
			if !ok || h.Length >= 0 && h.Length != n {
				return malformed("invalid or conflicting Content-Length")
			}
			h.Length = n
		case "Transfer-Encoding":
			if h.Chunked || !above10 || !http1.EqualFold(f.Value, "chunked") {
				return malformed("invalid or unsupported Transfer-Encoding")
			}
			h.Chunked = true
		case "Connection":
			h.Connection = append(h.Connection, f.Value)
		}
	}
	if h.Chunked && h.Length >= 0 {
		return malformed("both Transfer-Encoding and Content-Length are set")
	}
	if len(h.Connection) > 0 {
		h.keepAlive = above10 && !http1.Lists(h.Connection, "close") || !above10 && http1.Lists(h.Connection, "keep-alive")
	}
	return nil
}

// interim reports whether h is a 1xx response that precedes a final one (RFC 9110 §15.2).
func (h *Head) interim() bool {
	return h.Status < 200 && h.Status != http.StatusSwitchingProtocols
}

// Get returns the first value of the header with the given canonical name.
func (h *Head) Get(name string) string {
	for i := range h.Fields {
		if h.Fields[i].Name == name {
			return h.Fields[i].Value
		}
	}
	return ""
}

// parseFields appends the headers in s to fields. s must end with an empty line (RFC 9112 §5).
func parseFields(fields []Field, s string) ([]Field, error) {
	for {
		line, rest, found := strings.Cut(s, "\r\n")
		if !found {
			return fields, malformed("truncated header line")
		}
		if line == "" {
			return fields, nil
		}
		s = rest
		colon := strings.IndexByte(line, ':')
		if colon <= 0 {
			return fields, malformed("header line has no name")
		}
		name := line[:colon]
		if !http1.IsToken(name) {
			return fields, malformed("header name contains whitespace or an invalid character")
		}
		value := http1.Trim(line[colon+1:])
		for i := range len(value) {
			if c := value[i]; c < ' ' && c != '\t' || c == 0x7f {
				return fields, malformed("header value contains a control character")
			}
		}
		if len(fields) == http1.MaxFields {
			return fields, malformed("more than 256 headers")
		}
		fields = append(fields, Field{http.CanonicalHeaderKey(name), value})
	}
}

package web

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http1"
)

// field is one header line.
type field struct{ name, value string }

// answerHead holds the status and headers of an HTTP/1.1 origin response. To avoid ambiguous
// parsing (RFC 9112 §2.2, §5.2, §6.1, §6.3), it rejects:
//
//   - bare LF line endings, CR or NUL within a line, and obs-fold
//   - control characters in headers (RFC 9110 §5.5)
//   - Transfer-Encoding that is repeated, not chunked, or used with Content-Length or HTTP/1.0
//   - non-numeric or conflicting Content-Length values
type answerHead struct {
	status int
	// fields holds the headers in received order, with canonical names.
	fields []field
	// connection holds the values of the Connection header.
	connection []string
	// length is the value of Content-Length, -1 without one.
	length  int64
	chunked bool
	// keep reports whether the connection can be reused (RFC 9112 §9.3).
	keep bool
}

var errHead = errors.New("malformed origin response")

func headError(what string) error { return fmt.Errorf("%w: %s", errHead, what) }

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
			return 0, headError("line ends with LF instead of CRLF")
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
		return 0, false, headError("invalid HTTP/1.1 status line")
	}
	for _, c := range []byte(line[9:12]) {
		if !isDigit(c) {
			return 0, false, headError("status code is not a number")
		}
		status = status*10 + int(c-'0')
	}
	if status < 100 {
		return 0, false, headError("status code is below 100")
	}
	return status, line[7] != '0', nil
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// parse parses a complete header section, reusing h's slices.
func (h *answerHead) parse(head string) error {
	line, rest, _ := strings.Cut(head, "\r\n")
	status, above10, err := parseStatusLine(line)
	if err != nil {
		return err
	}
	*h = answerHead{status: status, fields: h.fields[:0], connection: h.connection[:0], length: -1}
	if h.fields, err = parseFields(h.fields, rest); err != nil {
		return err
	}
	if strings.IndexByte(line, '\r') >= 0 || strings.IndexByte(line, 0) >= 0 {
		return headError("status line contains CR or NUL")
	}
	return h.frame(above10)
}

// frame determines the body length and connection persistence from the headers.
func (h *answerHead) frame(above10 bool) error {
	h.keep = above10
	for i := range h.fields {
		switch f := &h.fields[i]; f.name {
		case "Content-Length":
			n, ok := http1.ParseLength(f.value)
			if !ok || h.length >= 0 && h.length != n {
				return headError("invalid or conflicting Content-Length")
			}
			h.length = n
		case "Transfer-Encoding":
			if h.chunked || !above10 || !http1.EqualFold(f.value, "chunked") {
				return headError("invalid or unsupported Transfer-Encoding")
			}
			h.chunked = true
		case "Connection":
			h.connection = append(h.connection, f.value)
		}
	}
	if h.chunked && h.length >= 0 {
		return headError("both Transfer-Encoding and Content-Length are set")
	}
	if len(h.connection) > 0 {
		h.keep = above10 && !http1.Lists(h.connection, "close") || !above10 && http1.Lists(h.connection, "keep-alive")
	}
	return nil
}

// interim reports whether h is a 1xx response that precedes a final one (RFC 9110 §15.2).
func (h *answerHead) interim() bool {
	return h.status < 200 && h.status != http.StatusSwitchingProtocols
}

// get returns the first value of the header with the given canonical name.
func (h *answerHead) get(name string) string {
	for i := range h.fields {
		if h.fields[i].name == name {
			return h.fields[i].value
		}
	}
	return ""
}

// parseFields appends the headers in s to fields. s must end with an empty line (RFC 9112 §5).
func parseFields(fields []field, s string) ([]field, error) {
	for {
		line, rest, found := strings.Cut(s, "\r\n")
		if !found {
			return fields, headError("truncated header line")
		}
		if line == "" {
			return fields, nil
		}
		s = rest
		colon := strings.IndexByte(line, ':')
		if colon <= 0 {
			return fields, headError("header line has no name")
		}
		name := line[:colon]
		if !http1.IsToken(name) {
			return fields, headError("header name contains whitespace or an invalid character")
		}
		value := http1.Trim(line[colon+1:])
		for i := range len(value) {
			if c := value[i]; c < ' ' && c != '\t' || c == 0x7f {
				return fields, headError("header value contains a control character")
			}
		}
		if len(fields) == http1.MaxFields {
			return fields, headError("more than 256 headers")
		}
		fields = append(fields, field{http.CanonicalHeaderKey(name), value})
	}
}
